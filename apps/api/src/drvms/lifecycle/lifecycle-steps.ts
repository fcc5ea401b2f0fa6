import type { OperationKind } from '@drvs/contracts';
import {
  once,
  onEachNode,
  type Phase,
  type PlannedSlice,
  type PlannedStep,
  stepsOf,
} from '../../operations/operation-plan.js';

/** Time for each step, within which an agent that is away may come back. */
export const DEADLINE_MS = {
  authority: 30_000,
  prepare: 60_000,
  sign: 30_000,
  start: 120_000,
  'await-running': 120_000,
  stop: 60_000,
  'settle-stopped': 30_000,
  delete: 90_000,
  release: 30_000,
  migrate: 180_000,
};
type Action = keyof typeof DEADLINE_MS;
export interface LifecycleStep extends PlannedStep<Action> {
  /** Of the process that is migrated. */
  memoryBytes?: number;
}

const PHASES: Partial<Record<OperationKind, readonly Phase<Action>[]>> = {
  'drvm.create': [
    once('authority', 'create the certificate authority'),
    onEachNode('prepare', 'prepare the container on'),
    once('sign', 'sign the certificates'),
    onEachNode('start', 'start the container on'),
    once('await-running', 'wait until all containers run'),
  ],
  'drvm.start': [
    onEachNode('prepare', 'prepare the container on'),
    once('sign', 'sign the certificates'),
    onEachNode('start', 'start the container on'),
    once('await-running', 'wait until all containers run'),
  ],
  'drvm.stop': [
    onEachNode('stop', 'stop the container on'),
    once('settle-stopped', 'mark the DRVM as stopped'),
  ],
  'drvm.delete': [onEachNode('delete', 'delete the container on'), once('release', 'release the resources')],
  'process.migrate': [once('migrate', 'migrate the process')],
};
export const LIFECYCLE_OPERATIONS = Object.keys(PHASES) as OperationKind[];

export function lifecycleSteps(kind: OperationKind, slices: readonly PlannedSlice[]): LifecycleStep[] {
  return stepsOf(PHASES[kind] ?? [], slices);
}
