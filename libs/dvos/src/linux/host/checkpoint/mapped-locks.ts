/**
 * A `flock` or an open file description lock lasts while its file is mapped, even when every descriptor is closed. Then only
 * /proc/locks shows it, without its holder, and no restore can take it again.
 */
import { readFile } from 'node:fs/promises';
import { type Localizable, msg } from '@drvs/contracts';
import { isInAny, type OpenFile, openFilesOf, processesOfUser } from './open-files.js';

const MAPPING = /^\S+ \S+ \S+ (\S+) (\d+) +(\/.*)$/gm;
/** In /proc/locks and in fdinfo. A lock that is only awaited has an arrow before its kind. */
const LOCK = /\d+: ((?:FLOCK|OFDLCK) .* (\w+:\w+:\d+) .*)/g;
/** The copy from which the init runs (native/main.c). */
const OWN_PROGRAM = /^\/dev\/shm\/#/;
/** Every JVM locks its counters so, against JVMs of other pid namespaces that share its `/tmp`. A task's `/tmp` has no such user. */
const JVM_COUNTERS = /^\/tmp\/hsperfdata_[^/]+\/\d+$/;

const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');

/**
 * @param open the files of the task's processes `pids`
 * @param uid of all tasks of the DRVM, whose descriptors may hold the lock
 * @param siteFolders those that it can write
 */
export async function mappedLockObstacle(
  pids: readonly number[],
  open: readonly OpenFile[],
  uid: number,
  siteFolders: readonly string[],
): Promise<Localizable | undefined> {
  const folders = ['/home', '/tmp', '/dev/shm', ...siteFolders];
  const paths = new Map<string, string>();
  for (const pid of pids) {
    for (const [, device, inode, path] of (await read(`/proc/${pid}/maps`)).matchAll(MAPPING))
      if (isInAny(folders, path!) && !OWN_PROGRAM.test(path!) && !JVM_COUNTERS.test(path!))
        paths.set(`${device}:${inode}`, path!);
  }
  // Reading /proc/locks waits for every processor of the host.
  if (paths.size === 0) return undefined;
  const unexplained = new Map<string, string>();
  for (const [, lock, file] of (await read('/proc/locks')).matchAll(LOCK))
    if (paths.has(file!)) unexplained.set(lock!, paths.get(file!)!);
  const explain = async (files: readonly OpenFile[]): Promise<void> => {
    for (const { link } of files.filter(({ isLocked }) => isLocked))
      for (const [, lock] of (await read(link.replace('/fd/', '/fdinfo/'))).matchAll(LOCK))
        unexplained.delete(lock!);
  };
  await explain(open);
  if (unexplained.size > 0) await explain(await openFilesOf(await processesOfUser(uid, pids)));
  const [path] = unexplained.values();
  return (
    path && msg`it may hold a lock on ${path} through a mapping alone; it can move once it has unmapped that`
  );
}
