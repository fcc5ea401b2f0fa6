import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { DrvsError, type FileStat, valueOr } from '@drvs/contracts';
import type { VfsControl } from '../../storage/vfs/control.js';

/** The programs that come with the system, as scripts/build-guests.mjs makes them. */
const PROGRAMS = fileURLToPath(new URL('../../../../dvos/dist/guest', import.meta.url));
const SUFFIX = '.wasm';
/** Beside `x.wasm`, `x.names` has the names of the commands that it is, one a line. */
const NAMES_SUFFIX = '.names';
/** A program until it is whole. */
const HALF = '/bin/.new';

/**
 * Puts the system's own programs into /bin of a DRVM, each only where nothing has that name yet: what a department has put
 * there stays. A program that is several commands gets a link for each, and is renewed when the system has a newer one. A
 * folder that is not there (nothing was built) puts nothing; a DRVM whose disk is full starts without them.
 * @returns the names that were put there
 */
export function installSystemPrograms(vfs: VfsControl, folder = PROGRAMS): string[] {
  const programs = listPrograms(folder);
  if (programs.size === 0) return [];
  vfs.makeDirectory('/bin', true);
  const present = new Map(vfs.list('/bin').map((file) => [file.path.slice('/bin/'.length), file]));
  const read = (program: string) => readFileSync(join(folder, program + SUFFIX));
  const shared = new Set([...programs].flatMap(([name, program]) => (name === program ? [] : [program])));
  const isLink = (name: string) => programs.get(name) !== name;
  // Links last: when the disk is full, no name is to lead to a program that does not know it.
  const wanted = [...programs.keys()]
    .sort((one, other) => Number(isLink(one)) - Number(isLink(other)) || (one < other ? -1 : 1))
    .filter((name) => {
      const file = present.get(name);
      return file === undefined || (shared.has(name) && isOther(vfs, file, read(name)));
    });
  const installed: string[] = [];
  try {
    for (const name of wanted) {
      const program = programs.get(name)!;
      if (program !== name) vfs.link(program, `/bin/${name}`);
      else {
        vfs.writeFile(HALF, read(name), { truncate: true, mode: 0o755 });
        vfs.rename(HALF, `/bin/${name}`);
      }
      installed.push(name);
    }
    // Scripts from elsewhere begin with `#!/usr/bin/env`.
    if (!vfs.list('/').some(({ path }) => path === '/usr')) {
      vfs.makeDirectory('/usr', true);
      vfs.link('../bin', '/usr/bin');
    }
  } catch (error) {
    if (!(error instanceof DrvsError && error.code === 'InsufficientResources')) throw error;
    // The half-written one gives its room back; its owner makes room, and the next start installs it.
    if (vfs.list('/bin').some(({ path }) => path === HALF)) vfs.remove(HALF);
  }
  return installed;
}

/** Whether a file has other bytes; also when they are damaged. */
function isOther(vfs: VfsControl, { path, kind, size }: FileStat, bytes: Buffer): boolean {
  if (kind !== 'file' || size !== bytes.length) return kind === 'file';
  return valueOr(() => !bytes.equals(vfs.readWhole(path, size)), true);
}

/** Each name with the program that it stands for. */
function listPrograms(folder: string): Map<string, string> {
  const files = readFolder(folder);
  const programs = new Map<string, string>();
  for (const file of files) {
    const name = file.slice(0, -SUFFIX.length);
    if (file.endsWith(SUFFIX)) programs.set(name, name);
  }
  for (const file of files.filter((each) => each.endsWith(NAMES_SUFFIX))) {
    const program = file.slice(0, -NAMES_SUFFIX.length);
    const names = readFileSync(join(folder, file), 'utf8').split('\n');
    for (const name of names) if (name !== '') programs.set(name, program);
  }
  return programs;
}

function readFolder(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
