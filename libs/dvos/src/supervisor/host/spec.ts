import { type ContainerSpec, capabilitiesOf, hostUidOf, TASK_UID } from '@drvs/contracts';
import type { NetworkSpec } from '../../host/network/slice-network.js';
import type { PoolClaim } from '../../host/pool/pool.js';

/** The host uid of a uid inside the DRVM's tasks. */
export const hostUid = ({ linux }: ContainerSpec, uid = TASK_UID): number => hostUidOf(linux!, uid);

export const poolClaimOf = (spec: ContainerSpec): PoolClaim => ({
  ...spec,
  uid: hostUid(spec),
  homeGiB: spec.linux!.homeGiB,
  hasPersonalAccounts: spec.linux!.accounts !== undefined,
});

export const taskMemoryMiB = ({ limits, dvos }: ContainerSpec): number =>
  limits.memoryMiB - capabilitiesOf(dvos).memoryOverheadMiB;

export function networkSpecOf(spec: ContainerSpec): NetworkSpec {
  const outbound = [...new Set([spec.network, spec.site].flatMap((grant) => grant?.outbound ?? []))];
  return {
    ...spec,
    network: { publish: [], ...spec.network, outbound },
    number: spec.linux!.number,
    separatesPeople: spec.linux!.accounts !== undefined,
  };
}
