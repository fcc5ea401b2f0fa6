import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

export const CLI = join(import.meta.dirname, '../../../apps/cli/dist/main.js');

/** Times a script in the stack's folder, with the command `drvs`. */
export async function timeScript(stack, script) {
  const env = { ...process.env, DRVS_URL: stack.url, DRVS_TOKEN: stack.token };
  const args = [
    '--norc',
    '-eo',
    'pipefail',
    '-c',
    `drvs() { "$0" "${stack.cli ?? CLI}" "$@"; }; ${script}`,
    process.execPath,
  ];
  const begun = performance.now();
  await promisify(execFile)('bash', args, { cwd: stack.folder, env });
  return (performance.now() - begun) / 1000;
}
