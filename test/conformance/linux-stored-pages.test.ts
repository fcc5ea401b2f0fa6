// native/host/mount-pages.c, which runs as root on a folder that a supervisor controls.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { describeAsRoot } from '../support/requirements.js';

const SOURCE = join(import.meta.dirname, '../../libs/dvos/native/host/mount-pages.c');
const LAYOUT = `chmod 755 .; mkdir -m 755 images; truncate -s 6 images/pages-1.img
umask 077; mkdir -p pool/state/id; printf memory > pool/state/id/pages-1.img; chown -R 5000 pool/state; cd pool`;
const READER = 'setpriv --reuid 5001 --regid 5001 --clear-groups cat images/pages-1.img'.split(' ');

describeAsRoot('the pages of a checkpoint in a private pool', () => {
  let scratch: string;
  beforeAll(() => {
    scratch = mkdtempSync(join(tmpdir(), 'drvs-pages-'));
    execFileSync('cc', ['-o', join(scratch, 'mount-pages'), SOURCE]);
  }, 60_000);
  afterAll(() => rmSync(scratch, { recursive: true }));

  test.each([
    ["are readable by a task's account", 'true', /^memory$/],
    ['are readable if the supervisor ran as root', 'chown -R 0 state/id', /^memory$/],
    ['are refused with another owner', 'chown 0 state/id/pages-1.img', /wrong owner/],
    ['are refused behind a link', 'mv state other; ln -s other state', /symbolic links/],
    ['are refused when cut short', 'truncate -s 3 state/id/pages-1.img', /wrong size/],
  ])('%s', (_title, change, expected) => {
    const cwd = mkdtempSync(join(scratch, 'case-'));
    execFileSync('sh', ['-ec', `${LAYOUT}; ${change}`], { cwd });
    const args = ['5000', join(cwd, 'pool'), 'state/id', ...READER];
    const { status, stdout } = spawnSync(join(scratch, 'mount-pages'), args, { cwd });
    expect(String(status === 0 ? stdout : readFileSync(join(cwd, 'restore.error')))).toMatch(expected);
  });
});
