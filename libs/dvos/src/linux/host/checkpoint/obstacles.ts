/** Why a task must stay where it is. Each reason says what the task does, and what would let it move. */
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DrvsError, type Localizable, msg, reviveMessage } from '@drvs/contracts';
import { connectedOutside, externalPeers } from '../../../host/network/external-peers.js';
import { unlessHung } from '../../../host/pool/pool-command.js';
import { execute } from '../../../host/programs.js';
import { hostProgramFolder } from '../../../supervisor/host/init-program.js';
import { readNetworkFiles } from '../port-servers.js';
import { mib } from './checkpoint-store.js';
import { MAX_DELETED_FILE_BYTES } from './criu-programs.js';
import { distinctFiles } from './file-identity.js';
import { isInAny, isInHome, isPrivate, type OpenFile } from './open-files.js';

/** Before the first entry, and after the last one on tmpfs, ext4 and overlayfs. */
const DIRECTORY_ENDS = ['0', '2147483647', '9223372036854775807'];

/** They compare the device number of each folder with the one that they saw before. */
const TREE_WALKERS = new Set(['chgrp', 'chmod', 'chown', 'du', 'find', 'grep', 'rm', 'tar']);

const CRIU_REFUSALS: readonly [RegExp, Localizable][] = [
  [/in-flight connection/i, 'a connection waits to be accepted; it can move once its program accepts that'],
  [
    /external socket|half of stream unix|external peer|dangling connection/i,
    'it is connected to another task by a Unix socket; close that connection, or use TCP',
  ],
  [
    /ghost file/i,
    msg`it has a deleted file of more than ${mib(MAX_DELETED_FILE_BYTES)} open; close that file`,
  ],
  [
    /link.remap/i,
    'it has a named semaphore or a removed hard link open; install runc 1.3 or later on its node',
  ],
  [/(interrupt|seize) task|traced/i, 'a debugger or strace is attached to one of its processes; detach it'],
  [
    /ctty inheritance/i,
    'one of its programs still has the terminal of an ended session open as /dev/tty; end that program',
  ],
  [/timeout/i, 'one of its processes is blocked in the kernel; check the storage pool'],
  [
    /that handle|inotify/i,
    'it watches a file with inotify, which this pool cannot restore; make it poll instead',
  ],
];

/** The task runs on, and is shown as pinned. File names are the guest's, so controls are dropped. */
export function pinnedError(reason: Localizable, details: object = {}): DrvsError {
  const pinned = String(reason).replace(/\p{Cc}/gu, ' ');
  return new DrvsError('MigrationFailed', reviveMessage(pinned, reason), { details: { ...details, pinned } });
}

/** Puts the cause and its remedy before CRIU's own words, where they are known. */
export function explainRefusal(refusal: string): Localizable {
  const explanation = CRIU_REFUSALS.find(([pattern]) => pattern.test(refusal))?.[1];
  return explanation ? msg`${explanation} (CRIU: ${refusal})` : msg`CRIU cannot save it: ${refusal}`;
}

/** A position in a directory means nothing in a copy of it, so entries would be skipped or repeated. */
export function directoryObstacle(files: readonly OpenFile[]): Localizable | undefined {
  const path = files.find(
    (file) =>
      !DIRECTORY_ENDS.includes(file.directoryOffset ?? '0') && !/^\/(home|proc)(\/|$)/.test(file.path),
  )?.path;
  return path && msg`it is in the middle of listing ${path}; it can move once it has finished`;
}

/**
 * The open files of the processes that are walking a tree: known programs, and any that has read a folder and has one below it open.
 * They fail or skip files when a device or inode number changes.
 */
export async function walkedFiles(files: readonly OpenFile[]): Promise<OpenFile[]> {
  const descriptors = files.filter(({ link, isDeleted }) => link.includes('/fd/') && !isDeleted);
  const walked: OpenFile[] = [];
  for (const [folder, own] of Map.groupBy(descriptors, ({ link }) => link.split('/fd/')[0])) {
    const program = (await readFile(`${folder}/comm`, 'utf8').catch(() => '')).trim();
    const isWalked = ({ path, directoryOffset, isWritable }: OpenFile): boolean => {
      // tar also reports a file as changed if its inode is new.
      if (directoryOffset === undefined) return program === 'tar' && !isWritable;
      const isBelow = (other: OpenFile): boolean =>
        other.directoryOffset !== undefined && isInAny([path], other.path);
      return TREE_WALKERS.has(program) || (directoryOffset !== '0' && own.some(isBelow));
    };
    walked.push(...own.filter(isWalked));
  }
  return walked;
}

export const walkObstacle = (path: string | undefined): Localizable | undefined =>
  path &&
  msg`it is going through the files at ${path}, which the target would have as copies; it can move once it has finished`;

/** Opening the file for a restore would break the lease. */
export function leaseObstacle(files: readonly OpenFile[]): Localizable | undefined {
  const path = files.find((file) => file.hasLease && !isPrivate(file.path))?.path;
  return path && msg`it holds a lease on ${path}; it can move once it has released that`;
}

