/**
 * The REST API and stored plans show the planner's `park-slice` and `unpark-slice` as a `resize-slice` with the field `parking`.
 * This file maps to and from that shape.
 */
import { type ClusterPlanStep, capabilitiesOf, NO_RESOURCES, type ParkingAction } from '@drvs/contracts';
import type { PlanStep } from '@drvs/policy';
import { portOutages } from '../../cluster/slices/outages.js';
import { heldOf } from '../../drvms/specs/container-spec.js';
import { toAmounts } from '../../platform/resources/amounts.js';
import type { LiveDrvm, LiveState } from './live-snapshot.js';

type PublicResize = Extract<ClusterPlanStep, { action: 'resize-slice' }>;

export interface ParkingStep extends Omit<PublicResize, 'action' | 'before' | 'after'> {
  action: 'parking';
  parking: ParkingAction;
  /** What the slice holds. */
  memoryMiB: number;
}

/** A step as the API carries it out. */
export type WorkStep = ClusterPlanStep | ParkingStep;

export function workStepOf(step: ClusterPlanStep): WorkStep {
  if (step.action !== 'resize-slice' || step.parking === undefined) return step;
  const { before, after, parking, ...rest } = step;
  return { ...rest, action: 'parking', parking, memoryMiB: Math.max(before.memoryMiB, after.memoryMiB) };
}

export const parkingStepsOf = (steps: readonly ClusterPlanStep[]): ParkingStep[] =>
  steps.map(workStepOf).filter((step) => step.action === 'parking');

export function publicParkingStep(
  { nodes, drvms }: LiveState,
  step: Extract<PlanStep, { action: 'park-slice' | 'unpark-slice' }>,
): PublicResize {
  const drvm = drvms.find(({ id }) => id === step.drvm)!;
  const node = nodes.find(({ id }) => id === step.node)!;
  const slice = node.slices.find(({ drvmId }) => drvmId === drvm.id)!;
  const held = toAmounts(heldOf(slice));
  const nothing = toAmounts({ ...NO_RESOURCES, diskGiB: slice.heldDiskGiB });
  const isReturn = step.action === 'unpark-slice';
  const outages = isReturn ? [] : portOutages('port.closed', drvm, node);
  return {
    action: 'resize-slice',
    parking: isReturn ? 'unpark' : step.mode,
    drvm: drvm.name,
    drvmId: drvm.id,
    node: node.name,
    nodeId: node.id,
    before: isReturn ? nothing : held,
    after: isReturn ? held : nothing,
    reason: step.reason,
    ...(outages.length > 0 && { outages }),
  };
}

/** Its primary decides which tasks go where, since only it knows the jobs. */
export const plansOwnDrain = (seen: LiveState, { id, dvos }: LiveDrvm): boolean =>
  capabilitiesOf(dvos).slurmJobs === true && seen.processes.has(id);
