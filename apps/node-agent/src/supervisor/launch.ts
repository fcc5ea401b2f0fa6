import type { ContainerSpec } from '@drvs/contracts';
import type { Launch } from '@drvs/dvos';
import { type Cgroup, commandInGroup, giveUpPrivileges, type Privileges } from '@drvs/dvos/host';
import { DVOS_DRIVERS } from '../kinds.js';
import { FOLDER_ARGUMENT, LISTEN_ARGUMENT } from './drvm-folder.js';

/**
 * The command line of a container. A shell joins the control groups before anything of the container runs, then
 * becomes, one after another, unshare (namespaces), setpriv (another user, no privileges) and node:
 *
 *     sh -c '…join…; exec "$@"' sh N procs-file… unshare … -- setpriv … -- node … container.js …
 */

export const launchOf = (spec: ContainerSpec): Launch => DVOS_DRIVERS[spec.dvos].launch(spec.limits, spec);

export interface LaunchPlan {
  privileges: Privileges;
  group: Cgroup | null;
  uid: number | null;
  spec: ContainerSpec;
  /** The container's program. */
  main: string;
  folder: string;
  host: string;
  port: number;
}

export function containerCommand(plan: LaunchPlan): string[] {
  const { privileges, uid } = plan;
  return commandInGroup(plan.group, [
    ...(privileges.unshare.length > 0 ? [...privileges.unshare, '--'] : []),
    ...(privileges.canGiveUpPrivileges ? giveUpPrivileges(uid) : []),
    process.execPath,
    ...launchOf(plan.spec).nodeFlags,
    plan.main,
    FOLDER_ARGUMENT,
    plan.folder,
    LISTEN_ARGUMENT,
    `${plan.host}:${plan.port}`,
  ]);
}

/** What ContainerState.isolation says. */
export function describeIsolation(
  plan: Pick<LaunchPlan, 'privileges' | 'uid' | 'spec'>,
  versions: { cpu: 1 | 2 | null; memory: 1 | 2 | null; pids: 1 | 2 | null },
  cpus: readonly number[],
): string[] {
  const { privileges, uid, spec } = plan;
  const { limits } = spec;
  const parts = [
    versions.cpu === null
      ? `cpu: fuel only (${limits.cpuMilli}m)`
      : `cpu: cgroup-v${versions.cpu} (${limits.cpuMilli}m)`,
    versions.memory === null
      ? `memory: kernel of the DVOS only (${limits.memoryMiB} MiB)`
      : `memory: cgroup-v${versions.memory} (${limits.memoryMiB} MiB)`,
  ];
  if (cpus.length > 0) parts.push(`pinned to CPUs ${cpus.join('+')}`);
  if (versions.pids !== null) parts.push(`pids: cgroup-v${versions.pids} (${launchOf(spec).maxPids})`);
  parts.push(
    privileges.namespaces.length > 0 ? `${privileges.namespaces.join('+')} namespaces` : "host's namespaces",
  );
  parts.push(uid === null ? "agent's user" : `own user ${uid}`);
  if (privileges.canGiveUpPrivileges) parts.push('no new privileges');
  return parts;
}