/** A restored copy could not be linked. In `/tmp`, one that is also open for reading is nearly always from tmpfile(3), which is never linked. */
export function unnamedFileObstacle(files: readonly OpenFile[]): Localizable | undefined {
  const path = files.find((file) => file.mayBeLinked && !(isPrivate(file.path) && file.isReadWrite))?.path;
  return (
    path &&
    msg`it is writing a file in ${dirname(path)} that has no name yet; it can move once it has closed that`
  );
}

export const watchObstacle = (path: string | undefined): Localizable | undefined =>
  path && msg`it watches ${path} with inotify, and would miss a change; it can move while that is quiet`;

/** CRIU would recreate the file in that folder, which it must not write. */
export function siteFileObstacle(
  files: readonly OpenFile[],
  folders: readonly string[],
): Localizable | undefined {
  const path = files.find((file) => file.isDeleted && isInAny(folders, file.path))?.path;
  return (
    path &&
    msg`its open file ${path} was removed or replaced by the site; it can move once it has closed that`
  );
}

/** Other DRVMs and the site's own programs use a writable folder too, and none of them waits for a move. */
export const sharedUseObstacle = (path: string | undefined): Localizable | undefined =>
  path &&
  msg`it uses ${path} as a lock, shared memory, FIFO, socket or watch; it can move once it has closed that, or with that file in /home`;

export const siteHomeObstacle = (path: string | undefined): Localizable | undefined =>
  path &&
  msg`it uses ${path} as a lock or shared memory, and other machines use that home too; it can move once it has closed that, or with that file in /tmp or /home/shared`;

/**
 * For a pool on FUSE, whose locks CRIU neither sees nor restores. The holder of a lock is unknown, so any lock counts.
 * @param files none is a FIFO
 */
export async function hiddenLockObstacle(
  pool: string,
  files: readonly OpenFile[],
): Promise<Localizable | undefined> {
  const unknown = distinctFiles(files.filter(({ isLocked }) => isLocked !== undefined)).filter(
    ({ isLocked }) => !isLocked,
  );
  if (unknown.length === 0) return undefined;
  const probe = ['-0', join(await hostProgramFolder(), 'drvs-locked')];
  const input = unknown.map(({ link }) => link).join('\0');
  const [locked] = (await unlessHung(pool, execute('xargs', probe, { input }))).split('\n');
  const path = unknown.find(({ link }) => link === locked)?.path;
  return (
    path &&
    msg`its open file ${path} is locked, and locks on a FUSE pool cannot move; it can move once that is unlocked`
  );
}

/**
 * Reading a table walks the hash table of the whole host, which takes milliseconds, so one without sockets in use is skipped.
 * A closed socket is in use until it has delivered its data and its end.
 */
export async function tcpTableOf(pid: number): Promise<string> {
  const read = (name: string): Promise<string> => readNetworkFiles(pid, [name]);
  const tables = await Promise.all(
    ['', '6'].map(async (family) =>
      /^TCP6?: inuse 0\b/m.test(await read(`sockstat${family}`)) ? '' : read(`tcp${family}`),
    ),
  );
  return tables.join('\n');
}

/** Such a connection leaves through the node, and has the node's address. */
export async function connectionObstacle(pid: number): Promise<Localizable | undefined> {
  const [peer] = externalPeers(await tcpTableOf(pid));
  return peer && connectedOutside(peer);
}

/** The files through which a task may be tied to other tasks of its host. */
export const mayBeShared = (file: OpenFile, fifos: ReadonlySet<string>): boolean =>
  isInHome(file) && (file.isDeleted || file.isSharedMapping === true || fifos.has(file.path));

/**
 * One kernel holds the data of a FIFO, of a deleted file and of a shared mapping, so tasks that communicate through them
 * cannot part.
 * @returns `mapping` only matters between hosts that each have their own cache of the pool
 */
export function sharingObstacles(
  own: readonly OpenFile[],
  others: readonly OpenFile[],
  fifos: ReadonlySet<string>,
): { always?: Localizable; mapping?: Localizable } {
  const keyOf = ({ inode, path }: OpenFile): string => `${inode} ${path}`;
  const theirs = Map.groupBy(others, keyOf);
  const obstacles: { always?: Localizable; mapping?: Localizable } = {};
  const remedy = 'run both programs in one task, or wait until one has closed it';
  for (const file of own) {
    for (const other of theirs.get(keyOf(file)) ?? []) {
      const isWritten = file.isWritable || other.isWritable;
      if (fifos.has(file.path))
        obstacles.always = msg`it shares the FIFO ${file.path} with another task; ${remedy}`;
      else if (file.isDeleted && isWritten)
        obstacles.always = msg`it shares the deleted file ${file.path} with another task; ${remedy}`;
      else if (file.isSharedMapping && other.isSharedMapping && isWritten)
        obstacles.mapping = msg`it shares memory with another task through ${file.path}; ${remedy}`;
    }
  }
  return obstacles;
}
