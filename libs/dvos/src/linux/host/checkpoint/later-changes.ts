/**
 * Finds what a task may have written after a periodic checkpoint, and would write again. A program can open a file, append to it
 * and close it at any time, and a lost node leaves no record of that. So every file that the task's account can write counts.
 */
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import { runOnPool, unlessHung } from '../../../host/pool/pool-command.js';
import { type Home, printedPaths, runAsAccount } from './home-commands.js';

const SEARCH_SECONDS = 60;
/** The pause outlasts a tick of the kernel's clock, so that any later write gets a later time. */
const READ_CLOCK = 'touch -c "$1" && stat -c %.9Z "$1" && sleep 0.01';
/** DRVS's own files, and those that no result depends on. */
const IGNORED = ['.drvs*', '.cache', '__pycache__', '.*_history'];
const UNFINISHED = 'unfinished';
/** Prints the first file that has changed since $0, or else a folder whose entries have. */
const FIND_CHANGE = String.raw`{
  timeout ${SEARCH_SECONDS} find "$@" \( ${IGNORED.map((name) => `-name '${name}'`).join(' -o ')} \) -prune -o \
    \( -type d -newermt "@$0" -o -type f,l -newerct "@$0" \) \( -writable -o -uid "$(id -u)" \) \
    -print0 ! -type d -quit 2>/dev/null
  [ $? -le 1 ] || printf '${UNFINISHED}\0'
} | tail -z -n 1`;

/** Seconds since 1970 by the clock that stamps the pool's files, which may be a file server's. */
export async function poolTime(poolFolder: string): Promise<string> {
  const { code, output, error } = await unlessHung(poolFolder, runOnPool(READ_CLOCK, poolFolder));
  if (code !== 0) throw new DrvsError('StateConflict', msg`the pool's clock cannot be read: ${error}`);
  return output.trim();
}

/** For a checkpoint that has not recorded the pool's time: what that was at `atMs` of the nodes' clocks, or slightly less. */
export async function poolTimeAt(poolFolder: string, atMs: number): Promise<string> {
  const now = Number(await poolTime(poolFolder));
  return (now - (Date.now() - atMs) / 1_000).toFixed(3);
}

/**
 * @param since from `poolTime`
 * @param siteFolders those that the task can write
 * @throws DrvsError with `details.hasChanges`
 */
export async function requireUnchanged(
  home: Home,
  since: string,
  siteFolders: readonly string[],
): Promise<void> {
  const folders = ['./', ...siteFolders.map((path) => `${path}/`)];
  const found = await runAsAccount(home, FIND_CHANGE, [since, ...folders], 2 * SEARCH_SECONDS * 1_000);
  if (found === '') return;
  if (found === `${UNFINISHED}\0`)
    throw changed(msg`its files could not be checked for changes within ${SEARCH_SECONDS} s`);
  const path = found.startsWith('./') ? printedPaths(found)[0]! : found.slice(0, -1);
  throw changed(msg`${path.replace(/\p{Cc}/gu, '?')} has changed since its checkpoint`);
}

const changed = (reason: Localizable): DrvsError =>
  new DrvsError('StateConflict', reason, { details: { hasChanges: true } });
