/** Folders of the node that guests may use. They are often on a file server, so only child processes touch them. */

import { hostname } from 'node:os';
import { DrvsError, isWritableFolder, msg, siteFolderPath, writablePathsOf } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { hostMounts, isLocalFileSystem, type Mount, mountOf } from './mount-table.js';
import { type CommandResult, runOnPool, unlessHung } from './pool/pool-command.js';

/** An automounter may have to mount it first. */
const TIMEOUT_MS = 20_000;
/**
 * $1: the folder; $2: where to bind it, if anywhere; $3: ro or rw; then the agent's private folders. What is checked and bound is the working
 * directory, so a link that is swapped in meanwhile has no effect. A folder that was replaced is bound on top of the former one.
 */
const CHECK_AND_BIND = `folder=$1 target=$2 mode=$3; shift 3
refuse() { echo "$1" >&2; exit 1; }
cd -P "$folder" 2>/dev/null || refuse 'there is no such folder'
[ "$(pwd -P)" = "$folder" ] || refuse "it is a symbolic link to $(pwd -P)"
[ "$(stat -f -c %T .)" != autofs ] || refuse "it is an automounter's folder, so grant the folders in it one by one"
[ -n "$target" ] && [ . -ef "$target" ] && exit
for private; do
  private=$(realpath -m "$private")
  case $folder/ in "$private"/*) refuse "it lies in the data of DRVS" ;; esac
  case $private in "$folder"/*) refuse "it holds the data of DRVS, $private" ;; esac
done
case $(stat -c %A .) in *r?[xt]) ;; *) refuse 'not every user may read it' ;; esac
case $mode$(stat -c %A .) in ro* | *w?) ;; *) refuse 'not every user may write it' ;; esac
[ -z "$target" ] || { mkdir -p "$target" && mount --no-mtab --no-canonicalize --make-private --bind -o $mode . "$target"; }`;

/** By their arguments. A hung server must not collect a process for each attempt. */
const running = new Map<string, Promise<CommandResult>>();

/** @param mountPoint where to bind it; without it the folder is only checked. @throws DrvsError StateConflict */
export async function requireSiteFolder(
  folder: string,
  privateFolders: readonly string[],
  mountPoint = '',
): Promise<void> {
  const path = siteFolderPath(folder);
  const args = [path, mountPoint, isWritableFolder(folder) ? 'rw' : 'ro', ...privateFolders.filter(Boolean)];
  const key = args.join('\0');
  const command = running.getOrInsertComputed(key, () =>
    runOnPool(CHECK_AND_BIND, ...args).finally(() => running.delete(key)),
  );
  const result = await within(TIMEOUT_MS, command);
  if (result?.code === 0) return;
  throw new DrvsError(
    'StateConflict',
    msg`the node cannot show ${path} to tasks: ${result?.error ?? msg`its file server is not responding`}`,
    {
      hint: 'It must be a readable folder with this real path on every node. Fix that, or withdraw it with `drvs folder remove`.',
    },
  );
}

/**
 * The mount that holds a path of the site. A bind mount does not keep an automounter from unmounting its source, and the
 * mount table then shows only `autofs`. So this has it mounted again, which needs no right to enter the folder.
 */
export async function siteMountOf(path: string): Promise<Mount | undefined> {
  const mount = mountOf(hostMounts(), path);
  if (mount?.type !== 'autofs') return mount;
  await unlessHung(path, runOnPool('stat -f -- "$1"', path), TIMEOUT_MS);
  return mountOf(hostMounts(), path);
}

/** By path of each writable folder, this host's name if its own disk holds it. A task that left the host would lose what it wrote. */
export async function hostsOfWritableFolders(folders: readonly string[]): Promise<Record<string, string>> {
  const hosts: Record<string, string> = {};
  for (const path of writablePathsOf(folders))
    hosts[path] = isLocalFileSystem((await siteMountOf(path))?.type ?? '') ? hostname() : '';
  return hosts;
}
