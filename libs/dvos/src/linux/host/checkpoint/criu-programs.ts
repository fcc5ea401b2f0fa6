/** Finds or fetches CRIU, and installs the scripts and settings that it runs with. */

import { createHash } from 'node:crypto';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { chmod, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  fromDebian,
  installedPackages,
  installOnce,
  isComplete,
  programsFolder,
  searched,
} from '@drvs/drvmm-core/host';
import { currentGeneration } from '../../../host/program-generations.js';
import { program } from '../../../host/programs.js';
import { describeRange, TESTED_VERSIONS } from '../../../host/tested-versions.js';
import { hostProgramFolder } from '../../../supervisor/host/init-program.js';

/** Debian 12 and 13 have releases of CRIU that fail on recent kernels. */
const DEBIAN_SUITE = 'forky';
const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
/** A deleted file that a task has open in `/home` travels in its checkpoint. */
export const MAX_DELETED_FILE_BYTES = 256 * 1_048_576;

/**
 * CRIU would compress /tmp during the pause, which takes far longer than sending it, would round its times to seconds, and would
 * renumber its inodes.
 */
const tar = (inodes: string): string => `for word; do
  shift; [ "$word" = --gzip ] || set -- "$@" "$word"
  [ "$former" != --directory ] || folder=$word; former=$word
done
PATH=${SYSTEM_PATH}
if [ "$1" = --create ]; then tar --xattrs --xattrs-include='user.*' --format=posix "$@" && exec '${inodes}' list "$folder"; exit 1; fi
[ -n "$DRVS_MAX_INODE" ] || exec tar --xattrs --overwrite "$@"
'${inodes}' create "$folder" "$DRVS_MAX_INODE" "$DRVS_USED_INODE" && tar --xattrs --overwrite "$@" && exec '${inodes}' link "$folder"`;

/**
 * Keeps the task frozen at the end of a dump (checkpoint-folder.ts); the plugin holds a restored one. If this fails, CRIU undoes the step.
 *
 * While CRIU restores one end of a connection within a task, the other does not exist yet, and the kernel would reset it.
 * So the task's loopback carries only CRIU's own packets, which have this mark, until all sockets are back.
 */
const actions = (nft: string): string => `case $CRTOOLS_SCRIPT_ACTION in
post-dump)
  cd "$DRVS_CHECKPOINT" && mkfifo -m 600 dump.wake && exec 3<> dump.wake && : > dump.held || exit 1
  while [ -e dump.hold ]; do timeout 1 head -c 1 <&3 > /dev/null; done
  [ -e dump.released ]; exit ;;
pre-restore) [ -e "$DRVS_CHECKPOINT/restore.plugin" ]; exit ;;
post-setup-namespaces) rules='table inet restore { chain input { type filter hook input priority 0; meta mark != 0xc114 drop; }; }' ;;
post-restore) rules='delete table inet restore' ;;
*) exit 0 ;;
esac
set -- "$CRTOOLS_IMAGE_DIR"/tcp-stream-*
[ ! -e "$1" ] || exec nsenter --target "$CRTOOLS_INIT_PID" --net '${nft}' "$rules"`;

/** The agent cuts the task's link itself, and checks its NFS mounts (nfs-mounts.ts). Options that let a checkpoint refer to the host stay off. */
const settings = (folder: string): string =>
  `network-lock skip\ntimeout 60\nskip-file-rwx-check\nenable-fs nfs,nfs4\nghost-limit ${MAX_DELETED_FILE_BYTES}\naction-script "${folder}/actions"\n`;

/** With this environment, runc uses one particular CRIU. */
export interface CriuEnvironment {
  readonly PATH: string;
  readonly CRIU_CONFIG_FILE: string;
  /** Of its plugins. */
  readonly CRIU_LIBS_DIR: string;
}

export const hostCriu = (): string | undefined =>
  [...searched(), ...SYSTEM_PATH.split(':')]
    .filter((folder) => folder.startsWith('/'))
    .map((folder) => join(folder, 'criu'))
    .find((path) => existsSync(path));

