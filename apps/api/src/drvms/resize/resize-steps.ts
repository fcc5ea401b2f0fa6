import type { PlannedStep } from '../../operations/operation-plan.js';
import type { ResizeChange } from './resize-work.js';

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
  const words = {
    add: 'add a slice on',
    resize: 'resize the slice on',
    remove: 'remove the slice from',
  } as const;
  const last = { slice: null, position: changes.length, phase: changes.length };
  return [
    ...changes.map(
      (change, position): ResizeStep => ({
        position,
        phase: position,
        action: 'resize',
        name: `${words[change.kind]} ${change.node}`,
        slice: null,

        change,
      }),
    ),
    { ...last, action: 'settle-resized', name: 'release unused resources' },
  ];
}
