import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { valueOr } from '@drvs/contracts';
import { type ProcessIdentity, readStat } from '@drvs/dvos/host';
import { FOLDER_ARGUMENT } from './drvm-folder.js';

export interface FoundContainer extends ProcessIdentity {
  /** `wrapper`: unshare(1), which waits for the container inside its namespaces; `launching`: not yet node. */
  role: 'wrapper' | 'container' | 'launching';
}

/**
 * The host's processes that were started as the container of this folder, by their command line. It finds also those
 * of which the agent could not write anything down before it died.
 *
 * @param folder absolute and resolved, as it was given to them.
 */
export function findContainers(folder: string): FoundContainer[] {
  const found: FoundContainer[] = [];
  for (const name of readdirSync('/proc')) {
    if (!/^\d+$/.test(name) || Number(name) === process.pid) continue;
    const words = valueOr(() => readFileSync(`/proc/${name}/cmdline`, 'utf8').split('\0'), null);
    if (words === null) continue; // It ended meanwhile.
    const at = words.indexOf(FOLDER_ARGUMENT);
    if (at < 0 || words[at + 1] !== folder) continue;
    const stat = readStat(Number(name));
    if (!stat || stat.state === 'Z' || stat.state === 'X') continue;
    found.push({
      pid: Number(name),
      startTicks: stat.startTicks,
      role: roleOf(basename(words[0] as string)),
    });
  }
  return found;
}

function roleOf(program: string): FoundContainer['role'] {
  if (program === 'unshare') return 'wrapper';
  return program === basename(process.execPath) ? 'container' : 'launching';
}
