import { DrvsError, msg } from '@drvs/contracts';
import { MAX_PARTS_PER_PLAN, moveAllAnyway, moveAnyway } from '../drain/move-anyway.js';
import { unparkSlices } from '../parking/unpark.js';
import { ClusterState } from '../plan/cluster-state.js';
import { completePlan, type PlanInput } from '../plan/complete-plan.js';
import type { Plan, PlanStep } from '../plan/plan.js';
import { Rejections } from '../plan/rejections.js';
import { rankBySeed } from '../plan/seed.js';
import type { ClusterSnapshot, SliceRecord } from '../snapshot/cluster-snapshot.js';
import { Ledger } from '../snapshot/ledger.js';
import { bySizeDescending, sliceName } from '../snapshot/order.js';

/**
 * Makes the slices of a lost node anew elsewhere. Nothing starts twice: without proof that the node has stopped
 * (`isFenced`) the plan is empty and says so. A primary is not rebuilt: its files are where they were. The DRVMs of the greatest weight come first, then the largest slices.
 * @throws DrvsError NotFound, or StateConflict when the node is neither down nor off
 */
export function planEvacuation(input: PlanInput, nodeId: string): Plan {
  const { snapshot, policy, seed } = input;
  const node = snapshot.nodes.findIndex(({ id }) => id === nodeId);
  if (node < 0) throw new DrvsError('NotFound', msg`there is no node ${nodeId}`, { field: 'node' });
  const { name, state, isFenced } = snapshot.nodes[node];
  if (state !== 'down' && state !== 'off') {
    throw new DrvsError(
      'StateConflict',
      msg`${name} is ${state}, only a node that is down or off can be evacuated`,
      {
        hint: 'Drain a node that is up; nothing is lost that way.',
      },
    );
  }
  if (!isFenced) {
    const rejections = new Rejections();
    rejections.add(name, 'not-fenced', 'cut its power, or confirm that it is off');
    return completePlan('evacuate', input, [], rejections);
  }
  // A parked slice may be all that is left of its DRVM, and the only one to merge with.
  const affected = new Set(snapshot.slices.flatMap((slice) => (slice.nodeId === nodeId ? slice.drvmId : [])));
  const canTakeOver = ({ drvmId, parking }: SliceRecord): boolean =>
    parking === 'empty' && affected.has(drvmId);
  const unparking = unparkSlices(snapshot, canTakeOver);
  const ledger = new Ledger(snapshotAfter(snapshot, unparking), { parts: MAX_PARTS_PER_PLAN });
  const rank = rankBySeed(snapshot.nodes.length, seed);
  const weightOf = (slice: number): number => ledger.drvms[ledger.sliceDrvm[slice]].weight;
  const slices = bySizeDescending(ledger, ledger.slicesOn[node]).sort((a, b) => weightOf(b) - weightOf(a));
  const { steps, rejections } = moveAllAnyway(slices, (slice, refused) => {
    const { isHome, hasImage } = ledger.snapshot.slices[slice] ?? {};
    if (isHome || hasImage) {
      refused.add(sliceName(ledger, slice), hasImage ? 'suspended-primary' : 'home-lost');
      return [];
    }
    const because = {
      reason: `${name} is lost; ${ledger.drvms[ledger.sliceDrvm[slice]].name} continues on another node`,
      why: { code: 'node-lost' as const, data: { node: nodeId } },
    };
    return moveAnyway(ledger, slice, policy, rank, because, 'rebuild-slice', refused);
  });
  return completePlan('evacuate', input, [...unparking, ...steps], rejections);
}

function snapshotAfter(snapshot: ClusterSnapshot, steps: readonly PlanStep[]): ClusterSnapshot {
  if (steps.length === 0) return snapshot;
  const state = new ClusterState(snapshot);
  for (const step of steps) state.apply(step);
  return state.snapshot();
}
