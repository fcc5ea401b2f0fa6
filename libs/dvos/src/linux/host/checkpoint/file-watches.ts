/**
 * CRIU restores inotify watches, but not their events: neither those that were unread, nor those of the pause. A write to a
 * watched file can be announced again, which is all that `tail -f` needs. After any other event the task must stay.
 */
import { readFileSync } from 'node:fs';
import { type Home, printedPaths, runInHome } from './home-commands.js';
import { isInAny } from './open-files.js';
import { HOME } from './shared-files.js';

const [IN_MODIFY, IN_CLOSE_WRITE] = [0x2, 0x8];
/** Prints each path that is missing or has changed since $0. */
const CHANGED = String.raw`for path; do [ -e "$path" ] || [ -h "$path" ] || printf '%s\0' "$path"; done
  find "$@" -maxdepth 0 -newerct "@$0" -print0 2>/dev/null; exit 0`;
/** Prints each folder with a file that was written since $0. */
const WRITTEN_IN = String.raw`find "$@" -mindepth 1 -maxdepth 1 -type f -newerct "@$0" -printf '%H\0' 2>/dev/null; exit 0`;
/** Setting only the time of the last write raises IN_MODIFY. Prints what is no regular file. */
const ANNOUNCE = String.raw`for path; do
  if [ -f "$path" ]; then touch -c -h -m -r "$path" "$path"; else printf '%s\0' "$path"; fi; done; exit 0`;

/** Prints a checksum of each folder's entries, without the sockets and hidden names that a move creates. */
const LIST = String.raw`for path; do
  find "$path" -mindepth 1 -maxdepth 1 ! -type s ! -name '.drvs-*' -printf '%i %f\0' 2>&1 | sort -z | cksum; done`;
/** Of an event without a name. The kernel merges equal events that follow each other. */
const EVENT_BYTES = 16;

export interface Watch {
  readonly inode: number;
  readonly path: string;
  readonly mask: number;
}

const isInHome = ({ path }: Watch): boolean => `${path}/`.startsWith(HOME);
const needsOnlyWrites = ({ mask }: Watch): boolean => (mask & (IN_MODIFY | IN_CLOSE_WRITE)) === IN_MODIFY;
const pathsOf = (watches: readonly Watch[]): string[] => [...new Set(watches.map(({ path }) => path))];
const secondsOf = (ms: number): string => (ms / 1_000).toFixed(3);

/** @param facts from CRIU's plugin @returns the inotify descriptors that had events when the task stopped */
export const unreadQueues = (
  facts: Record<string, string>,
): { hostPid: string; fd: string; bytes: number }[] =>
  Object.entries(facts).flatMap(([name, value]) => {
    const [, fd, hostPid] = /^#inotify (\d+) of process (\d+)$/.exec(name) ?? [];
    const bytes = Number.parseInt(value, 10);
    return fd && hostPid && bytes > 0 ? { hostPid, fd, bytes } : [];
  });

/**
 * Events cannot be inspected without consuming them. They count as writes if the watches ask for little else, and there is just one
 * or the reader is `tail`, which checks its files at any event.
 * @returns what is watched by a descriptor whose events cannot be announced again
 */
export function lostEventsOf(
  queues: ReturnType<typeof unreadQueues>,
  watches: readonly Watch[],
): string | undefined {
  for (const { hostPid, fd, bytes } of queues) {
    const info = readFileSync(`/proc/${hostPid}/fdinfo/${fd}`, 'utf8');
    const inodes = new Set(
      [...info.matchAll(/^inotify .*? ino:(\w+)/gm)].map(([, hex]) => Number(`0x${hex}`)),
    );
    const own = watches.filter(({ inode }) => inodes.has(inode));
    const areWrites = bytes === EVENT_BYTES || readFileSync(`/proc/${hostPid}/comm`, 'utf8') === 'tail\n';
    const lost = own.find((watch) => !areWrites || !isInHome(watch) || !needsOnlyWrites(watch));
    if (lost || own.length === 0) return lost?.path ?? 'a deleted file';
  }
  return undefined;
}

async function listingsOf(home: Home, folders: readonly string[]): Promise<Record<string, string>> {
  const sums = (await runInHome(home, LIST, folders)).split('\n');
  return Object.fromEntries(folders.map((folder, at) => [folder, sums[at]!]));
}

/**
 * The move itself changes the times of some folders, such as the one with gpg-agent's sockets. So their entries are compared.
 * @returns checksums of those `folders` that are watched, and have not changed since the task stopped
 */
export async function quietListings(
  home: Home,
  watches: readonly Watch[],
  folders: readonly string[],
  sinceMs: number,
): Promise<Record<string, string>> {
  const watched = pathsOf(watches).filter((path) => folders.includes(path));
  const listings = await listingsOf(home, watched);
  for (const path of printedPaths(await runInHome(home, CHANGED, watched, secondsOf(sinceMs))))
    delete listings[path];
  return listings;
}

/**
 * Call it once the watches are restored.
 * @param sinceMs when the task stopped; zero if it had unread events then, which may be of any watch
 * @param listings from `quietListings`
 * @param remote folders that other machines write to. inotify never reports their changes, so one in the pause is no loss
 * @returns the path of a watch that may have lost an event
 */
export async function replayEvents(
  home: Home,
  watches: readonly Watch[],
  sinceMs: number,
  listings: Record<string, string> = {},
  remote: readonly string[] = [],
): Promise<string | undefined> {
  const since = secondsOf(sinceMs);
  const isExcused = (path: string): boolean => sinceMs > 0 && isInAny(remote, `${path}/`);
  const shared = watches.filter(
    (watch) => isInHome(watch) && (needsOnlyWrites(watch) || !isExcused(watch.path)),
  );
  const changed = new Set(printedPaths(await runInHome(home, CHANGED, pathsOf(shared), since)));
  for (const [path, sum] of Object.entries(await listingsOf(home, Object.keys(listings))))
    if (sum === listings[path]) changed.delete(path);
  const affected = shared.filter(({ path }) => changed.has(path));
  const seeingWrites = shared.filter(({ mask }) => mask & (IN_MODIFY | IN_CLOSE_WRITE));
  return [
    ...printedPaths(await runInHome(home, ANNOUNCE, pathsOf(affected.filter(needsOnlyWrites)))),
    ...pathsOf(affected.filter((watch) => !needsOnlyWrites(watch))),
    ...printedPaths(await runInHome(home, WRITTEN_IN, pathsOf(seeingWrites), since)),
    ...(sinceMs === 0 ? pathsOf(watches.filter((watch) => !isInHome(watch))) : []),
  ].find((path) => !isExcused(path));
}
