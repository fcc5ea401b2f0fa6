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
