// The outside programs that tests need (requirements.json). Importing this puts those that `./drvs test` fetched on PATH.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';

export const REQUIREMENTS = JSON.parse(readFileSync(join(import.meta.dirname, 'requirements.json'), 'utf8'));

/** The conda environment that holds a fetched requirement. */
export const environmentOf = (name: string): string =>
  join(import.meta.dirname, '../../.cache/test-programs', name);

const fetched = Object.keys(REQUIREMENTS)
  .filter((name) => REQUIREMENTS[name].conda && !REQUIREMENTS[name].isLibrary)
  .map((name) => join(environmentOf(name), 'bin'));
// Debian keeps servers in /usr/sbin, which only root has on PATH.
process.env.PATH = [...new Set([...process.env.PATH.split(delimiter), '/usr/sbin', ...fetched])].join(
  delimiter,
);

export function isInstalled(name: string): boolean {
  if (!(name in REQUIREMENTS)) throw new Error(`${name} is not listed in test/support/requirements.json`);
  const env = { ...process.env, ENVIRONMENT: environmentOf(name) };
  return spawnSync('/bin/sh', ['-c', REQUIREMENTS[name].check], { stdio: 'ignore', env }).status === 0;
}
