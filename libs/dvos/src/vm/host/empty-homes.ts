import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { SOURCES } from '../../supervisor/host/init-program.js';
import { DISK_FUNCTIONS, type RunScript } from '../disks/disk-set.js';

/** Removes people's files and swapped memory from the copy of a guest that has this stem. @returns false if its homes or its swap cannot be found or read */
export async function emptyHomes(run: RunScript, stem: string): Promise<boolean> {
  const script = await readFile(join(SOURCES, 'vm/empty-homes.sh'), 'utf8');
  return (await run(`${DISK_FUNCTIONS}set -- $(disks_of "$1")\n${script}`, stem)).trim() === 'emptied';
}
