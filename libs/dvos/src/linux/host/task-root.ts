/** The generated part of a task's root: mount points and /etc. With the host's /usr it is the whole `host` image. */

import { existsSync, lstatSync, readFileSync, realpathSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { type LinuxSpec, PROJECTS_FOLDER, TASK_UID } from '@drvs/contracts';
import { hostMounts } from '../../host/mount-table.js';
import { RESOLV_CONF } from '../../host/network/slice-network.js';
import { PROGRAM_FOLDERS } from '../../supervisor/host/support.js';
import { ACTIVATION_SCRIPT } from '../../supervisor/init/settings.js';
import { DEFINE_COMMANDS } from '../environment-commands.js';
import { copyHostEtc, MAX_FILE_BYTES, MODULE_PROFILES } from './host-etc.js';
import { IDENTITY_FOLDER, IDENTITY_LIBRARY, PRELOAD_LIST } from './identity-library.js';
import { makePublicFolder, writeReadable } from './public-files.js';

/** All that tasks see of the node's /sys. MPI and numerical libraries read it. */
export const CPU_TOPOLOGY = '/sys/devices/system/cpu';
const FOLDERS = ['.drvs/bin', '.drvs/link', 'dev', 'etc/drvs', 'home', 'proc', 'tmp', 'var', CPU_TOPOLOGY];

const MODULE_SETUP = '/etc/drvs-modules.sh';
/** TeX's formats and font maps, which its packages generate. */
export const TEX_FOLDER = '/var/lib/texmf';

const ACCOUNTS = {
  passwd: [
    'root:x:0:0:root:/root:/bin/sh',
    `user:x:${TASK_UID}:${TASK_UID}::/home:/bin/bash`,
    'nobody:x:65534:65534::/nonexistent:/bin/false',
  ],
  group: ['root:x:0:', 'tty:x:5:', `user:x:${TASK_UID}:`, 'nogroup:x:65534:'],
};

const SHELL_SETUP = `PS1='\\u@\\h:\\w\\$ '\n. ${MODULE_SETUP}\n`;
/** Names the person's project folders in a terminal. `id` with a name reads /etc/group, and without one the process's own groups. */
const SHOW_FOLDERS = `case $- in *i*) [ ! -d ${PROJECTS_FOLDER} ] || (
  held=" $(id -G) "
  for gid in $(id -G "$(id -un)"); do
    [ "$gid" != ${TASK_UID} ] || continue
    for folder in $(find ${PROJECTS_FOLDER} -mindepth 1 -maxdepth 1 -group "$gid"); do
      case $held in
        *" $gid "*) echo "Your project's folder: $folder" ;;
        *) echo "Your project's folder: $folder (it opens when all programs of this login have ended, and you log in again)" ;;
      esac
    done
  done
) 2>/dev/null ;; esac
`;
/** Once for each terminal: shells that start from it do not inherit the variable. */
const SHOW_NETWORK = `case $- in *i*) [ -z "\${DRVS_NETWORK_NOTICE-}" ] || echo "$DRVS_NETWORK_NOTICE" ;; esac
unset DRVS_NETWORK_NOTICE
`;
/** The end of /etc/profile. A home without a profile of its own gets what Debian's would do. */
const LOGIN_SETUP = `${SHOW_NETWORK}${SHOW_FOLDERS}${DEFINE_COMMANDS}{ command -v __drvs_keep >/dev/null && __drvs_keep; } || [ ! -r ${ACTIVATION_SCRIPT} ] || . ${ACTIVATION_SCRIPT}
if [ -n "\${BASH_VERSION-}" ] && [ -r ~/.bashrc ] && [ ! -e ~/.bash_profile ] && [ ! -e ~/.bash_login ] && [ ! -e ~/.profile ]; then
  . ~/.bashrc
fi
`;
const HOST_SETTINGS = {
  'nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files dns\n',
  profile: SHELL_SETUP + LOGIN_SETUP,
  'bash.bashrc': SHELL_SETUP + DEFINE_COMMANDS,
  // Every zsh reads one of these: the first on Red Hat, the second on Debian.
  zshenv: `. ${MODULE_SETUP}\n${DEFINE_COMMANDS}`,
  'zsh/zshenv': '. /etc/zshenv\n',
  // A script may have been started with -e or -u, which these files do not expect.
  [basename(MODULE_SETUP)]: `drvs_flags=$-; set +eu
${MODULE_PROFILES.map((name) => `[ ! -r /etc/${name} ] || . /etc/${name}`).join('\n')}
case $drvs_flags in *e*) set -e ;; esac
case $drvs_flags in *u*) set -u ;; esac
unset drvs_flags
`,
};

/** The variables of the `host` image. On a login node, scripts inherit `module` from the user's shell. */
export const hostImageEnvironment = (): string[] =>
  MODULE_PROFILES.some((name) => existsSync(join('/etc', name))) ? [`BASH_ENV=${MODULE_SETUP}`] : [];

/** The host's folders that make up the `host` image, parents first. */
export function hostImageFolders(): string[] {
  const folders = PROGRAM_FOLDERS.filter((path) => lstatSync(path, { throwIfNoEntry: false })?.isDirectory());
  // Such as a /usr/local from a file server. Container engines also mount single files there.
  const mounted = hostMounts()
    .map(({ path }) => path)
    .filter((path) => path.startsWith('/usr/') && statSync(path, { throwIfNoEntry: false })?.isDirectory());
  return [...new Set([...folders, ...mounted])].sort();
}

/** @param image the root that this one will lie on; null for the `host` image */
export async function generateRoot(
  root: string,
  image: string | null,
  mode?: LinuxSpec['accounts'],
): Promise<void> {
  rmSync(root, { recursive: true, force: true });
  for (const path of FOLDERS) makePublicFolder(join(root, path));
  const etc = (name: string, content: string) => writeReadable(join(root, 'etc', name), content);
  etc('hosts', '');
  etc('resolv.conf', RESOLV_CONF);
  // The supervisor writes these, as people and projects come and go.
  if (mode) symlinkSync('drvs/passwd', join(root, 'etc/passwd'));
  else etc('passwd', systemAccountsOf(image));
  if (mode === 'personal') symlinkSync('drvs/group', join(root, 'etc/group'));
  else etc('group', systemGroupsOf(image));
  symlinkSync('../tmp', join(root, 'var/tmp'));
  listInterfaces(root);
  writeReadable(
    join(root, PRELOAD_LIST),
    [...imageLines(image, 'ld.so.preload'), `${IDENTITY_LIBRARY}\n`].join('\n'),
  );
  symlinkSync(`..${IDENTITY_FOLDER}/${basename(PRELOAD_LIST)}`, join(root, 'etc/ld.so.preload'));
  if (image === null) return addHostFiles(root);
  // An image's /etc/profile usually resets PATH.
  makePublicFolder(join(root, 'etc/profile.d'));
  etc('profile.d/drvs.sh', `PATH=\${DRVS_GPU_NOTICE:+/.drvs/bin/gpu:}/.drvs/bin/slurm:/.drvs/bin:$PATH\n`);
  etc('profile.d/zz-drvs.sh', LOGIN_SETUP);
}

/** UCX, the default transport of MPICH, looks for the names of network interfaces only here. */
function listInterfaces(root: string): void {
  makePublicFolder(join(root, 'sys/class/net'));
  for (const name of ['eth0', 'lo']) {
    makePublicFolder(join(root, 'sys/devices/virtual/net', name));
    symlinkSync(`../../devices/virtual/net/${name}`, join(root, 'sys/class/net', name));
  }
}

export const systemAccountsOf = (image: string | null): string => accounts('passwd', image);
export const systemGroupsOf = (image: string | null): string => accounts('group', image);

/** Tasks have these at the top of their root, whatever the image. */
export const isReservedPath = (path: string): boolean =>
  /^\/($|(\.drvs|dev|etc|home|proc|sys|tmp|var\/tmp)(\/|$))/.test(path);

/** Makes the path that NSS gives for a home lead to `/home/NAME`. A path in `/home` has its link in the pool (personal-homes.ts). */
export function linkHome(root: string, { name, home }: { name: string; home: string }): void {
  const path = resolve(home);
  const isTaken =
    isReservedPath(path) || PROGRAM_FOLDERS.some((folder) => `${path}/`.startsWith(`${folder}/`));
  if (isTaken || lstatSync(join(root, path), { throwIfNoEntry: false })) return;
  makePublicFolder(join(root, dirname(path)));
  symlinkSync(relative(dirname(path), `/home/${name}`), join(root, path));
}

/** The lines of a task's `/etc/group` with one of the site's accounts. */
export function siteGroupsOf(root: string, groups: readonly { name: string; gid: number }[]): string {
  const isHidden = ([name, , gid]: string[]): boolean =>
    groups.some((own) => own.name === name || own.gid === Number(gid));
  const others = readFileSync(join(root, 'etc/group'), 'utf8')
    .split('\n')
    .filter((line) => !isHidden(line.split(':')));
  return [...groups.map(({ name, gid }) => `${name}:x:${gid}:`), ...others].join('\n');
}

async function addHostFiles(root: string): Promise<void> {
  makePublicFolder(join(root, 'etc/zsh'));
  for (const [name, content] of Object.entries(HOST_SETTINGS))
    writeReadable(join(root, 'etc', name), content);
  symlinkSync('../proc/self/mounts', join(root, 'etc/mtab'));
  for (const path of PROGRAM_FOLDERS.filter((folder) => existsSync(folder))) {
    if (lstatSync(path).isSymbolicLink()) symlinkSync(realpathSync(path), join(root, path));
    else makePublicFolder(join(root, path));
  }
  await copyHostEtc(join(root, 'etc'));
}

/** The lines of a file in the image's /etc. A link in the image could lead to the host's, so none is followed. */
function imageLines(image: string | null, name: string): string[] {
  if (image === null || !lstatSync(join(image, 'etc'), { throwIfNoEntry: false })?.isDirectory()) return [];
  const path = join(image, 'etc', name);
  const stat = lstatSync(path, { throwIfNoEntry: false });
  return stat?.isFile() && stat.size <= MAX_FILE_BYTES
    ? readFileSync(path, 'utf8').split('\n').filter(Boolean)
    : [];
}

/** Ours, and those of the image with other names and numbers. */
function accounts(file: keyof typeof ACCOUNTS, image: string | null): string {
  const ours = ACCOUNTS[file];
  const shares = (a: string, b: string) => [0, 2].some((at) => a.split(':')[at] === b.split(':')[at]);
  const theirs = imageLines(image, file).filter((line) => !ours.some((own) => shares(own, line)));
  return `${[...ours, ...theirs].join('\n')}\n`;
}
