/**
 * A restore gives a task new device numbers, start times and CPU clocks. The identity library hides that from the processes that use it.
 * This module finds the others, if the change could harm them.
 */
import { readFile, readlink } from 'node:fs/promises';
import { basename } from 'node:path';
import { type Localizable, msg } from '@drvs/contracts';
import { IDENTITY_FOLDER } from '../identity-library.js';
import { walkedFiles } from './obstacles.js';
import { isKernelFile, type OpenFile, openFilesOf } from './open-files.js';
import { fieldOf } from './proc-fields.js';

/** They keep the device number of their source in memory, with no descriptor that shows where they are. */
const COPIERS = new Set(['cp', 'mv', 'rsync']);
/** They take a pid with another start time for another process. */
const START_TIME_READERS = /\/(libjvm\.so|_psutil_linux\.)/;
/** DRVS's own commands, which run from an unnamed copy (native/main.c). They depend on none of these values. */
const OWN_PROGRAM = /^\/\.drvs\/bin\/drvs-init$|^\/dev\/shm\/(#\d+|\.drvs-).* \(deleted\)$/;
/**
 * Go calls the kernel directly, even in a dynamic program. Its runtime catches SIGURG, SIGPROF and the signals from 35 on, which
 * shows without reading the program from a pool that may hang.
 */
const GO_SIGNALS = 0xffff_fffc_0440_0000n;
/** Only the loader maps the library's data. A static program gets its code alone, at a move (native/host/injection.c). */
const LOADED_LIBRARY = new RegExp(` rw-p .* ${IDENTITY_FOLDER}/identity(-\\w+)?\\.so$`, 'm');
const STANDARD_STREAM = /\/fd\/[012]$/;

export interface IdentityChange {
  /** Whether the task has the identity library, and the restore updates its table. */
  readonly isTranslated: boolean;
  /** Whether the file at this path gets another device number. */
  readonly isRenumbered: (path: string) => boolean;
  /** The open files that have other inode numbers, as in a copy of the pool. The library does not hide that. */
  readonly newInodes?: ReadonlySet<string>;
}

interface TaskProcess {
  readonly pid: number;
  readonly name: string;
  readonly parent: number;
  readonly maps: string;
  readonly usesLibrary: boolean;
}

const read = (pid: number, file: string): Promise<string> =>
  readFile(`/proc/${pid}/${file}`, 'utf8').catch(() => '');

/**
 * @param pids of the host. Processes may end meanwhile.
 * @returns what could go wrong, for the first process that is at risk
 */
export async function identityRisk(
  pids: readonly number[],
  change: IdentityChange,
): Promise<Localizable | undefined> {
  const processes: TaskProcess[] = [];
  for (const pid of pids) processes.push(...(await describe(pid)));
  for (const each of processes) {
    const hasChildren = processes.some(({ parent }) => parent === each.pid);
    const risk = await riskOf(each, hasChildren, change);
    if (risk !== undefined) return risk;
  }
  return undefined;
}

/** @returns nothing for a process that has ended, or that is DRVS's own */
async function describe(pid: number): Promise<TaskProcess[]> {
  const [status, maps, program] = await Promise.all([
    read(pid, 'status'),
    read(pid, 'maps'),
    readlink(`/proc/${pid}/exe`).catch(() => ''),
  ]);
  if (status === '' || maps === '' || OWN_PROGRAM.test(program)) return [];
  const isGo = (BigInt(`0x${fieldOf(status, 'SigCgt')}`) & GO_SIGNALS) === GO_SIGNALS;
  const usesLibrary = LOADED_LIBRARY.test(maps) && !isGo;
  return [{ pid, name: fieldOf(status, 'Name'), parent: Number(fieldOf(status, 'PPid')), maps, usesLibrary }];
}

async function riskOf(
  { pid, name, maps, usesLibrary }: TaskProcess,
  hasChildren: boolean,
  { isTranslated, isRenumbered, newInodes }: IdentityChange,
): Promise<Localizable | undefined> {
  // The marker of native/identity/tree-walks.c.
  if (maps.includes(` ${IDENTITY_FOLDER}/walking\n`))
    return msg`its program ${name} is walking a tree of files, and may skip those with a new device number`;
  const copied = newInodes?.size ? await rememberedFile(pid, (path) => newInodes.has(path)) : undefined;
  if (copied)
    return msg`its program ${name} has ${copied.path} open, and may not recognize that file under a new inode number`;
  if (isTranslated && usesLibrary && !(await isReadingStartTime(pid, maps))) return undefined;
  const file = await rememberedFile(pid, isRenumbered);
  if (file)
    return msg`its program ${name} has ${file.path} open, and may not recognize that file under a new device number`;
  const [program = '', applet = ''] = (await read(pid, 'cmdline')).split('\0');
  if (COPIERS.has(name) || COPIERS.has(basename(program) === 'busybox' ? applet : basename(program)))
    return msg`its program ${name} is copying files, and may skip those with a new device number`;
  if (hasChildren && START_TIME_READERS.test(maps))
    return msg`its program ${name} may not recognize its child processes by their new start times`;
  if (!isTranslated && /^Max cpu time +\d/m.test(await read(pid, 'limits')))
    return msg`its program ${name} has a CPU time limit, which counts from zero after a restore`;
  return undefined;
}

/** Java reads /proc/PID/stat through stdio, which the library can correct only when the file is opened. */
const isReadingStartTime = async (pid: number, maps: string): Promise<boolean> =>
  maps.includes('/libjvm.so') &&
  (await openFilesOf([pid])).some(({ path }) => /^\/proc\/\d+\/stat$/.test(path));

/** An affected file whose numbers the process has probably remembered. */
async function rememberedFile(
  pid: number,
  isAffected: (path: string) => boolean,
): Promise<OpenFile | undefined> {
  const files = (await openFilesOf([pid])).filter(({ path }) => !isKernelFile(path) && isAffected(path));
  // Any open folder may be the top of a walk, whatever the program's name.
  return (
    files.find((file) => mayBeDatabase(file) || file.directoryOffset !== undefined) ??
    (await walkedFiles(files))[0]
  );
}

/** An idle SQLite connection holds no lock. A deleted file cannot be opened a second time, and one that cannot be read is a plain lock file. */
const mayBeDatabase = ({ link, isDeleted, isLocked, isWritable, isReadWrite }: OpenFile): boolean =>
  !isDeleted &&
  ((isLocked === true && (isReadWrite || !isWritable)) ||
    (isReadWrite === true && !STANDARD_STREAM.test(link)));

export const identityObstacle = (risk: Localizable | undefined): Localizable | undefined =>
  risk && msg`${risk}; it can move once that program has finished`;
