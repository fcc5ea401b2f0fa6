import { type ContainerSpec, capabilitiesOf, hostUidOf, TASK_UID } from '@drvs/contracts';
import type { PoolClaim } from '../../host/pool/pool.js';

/** The host uid of a uid inside the DRVM's tasks. */
export const hostUid = ({ linux }: ContainerSpec, uid = TASK_UID): number => hostUidOf(linux!, uid);

export const poolClaimOf = (spec: ContainerSpec): PoolClaim => ({
  ...spec,
  uid: hostUid(spec),
  homeGiB: spec.linux!.homeGiB,
});

export const taskMemoryMiB = ({ limits, dvos }: ContainerSpec): number =>
  limits.memoryMiB - capabilitiesOf(dvos).memoryOverheadMiB;