export const criuBase = (): string => join(programsFolder(), `criu-${DEBIAN_SUITE}`);
const fetchedFolder = (): string => currentGeneration(criuBase());

/** Whether the node has some CRIU, working or not. */
export const hasCriu = (): boolean => hostCriu() !== undefined || isComplete(fetchedFolder());

export async function downloadCriu(root: string): Promise<void> {
  if (!isComplete(root) && (await fromDebian(root, 'criu', 'CRIU', () => {}, DEBIAN_SUITE)) === null) {
    throw new Error('there is no apt to fetch it with');
  }
}

/** It needs a newer C library than the host's, so it starts through the loader that comes with it. */
export function criuCommand(root: string): [string, ...string[]] {
  const triplet = readdirSync(join(root, 'usr/lib')).find((name) => name.includes('-linux-'))!;
  const libraries = join(root, 'usr/lib', triplet);
  const loader = readdirSync(libraries).find((name) => /^ld.*\.so/.test(name))!;
  return [join(libraries, loader), '--library-path', libraries, join(root, 'usr/sbin/criu')];
}

/** @returns the path of a script that starts it */
export async function fetchCriu(root = fetchedFolder()): Promise<string> {
  const isFirstFetch = root === criuBase() && !isComplete(root);
  await downloadCriu(root);
  if (isFirstFetch) await requireKnownRelease(root);
  const [loader, option, libraries, path] = criuCommand(root);
  const criu = `exec '${loader}' ${option} '${libraries}' '${path}' "$@"`;
  return join(await installScripts({ criu }), 'criu');
}

/**
 * The suite has only its latest CRIU. Our plugin and preloaded library depend on its internals, so the probe may vouch for a
 * later minor release, but not for another major one. `drvs node refresh` and the package's build check their own copies.
 */
async function requireKnownRelease(root: string): Promise<void> {
  const version = /^criu_(?:\d+%3a)?(\d[\d.]*)/m.exec((await installedPackages(root)) ?? '')?.[1];
  const { criu: tested } = TESTED_VERSIONS;
  if (version === undefined || Number.parseInt(version, 10) === Number.parseInt(tested.to, 10)) return;
  await rm(root, { recursive: true, force: true });
  throw new Error(`the mirror has CRIU ${version}, and DRVS is tested with ${describeRange(tested)}`);
}

export async function environmentOf(criu: string): Promise<CriuEnvironment> {
  const programs = await hostProgramFolder();
  const preloaded = `LD_PRELOAD='${programs}/criu-preload' exec '${criu}' "$@"`;
  const folder = await installScripts(
    { criu: preloaded, tar: tar(join(programs, 'drvs-inodes')), actions: actions(await program('nft')) },
    settings,
  );
  // CRIU runs drvs-inodes as it runs tar.
  await chmod(programs, 0o755);
  return {
    PATH: `${folder}:${dirname(criu)}:${SYSTEM_PATH}`,
    CRIU_CONFIG_FILE: join(folder, 'criu.conf'),
    CRIU_LIBS_DIR: programs,
  };
}

/** The folder is named after its contents, as agents of several releases may share a host. */
async function installScripts(
  scripts: Record<string, string>,
  settingsOf?: (folder: string) => string,
): Promise<string> {
  const hash = createHash('sha256').update(JSON.stringify([scripts, settingsOf?.('')]));
  const folder = join(programsFolder(), `criu-scripts-${hash.digest('hex').slice(0, 12)}`);
  await installOnce(folder, async () => {
    await mkdir(folder);
    for (const [name, text] of Object.entries(scripts)) {
      await writeFile(join(folder, name), `#!/bin/sh\n${text}\n`);
      // CRIU runs tar as the task's root, which is an ordinary user of the host.
      await chmod(join(folder, name), 0o755);
    }
    if (settingsOf) await writeFile(join(folder, 'criu.conf'), settingsOf(folder));
  });
  // A copy from another node may lie below a private folder. CRIU would then use the host's tar, and lose attributes.
  for (const path of [folder, dirname(folder), dirname(dirname(folder))])
    if ((statSync(path).mode & 0o001) === 0) await chmod(path, 0o755);
  return folder;
}
