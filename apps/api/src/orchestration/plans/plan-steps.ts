import { type ClusterPlanStep, type Localizable, msg } from '@drvs/contracts';
import type { PlannedStep } from '../../operations/operation-plan.js';
import { type WorkStep, workStepOf } from './parking-steps.js';

export const DEADLINE_MS = {
  cordon: 30_000,
  move: 180_000,
  open: 30_000,
  'change-slice': 180_000,
  'move-slice': 1_200_000,
  park: 1_200_000,
  switch: 3_600_000,
  'remove-node': 30_000,
  conclude: 90_000,
};
type PlanAction = keyof typeof DEADLINE_MS;

export interface ApplyStep extends PlannedStep<PlanAction> {
  /** Null in the last step. */
  work: WorkStep | null;
}

/** Plans that were kept before there were phases have one step after another. */
export function planSteps(work: readonly ClusterPlanStep[]): ApplyStep[] {
  const steps = work.map(workStepOf).map((step, position): ApplyStep => {
    const { action, name } = namedStep(step);
    return { position, phase: step.phase ?? position, action, name, slice: null, work: step };
  });
  const last = Math.max(-1, ...steps.map(({ phase }) => phase));
  const conclusion = { position: work.length, phase: last + 1, slice: null, work: null };
  return [...steps, { ...conclusion, action: 'conclude', name: 'summarize the results' }];
}

function namedStep(work: WorkStep): { action: PlanAction; name: Localizable } {
  switch (work.action) {
    case 'cordon':
      return { action: 'cordon', name: msg`cordon ${work.node}` };
    case 'uncordon':
      return { action: 'open', name: msg`uncordon ${work.node}` };
    case 'remove-node':
      return { action: 'remove-node', name: msg`remove ${work.node} permanently` };
    case 'power-off':
      return { action: 'switch', name: msg`switch ${work.node} off` };
    case 'power-on':
      return { action: 'switch', name: msg`switch ${work.node} on` };
    case 'migrate-process': {
      const { drvm, pid, from, to } = work;
      return { action: 'move', name: msg`move process ${pid} of ${drvm} from ${from} to ${to}` };
    }
    case 'move-slice': {
      const { drvm, from, to, isPart } = work;
      const name = isPart
        ? msg`move a part of the slice of ${drvm} from ${from} to ${to}`
        : msg`move the slice of ${drvm} from ${from} to ${to}`;
      return { action: 'move-slice', name };
    }
    case 'rebuild-slice': {
      const { drvm, from, to } = work;
      return { action: 'move-slice', name: msg`rebuild the slice of ${drvm} from ${from} on ${to}` };
    }
    case 'parking': {
      return {
        action: 'park',
        name:
          work.parking === 'unpark'
            ? msg`unpark the slice of ${work.drvm} on ${work.node}`
            : msg`park the slice of ${work.drvm} on ${work.node}`,
      };
    }
    case 'resize-slice':
      return { action: 'change-slice', name: msg`change the limits of ${work.drvm} on ${work.node}` };
  }
}
