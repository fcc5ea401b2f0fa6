/**
 * Runs a program of an installation as a user without privileges. Packages bring scripts, so it sees only the node's
 * system folders, a work folder and the new version, which is at the path that tasks will use. It reaches only its sources.
 */
import { dirname, join } from 'node:path';
import { environmentPrefix } from '@drvs/contracts';
import { downloadVariables } from '@drvs/drvmm-core/host';
import type { Cgroup } from '../cgroups/cgroup-tree.js';
import { commandInGroup } from '../cgroups/command.js';
import { type Child, startChild } from '../images/child.js';
import { INSTALLER_UID } from '../images/host-users.js';
import type { BuildNetwork } from './build-network.js';

export const INSTALLER = '/micromamba';

/**
 * This shell is process 1 of its namespace, and stays root: a change of user would cancel the signal that it gets when
 * `unshare` dies. Its end kills whatever the program has left running.
 */
const ENTER = `set -e; umask 022
work=$1 draft=$2 parent=$3 installer=$4 uid=$5; shift 5
mkdir -p "$work/root" "$work/tmp" && chown "$uid:$uid" "$work/tmp"
mount -t tmpfs -o mode=755,size=1m tmpfs "$work/root" && cd "$work/root"
mkdir -p dev/shm proc tmp ".$parent"
for name in bin etc lib lib32 lib64 sbin usr; do
  if [ -L "/$name" ]; then cp -P "/$name" .; elif [ -d "/$name" ]; then mkdir "$name"; mount --rbind "/$name" "$name"; fi
done
for name in null zero random urandom; do : >"dev/$name"; mount --bind "/dev/$name" "dev/$name"; done
ln -s /proc/self/fd dev/fd
: >.${INSTALLER}; mount --bind "$installer" .${INSTALLER}
mount -t tmpfs -o size=64m tmpfs dev/shm
mount -t proc proc proc; mount --bind "$work/tmp" tmp; mount --bind "$draft" ".$parent"
chroot . setpriv --reuid "$uid" --regid "$uid" --clear-groups --no-new-privs -- "$@" || exit`;

export interface Sandbox {
  version: string;
  /** On the node's own disk. It holds the downloads. */
  work: string;
  /** In the pool, and owned by INSTALLER_UID. The version's folder appears in it. */
  draft: string;
  /** The node's micromamba. */
  installer: string;
  group: Cgroup;
  network: BuildNetwork;
  /** Settings of the installers. */
  variables: NodeJS.ProcessEnv;
}

/** The caller reads its standard output. */
export function startInSandbox(sandbox: Sandbox, command: readonly string[], signal: AbortSignal): Child {
  const { version, work, draft, installer, group, network, variables } = sandbox;
  const places = [work, draft, dirname(environmentPrefix(version)), installer, String(INSTALLER_UID)];
  const [shell, ...args] = commandInGroup(group, [
    ...['setpriv', '--pdeathsig', 'KILL', '--'],
    ...['nsenter', `--net=${network.namespace}`],
    ...['unshare', '--mount', '--pid', '--ipc', '--fork', '--kill-child'],
    ...['sh', '-c', ENTER, 'sh', ...places, ...command],
  ]);
  const settings = Object.entries(downloadVariables(process.env)).filter(([name]) => !/_proxy$/i.test(name));
  const env = {
    ...Object.fromEntries(settings),
    ...network.variables,
    ...variables,
    LC_ALL: 'C.UTF-8',
    HOME: '/tmp',
    MAMBA_ROOT_PREFIX: join('/tmp', 'mamba'),
  };
  return startChild(shell!, args, { env, signal, stdio: ['ignore', 'pipe', 'pipe'] });
}
