import { type Localizable, msg, type ResizeChange } from '@drvs/contracts';
import type { PlannedStep } from '../../operations/operation-plan.js';

export const DEADLINE_MS = {
  resize: 300_000,
  'settle-resized': 60_000,
};
type ResizeAction = keyof typeof DEADLINE_MS;

export interface ResizeStep extends PlannedStep<ResizeAction> {
  /** None in the last step. */
  change?: ResizeChange;
}

/** A DRVM has one change of a slice under way at a time: one after another, and at last all is made final. */
export function resizeSteps(changes: readonly ResizeChange[]): ResizeStep[] {
  const nameOf = ({ kind, node }: ResizeChange): Localizable =>
    ({
      add: msg`add a slice on ${node}`,
      resize: msg`resize the slice on ${node}`,
      remove: msg`remove the slice from ${node}`,
    })[kind];
  const last = { slice: null, position: changes.length, phase: changes.length };
  return [
    ...changes.map(
      (change, position): ResizeStep => ({
        position,
        phase: position,
        action: 'resize',
        name: nameOf(change),
        slice: null,

        change,
      }),
    ),
    { ...last, action: 'settle-resized', name: 'release unused resources' },
  ];
}
