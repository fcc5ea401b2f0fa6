import {
  capabilitiesOf,
  type Localizable,
  msg,
  NODE_DOWN_AFTER_MS,
  type Protection,
  Quorum,
  textFields,
} from '@drvs/contracts';
import { minNodesFor } from '@drvs/policy';
import { z } from 'zod';
import type { Drvm, Node, Slice } from '../../gen/client.js';
import { vmSpecOf } from './vm-spec.js';

/** What the primary of a replicated DRVM last reported, by slice index. */
export const ReplicaReport = z.object({
  epoch: z.int(),
  inSync: z.array(z.int()),
  /** Absent from reports that 0.1.0 stored. */
  quorum: Quorum.optional(),
  /** Why its latest attempt to make a replica failed. */
  error: z.string(),
});
export type ReplicaReport = z.infer<typeof ReplicaReport>;

type ProtectedSlice = Pick<Slice, 'index' | 'isHome' | 'containerState'> & {
  node: Pick<Node, 'name'> & Partial<Pick<Node, 'lastSeenAt'>>;
};
type ProtectedDrvm = Pick<Drvm, 'name' | 'dvos' | 'state' | 'replicas' | 'homeEpoch' | 'replicaReport'> & {
  slices: readonly ProtectedSlice[];
};

export const isReplicated = ({ replicas, dvos }: Pick<Drvm, 'replicas' | 'dvos'>): boolean =>
  replicas > 1 && capabilitiesOf(dvos).replicas;

/** Of its files, or of a guest's remote memory. */
export const replicasOf = (drvm: Pick<Drvm, 'replicas' | 'dvos' | 'request'>): number =>
  vmSpecOf(drvm)?.memoryReplicas ?? (isReplicated(drvm) ? drvm.replicas : 1);

export const majorityOf = (voters: readonly number[]): number => Math.floor(voters.length / 2) + 1;

/**
 * A DRVM is protected if, whichever node fails next, a current copy of its files and a majority of its voters remain. A stopped
 * one is judged by its replicas and voters as they were when it stopped.
 */
export function protectionOf(drvm: ProtectedDrvm, nowMs: number): Protection {
  const { name, slices, replicas } = drvm;
  if (capabilitiesOf(drvm.dvos).pooledFiles)
    return unprotected(
      'not-replicated',
      'its files are in a storage pool, and it fails over once a lost node is fenced',
    );
  if (!isReplicated(drvm)) return unprotected('not-replicated', 'it keeps its files on one node');
  if (slices.length < minNodesFor(2)) {
    const remedy = `drvs drvm resize ${name} nodes=${minNodesFor(replicas)}`;
    return unprotected(
      'too-few-nodes',
      msg`failover needs three nodes, and it has ${slices.length} (\`${remedy}\`)`,
    );
  }
  const report = ReplicaReport.safeParse(drvm.replicaReport).data;
  if (report?.epoch !== drvm.homeEpoch)
    return unprotected('no-primary', 'its primary has not reported its replicas yet');
  const all = slices.map(({ index }) => index);
  const voters = report.quorum?.voters ?? all;
  // Containers do not all stop at the same instant.
  const reachable = (drvm.state !== 'stopped' && report.quorum?.reachable) || all;
  // Every container is degraded while any other is unreachable. Otherwise a degraded one has a fault of its own.
  const states = ['running'];
  if (all.some((index) => !reachable.includes(index))) states.push('degraded');
  if (drvm.state === 'stopped') states.push('stopped');
  const healthy = slices.filter(
    ({ index, containerState, node }) =>
      reachable.includes(index) &&
      states.includes(containerState) &&
      nowMs - (node.lastSeenAt?.getTime() ?? 0) <= NODE_DOWN_AFTER_MS,
  );
  const faulty = slices.filter((slice) => !healthy.includes(slice)).map(({ node }) => node.name);
  const cause = faulty.length === 0 ? '' : msg` (down or degraded: ${faulty.join(', ')})`;
  if (!healthy.some(({ isHome }) => isHome))
    return unprotected('no-primary', msg`its primary is not healthy${cause}`);
  if (!healthy.some(({ index, isHome }) => !isHome && report.inSync.includes(index)))
    return unprotected(
      'no-replica',
      msg`no replica is in sync${cause}${report.error && `: ${report.error}`}`,
    );
  if (healthy.filter(({ index }) => voters.includes(index)).length <= majorityOf(voters))
    return unprotected('no-quorum', msg`the loss of one more node would leave no quorum${cause}`);
  return { isProtected: true, reason: null, detail: '' };
}

const unprotected = (reason: Protection['reason'], detail: Localizable): Protection => ({
  isProtected: false,
  reason,
  ...textFields('detail', detail),
});
