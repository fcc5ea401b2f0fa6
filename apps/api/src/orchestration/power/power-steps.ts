import type { OperationKind } from '@drvs/contracts';
import { once, type Phase, type PlannedStep, stepsOf } from '../../operations/operation-plan.js';

export const DEADLINE_MS = {
  // Longer than all tries of the power's own state machine together: it says what failed, not this.
  'switch-off': 900_000,
  'switch-on': 3_600_000,
};
type Action = keyof typeof DEADLINE_MS;
export type PowerStep = PlannedStep<Action>;

const PHASES: Partial<Record<OperationKind, readonly Phase<Action>[]>> = {
  'node.power-off': [once('switch-off', 'switch the node off')],
  'node.power-on': [once('switch-on', 'switch the node on and wait until it has joined')],
};
export const POWER_OPERATIONS = Object.keys(PHASES) as OperationKind[];

export function powerSteps(kind: OperationKind): PowerStep[] {
  return stepsOf(PHASES[kind] ?? []);
}
