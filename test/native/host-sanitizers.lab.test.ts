// Moves, checkpoints and file operations, with native/host and the identity library under sanitizers (sanitizing-cc.sh).
import { spawnSync } from 'node:child_process';
import { copyFileSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { programsFolder } from '@drvs/drvmm-core/host';
import { expect, test } from '@jest/globals';
import { describeAsRoot } from '../support/requirements.js';
import { writeSanitizerSettings } from './compile.js';

const FILES = [
  'test/conformance/linux-identity.test.ts',
  'test/conformance/linux-suspension.test.ts',
  'test/conformance/linux-verification.test.ts',
  'libs/dvos/src/supervisor/files/',
];
/** In a mount namespace, the agents find a copy of this host's programs that lacks DRVS's own, and compile those again. */
const RUN = `cp -al "$1" "$2/programs"; rm -rf "$2"/programs/drvs-*; mount --bind "$2/programs" "$1"
  PATH=$2:$PATH exec ./drvs test -- ${FILES.join(' ')} 2>&1`;

describeAsRoot('the programs and libraries of native/host', () => {
  test('pass their tests without a report from a sanitizer', () => {
    mkdirSync(programsFolder(), { recursive: true });
    const folder = mkdtempSync(`${programsFolder()}-sanitized-`);
    try {
      copyFileSync(join(import.meta.dirname, 'sanitizing-cc.sh'), join(folder, 'cc'));
      writeSanitizerSettings(folder);
      const { stdout } = spawnSync('unshare', ['--mount', 'sh', '-ec', RUN, 'sh', programsFolder(), folder], {
        cwd: join(import.meta.dirname, '../..'),
        encoding: 'utf8',
      });
      expect(globSync(`${folder}/report*`).map((path) => readFileSync(path, 'utf8'))).toEqual([]);
      expect(stdout).toMatch(/^[1-9]\d* passed, 0 failed$/m);
      const [host] = globSync(`${folder}/programs/drvs-host-*/drvs-inodes`);
      expect(readFileSync(host).includes('AddressSanitizer')).toBe(true);
    } finally {
      rmSync(folder, { recursive: true });
    }
  }, 1_800_000);
});
