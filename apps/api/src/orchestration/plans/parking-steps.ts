/**
 * The steps that park the slices which a drain cannot move, and that bring them back. The planners do not know them,
 * since parking changes no allocation. They are `resize-slice` steps, which clients of every release can display.
 */
import { type ClusterPlanStep, capabilitiesOf, NO_RESOURCES, type ParkingAction } from '@drvs/contracts';
import type { ClusterSnapshot } from '@drvs/policy';
import { portOutages } from '../../cluster/slices/outages.js';
import { heldOf } from '../../drvms/state/container-spec.js';
import type { Slice } from '../../gen/client.js';
import { toAmounts } from '../../platform/resources/amounts.js';
import { blocksStart } from '../../platform/resources/parking.js';
import type { LiveDrvm, LiveNode, LiveState } from './live-snapshot.js';

export type ParkingStep = Extract<ClusterPlanStep, { action: 'resize-slice' }> & { parking: ParkingAction };

/** What a drain may do with work that fits on no other node. */
export interface DrainMeasures {
  saveJobs?: boolean;
  suspend?: boolean;
}

const REASONS: Record<ParkingAction, (drvm: string, node: string) => string> = {
  park: (drvm, node) => `no other node can take the slice, so ${drvm} does without it until ${node} returns`,
  save: (drvm, node) => `${REASONS.park(drvm, node)}; the jobs that fit nowhere are saved`,
  'keep-stopped': (drvm, node) =>
    `no other node can take the slice, so ${drvm} stays stopped until ${node} returns`,
  suspend: (drvm, node) => `no other node can take the slice, so ${drvm} is suspended until ${node} returns`,
  unpark: (_, node) => `${node} is in service again`,
};

export const isParkingStep = (step: ClusterPlanStep): step is ParkingStep =>
  step.action === 'resize-slice' && step.parking !== undefined;

const slicesOf = ({ nodes }: LiveState, drvmId: string): (Slice & { node: LiveNode })[] =>
  nodes.flatMap((node) =>
    node.slices.flatMap((slice) => (slice.drvmId === drvmId ? { ...slice, node } : [])),
  );

/** Its primary decides which tasks go where, since only it knows the jobs. */
export const plansOwnDrain = (seen: LiveState, { id, dvos }: LiveDrvm): boolean =>
  capabilitiesOf(dvos).slurmJobs === true && seen.processes.has(id);

/** @returns the drain's steps, and the names of the DRVMs that its rejections no longer apply to */
export function withParking(
  seen: LiveState,
  snapshot: ClusterSnapshot,
  planned: readonly ClusterPlanStep[],
  { nodeId, saveJobs, suspend }: DrainMeasures & { nodeId: string },
): { steps: ClusterPlanStep[]; settled: string[] } {
  const node = seen.nodes.find(({ id }) => id === nodeId)!;
  const open = new Set(
    snapshot.nodes.flatMap(({ id, state, isCordoned }) =>
      state === 'up' && !isCordoned && id !== nodeId ? id : [],
    ),
  );
  const phase = Math.max(-1, ...planned.map((step) => step.phase ?? 0)) + 1;
  let steps = [...planned];
  const settled: string[] = [];
  for (const slice of node.slices) {
    const drvm = seen.drvms.find(({ id }) => id === slice.drvmId);
    if (!drvm || !capabilitiesOf(drvm.dvos).pooledFiles) continue;
    if (slice.parking !== null) settled.push(drvm.name);
    const isHere = (each: { drvmId: string; nodeId: string }): boolean =>
      each.drvmId === drvm.id && each.nodeId === nodeId;
    const moves = planned.filter((step) => 'from' in step && step.drvmId === drvm.id);
    const tasks = snapshot.processes.filter(isHere);
    const isHeldUp = snapshot.slices.find(isHere)?.stays || tasks.some(({ isPinned }) => isPinned);
    if (slice.parking !== null || isHeldUp || moves.some(({ action }) => action === 'move-slice')) continue;
    const hasOthers = slicesOf(seen, drvm.id).some((other) => open.has(other.nodeId) && !other.parking);
    const allFit = moves.length === tasks.length;
    const plansItself = hasOthers && plansOwnDrain(seen, drvm);
    let action: ParkingAction;
    // Suspended tasks need all the room that they had.
    if (drvm.state === 'stopped') action = hasOthers && !drvm.suspendedAt ? 'park' : 'keep-stopped';
    else if (plansItself) action = saveJobs ? 'save' : 'park';
    else if (hasOthers && allFit) action = 'park';
    else if (suspend) action = 'suspend';
    else continue;
    if (plansItself || action === 'suspend') steps = steps.filter((step) => !moves.includes(step));
    if (allFit || action !== 'park') settled.push(drvm.name);
    steps.push(parkingStep(action, drvm, { ...slice, node }, phase));
  }
  return { steps, settled };
}

/** The node's parked slices start as soon as it is open, before anything moves into them. */
export function withUnparking(
  seen: LiveState,
  planned: readonly ClusterPlanStep[],
  nodeId: string,
): ClusterPlanStep[] {
  const opening = planned.filter(({ action }) => action === 'power-on' || action === 'uncordon');
  const phase = Math.max(-1, ...opening.map((step) => step.phase ?? 0)) + 1;
  const parked = seen.nodes.find(({ id }) => id === nodeId)?.slices.filter(({ parking }) => parking) ?? [];
  const unparking = parked.flatMap(({ drvmId, parking }) => {
    const drvm = seen.drvms.find(({ id }) => id === drvmId);
    const slices = slicesOf(seen, drvmId);
    const needsAnother = slices.some((slice) => slice.nodeId !== nodeId && blocksStart(slice));
    if (!drvm || seen.busy.has(drvmId) || (parking === 'suspended' && needsAnother)) return [];
    return parkingStep('unpark', drvm, slices.find((slice) => slice.nodeId === nodeId)!, phase);
  });
  if (unparking.length === 0) return [...planned];
  const rest = planned.filter((step) => !opening.includes(step));
  return [
    ...opening,
    ...unparking,
    ...rest.map((step) => ({ ...step, phase: phase + 1 + (step.phase ?? 0) })),
  ];
}

function parkingStep(
  parking: ParkingAction,
  drvm: LiveDrvm,
  { node, ...slice }: Slice & { node: LiveNode },
  phase: number,
): ParkingStep {
  const [held, nothing] = [
    toAmounts(heldOf(slice)),
    toAmounts({ ...NO_RESOURCES, diskGiB: slice.heldDiskGiB }),
  ];
  const isReturn = parking === 'unpark';
  const outages = isReturn ? [] : portOutages('port.closed', drvm, node);
  return {
    action: 'resize-slice',
    parking,
    drvm: drvm.name,
    drvmId: drvm.id,
    node: node.name,
    nodeId: node.id,
    before: isReturn ? nothing : held,
    after: isReturn ? held : nothing,
    reason: REASONS[parking](drvm.name, node.name),
    ...(outages.length > 0 && { outages }),
    phase,
  };
}
