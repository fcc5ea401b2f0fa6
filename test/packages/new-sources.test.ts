// C and shell files that were added after 0.3.0 must be free of warnings.
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { testWith } from '../support/requirements.js';

const cwd = join(import.meta.dirname, '../..');
const INCLUDES = ['-Ilibs/dvos/native', '-Ilibs/webassembly/sdk'];

function addedFiles(pattern: string) {
  const args = ['diff', '-z', '--name-only', '--diff-filter=A', '-M', '7f7ea1db', '--', pattern];
  return execFileSync('git', args, { cwd, encoding: 'utf8' }).split('\0').filter(Boolean);
}

function complaints(command: string, options: string[], files: string[]) {
  return files.flatMap((file) => {
    const { status, stdout, stderr } = spawnSync(command, [...options, file], { cwd, encoding: 'utf8' });
    return status === 0 ? [] : `${file}: ${stdout}${stderr}`;
  });
}

testWith('release', 'cc')('new C files compile without a warning', () => {
  const options = ['-std=gnu11', '-Os', '-Wall', '-Wextra', '-Werror', '-S', '-o', '-', ...INCLUDES];
  const files = addedFiles('*.c');
  expect(files).toContain('libs/dvos/native/host/inodes.c');
  expect(complaints('cc', options, files)).toEqual([]);
});

testWith('release', 'shellcheck')('new shell files pass ShellCheck', () => {
  expect(complaints('shellcheck', [], ['.ci/run', ...addedFiles('*.sh')])).toEqual([]);
});
