import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TASK_UID } from '@drvs/contracts';
import { describe, expect, test } from '@jest/globals';
import { areClosedToOthers } from './private-locks.js';

const UID = 1_234_567;

(process.getuid?.() === 0 ? describe : describe.skip)('a locked file', () => {
  test.each([
    [true, 'in a private home', 'ana/deep/file', ':'],
    [true, 'that is a folder in a private home', 'ana/deep', ':'],
    [true, 'with mode 0600 in the shared folder', 'shared/file', 'chmod 600 shared/file'],
    [false, 'that the group can read in the shared folder', 'shared/file', 'chmod 640 shared/file'],
    [false, 'with mode 0600 and another owner', 'shared/file', 'chmod 600 shared/file; chown 7 shared/file'],
    [false, 'in a home that the group can search', 'ana/deep/file', 'chmod 710 ana'],
    [false, 'with a second name', 'ana/deep/file', 'ln ana/deep/file shared/link'],
    [false, 'that has left the home', 'ana/deep/file', 'mv ana/deep/file shared'],
    [false, 'that was replaced', 'ana/deep/file', 'mv ana/deep/file shared; touch ana/deep/file'],
    [false, 'behind a symbolic link', 'ana/deep/file', 'mv ana/deep shared; ln -s ../shared/deep ana'],
  ])('is private: %s, if it is one %s', async (isPrivate, _, name, change) => {
    const poolFolder = mkdtempSync(join(tmpdir(), 'drvs-locks-'));
    const sh = (script) => execFileSync('sh', ['-ec', `umask 022; ${script}`], { cwd: poolFolder });
    try {
      sh(
        `mkdir -p home/ana/deep home/shared; cd home; touch ana/deep/file shared/file; chmod 700 ana; chown -R ${UID} .`,
      );
      const file = { path: `/home/${name}`, inode: String(statSync(join(poolFolder, 'home', name)).ino) };
      sh(`cd home; ${change}`);
      const home = { poolFolder, uid: UID, account: { name: 'ana', uid: TASK_UID } };
      expect(await areClosedToOthers(home, [file])).toBe(isPrivate);
    } finally {
      rmSync(poolFolder, { recursive: true });
    }
  });
});
