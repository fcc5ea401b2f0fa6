import type { PlanStep } from '../plan/plan.js';
import type { ClusterSnapshot, SliceRecord } from '../snapshot/cluster-snapshot.js';

/** The steps that bring back those of the `wanted` slices that are parked on a node in service, and can run now. */
export function unparkSlices(snapshot: ClusterSnapshot, wanted: (slice: SliceRecord) => boolean): PlanStep[] {
  const parked = snapshot.slices.filter((slice) => slice.parking && slice.stays !== 'busy' && wanted(slice));
  if (parked.length === 0) return [];
  const nodes = new Map(snapshot.nodes.map((node) => [node.id, node]));
  const isReady = ({ nodeId, parking }: SliceRecord): boolean => {
    const { state, isCordoned } = nodes.get(nodeId)!;
    return state === 'up' && !(parking && isCordoned);
  };
  // A DRVM resumes on all slices that have its programs.
  const canResume = (drvmId: string): boolean =>
    snapshot.slices.every((slice) => slice.drvmId !== drvmId || slice.parking === 'empty' || isReady(slice));
  return parked
    .filter((slice) => isReady(slice) && (slice.parking !== 'suspended' || canResume(slice.drvmId)))
    .map(({ drvmId, nodeId }) => ({
      action: 'unpark-slice',
      drvm: drvmId,
      node: nodeId,
      reason: `${nodes.get(nodeId)!.name} is in service again`,
      why: { code: 'maintenance-over', data: { node: nodeId } },
    }));
}
