import { DrvsError, msg } from '@drvs/contracts';
import type { PlanStep } from '../plan/plan.js';
import type { ClusterSnapshot } from '../snapshot/cluster-snapshot.js';

/** A node that is to be emptied: its index in the snapshot, and what closes it where it is not closed already. */
export interface DrainableNode {
  node: number;
  cordon: PlanStep[];
  because: Pick<PlanStep, 'reason' | 'why'>;
}

/** @throws DrvsError NotFound, or StateConflict when the node is not up */
export function drainableNode(snapshot: ClusterSnapshot, nodeId: string): DrainableNode {
  const node = snapshot.nodes.findIndex(({ id }) => id === nodeId);
  if (node < 0) throw new DrvsError('NotFound', msg`there is no node ${nodeId}`, { field: 'node' });
  const { name, state, isCordoned } = snapshot.nodes[node];
  if (state !== 'up') {
    throw new DrvsError('StateConflict', msg`${name} is ${state}, only a node that is up can be drained`, {
      hint:
        state === 'down'
          ? 'Fence it, then evacuate it to rebuild its slices elsewhere.'
          : 'It is already empty.',
    });
  }
  const why = { code: 'maintenance' as const, data: { node: nodeId } };
  return {
    node,
    cordon: isCordoned
      ? []
      : [{ action: 'cordon', node: nodeId, reason: `${name} is cordoned so that it can be drained`, why }],
    because: { reason: `${name} is drained`, why },
  };
}
