/**
 * CRIU restores inotify watches, but not their events: neither those that were unread, nor those of the pause. A write to a
 * watched file can be announced again, which is all that `tail -f` needs. After any other event the task must stay.
 */
import { type Home, runInHome } from './home-commands.js';
import { HOME } from './shared-files.js';

const [IN_MODIFY, IN_CLOSE_WRITE] = [0x2, 0x8];
/** Prints each path that is missing or has changed since $0. */
const CHANGED = String.raw`for path; do
  find "$path" -maxdepth 0 ! -newerct "@$0" 2>/dev/null | grep -q '' || printf '%s\0' "$path"; done`;
/** Prints each folder with a file that was written since $0. */
const WRITTEN_IN = String.raw`find "$@" -mindepth 1 -maxdepth 1 -type f -newerct "@$0" -printf '%H\0' 2>/dev/null; exit 0`;
/** Setting only the time of the last write raises IN_MODIFY. Prints what is no regular file. */
const ANNOUNCE = String.raw`for path; do
  if [ -f "$path" ]; then touch -c -h -m -r "$path" "$path"; else printf '%s\0' "$path"; fi; done; exit 0`;

export interface Watch {
  readonly path: string;
  readonly mask: number;
}

const isInHome = ({ path }: Watch): boolean => `${path}/`.startsWith(HOME);
const needsOnlyWrites = ({ mask }: Watch): boolean => (mask & (IN_MODIFY | IN_CLOSE_WRITE)) === IN_MODIFY;
const pathsOf = (watches: readonly Watch[]): string[] => [...new Set(watches.map(({ path }) => path))];
const listed = (output: string): string[] =>
  output
    .split('\0')
    .slice(0, -1)
    .map((path) => `${HOME}${path.slice('./'.length)}`.replace(/\/$/, ''));

/**
 * Call it once the watches are restored.
 * @param sinceMs when the task stopped; zero if it had unread events then, which may be of any watch
 * @returns the path of a watch that may have lost an event
 */
export async function replayEvents(
  home: Home,
  watches: readonly Watch[],
  sinceMs: number,
): Promise<string | undefined> {
  const since = (sinceMs / 1_000).toFixed(3);
  const shared = watches.filter(isInHome);
  const changed = new Set(listed(await runInHome(home, CHANGED, pathsOf(shared), since)));
  const affected = shared.filter(({ path }) => changed.has(path));
  const seeingWrites = shared.filter(({ mask }) => mask & (IN_MODIFY | IN_CLOSE_WRITE));
  return [
    ...listed(await runInHome(home, ANNOUNCE, pathsOf(affected.filter(needsOnlyWrites)))),
    ...pathsOf(affected.filter((watch) => !needsOnlyWrites(watch))),
    ...listed(await runInHome(home, WRITTEN_IN, pathsOf(seeingWrites), since)),
    ...(sinceMs === 0 ? pathsOf(watches.filter((watch) => !isInHome(watch))) : []),
  ][0];
}
