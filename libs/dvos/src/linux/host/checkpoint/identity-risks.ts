/**
 * A restore gives a task new device numbers, start times and CPU clocks. The identity library hides that from the processes that use it.
 * This module finds the others, if the change could harm them.
 */
import { type Localizable, msg } from '@drvs/contracts';
import { hasIdentityLibrary, IDENTITY_FOLDER } from '../identity-library.js';
import { walkedFiles } from './obstacles.js';
import { isKernelFile, type OpenFile, openFilesOf } from './open-files.js';
import {
  describeProcesses,
  hasEntries,
  injectionObstacle,
  readProc,
  type TaskProcess,
} from './task-processes.js';

/** They keep the device number of their source in memory, with no descriptor that shows where they are. */
const COPIERS = new Set(['cp', 'mv', 'rsync']);
/** They take a pid with another start time for another process. */
const START_TIME_READERS = /\/(libjvm\.so|_psutil_linux\.)/;
const STANDARD_STREAM = /\/fd\/[012]$/;
const STAT_FILE = /^\/proc\/\d+(\/task\/\d+)?\/(sched)?stat$/;
/** With this variable, a program's owner accepts that a move resets its CPU time. */
const ALLOWS_RESET = 'DRVS_ALLOW_CPU_TIME_RESET=1';
/** By the result of `clock_patch_gap` in native/host/injection.h. */
const CLOCK_GAPS: Partial<Record<string, Localizable>> = {
  code: msg`it reads that in code which cannot be patched`,
  proc: msg`it can read that from /proc`,
  wait4: msg`it has children, and the wait4 of its C library cannot be patched`,
};

export interface IdentityChange {
  /** Whether the task has the identity library, and the restore updates its table. */
  readonly isTranslated: boolean;
  /** Whether the file at this path gets another device number. */
  readonly isRenumbered: (path: string) => boolean;
  /** The open files that have other inode numbers, as in a copy of the pool. The library does not hide that. */
  readonly newInodes?: ReadonlySet<string>;
}

/**
 * @param pids of the host. Processes may end meanwhile.
 * @returns what could go wrong, for the first process that is at risk
 */
export async function identityRisk(
  pids: readonly number[],
  change: IdentityChange,
): Promise<Localizable | undefined> {
  const processes = await describeProcesses(pids);
  for (const each of processes) {
    const hasChildren = processes.some(({ parent }) => parent === each.pid);
    const risk = await riskOf(each, hasChildren, change);
    if (risk !== undefined) return risk;
  }
  return undefined;
}

/**
 * For a stopped task. A process that bypasses the library keeps its CPU time only through patches (native/host/clock-patches.c).
 * @param pids of the host
 * @param facts of the dump, which has searched the code of such processes
 */
export async function cpuTimeRisk(
  pids: readonly number[],
  facts: Record<string, string> = {},
): Promise<Localizable | undefined> {
  if (!hasIdentityLibrary(pids)) return undefined;
  for (const each of await describeProcesses(pids)) {
    if (each.usesLibrary || isStarting(each)) continue;
    const cause = CLOCK_GAPS[facts[`#clock-gap-${each.pid}`] ?? ''] ?? (await patchObstacle(each));
    if (cause === undefined || (await readProc(each.pid, 'environ')).split('\0').includes(ALLOWS_RESET))
      continue;
    return msg`its program ${each.name} would count its CPU time from zero again, because ${cause} (${ALLOWS_RESET} in its environment allows that)`;
  }
  return undefined;
}

async function patchObstacle(each: TaskProcess): Promise<Localizable | undefined> {
  const hasStatOpen = (await openFilesOf([each.pid])).some(({ path }) => STAT_FILE.test(path));
  if (hasStatOpen) return CLOCK_GAPS.proc;
  const obstacle = await injectionObstacle(each);
  return obstacle ?? ((await hasEntries(each.pid)) ? undefined : msg`the task began before release 0.6.0`);
}

/** `busybox cp` has no name of its own. BusyBox's shell keeps its files at descriptors from 10 on. */
async function isCopying(pid: number, name: string): Promise<boolean> {
  if (name !== 'busybox') return COPIERS.has(name);
  const files = (await openFilesOf([pid])).filter(({ link }) => /\/fd\/[3-9]$/.test(link));
  return files.some(({ isWritable }) => isWritable) && files.some(({ isWritable }) => !isWritable);
}

/** glibc's loader has not yet mapped the library, which it does before the C library. */
const isStarting = ({ maps }: TaskProcess): boolean =>
  /\/ld-(linux|2\.)/.test(maps) && !/\/libc[.-]/.test(maps);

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
  if (await isCopying(pid, name))
    return msg`its program ${name} is copying files, and may skip those with a new device number`;
  if (hasChildren && START_TIME_READERS.test(maps))
    return msg`its program ${name} may not recognize its child processes by their new start times`;
  if (!isTranslated && /^Max cpu time +\d/m.test(await readProc(pid, 'limits')))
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
