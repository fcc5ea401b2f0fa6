import { msg, type OperationKind } from '@drvs/contracts';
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
  'boot-guests': 300_000,
  stop: 60_000,
  suspend: 180_000,
  'settle-stopped': 30_000,
  delete: 90_000,
  release: 30_000,
  migrate: 180_000,
  'make-room': 900_000,
  'start-moved': 330_000,
};
export const IMAGE_BUILD_MS = 20 * 60_000;
type Action = keyof typeof DEADLINE_MS;
export interface LifecycleStep extends PlannedStep<Action> {
  /** Of the process that is migrated, or the DRVM that is suspended or resumed. */
  memoryBytes?: number;
  /** The first vm DRVM of a storage pool builds the default image. */
  mayBuildImage?: boolean;
  /** The time that guests add to a stop. */
  shutdownMs?: number;
}

const START: readonly Phase<Action>[] = [
  onEachNode('prepare', (node) => msg`prepare the container on ${node}`),
  once('sign', 'sign the certificates'),
  onEachNode('start', (node) => msg`start the container on ${node}`),
  once('await-running', 'wait until all containers run'),
];

const PHASES: Partial<Record<OperationKind, readonly Phase<Action>[]>> = {
  'drvm.create': [once('authority', 'create the certificate authority'), ...START],
  'drvm.start': START,
  'drvm.stop': [
    onEachNode('stop', (node) => msg`stop the container on ${node}`),
    once('settle-stopped', 'mark the DRVM as stopped'),
  ],
  'drvm.suspend': [
    once('suspend', 'save the programs'),
    onEachNode('stop', (node) => msg`stop the container on ${node}`),
    once('settle-stopped', 'mark the DRVM as suspended'),
  ],
  'drvm.delete': [
    onEachNode('delete', (node) => msg`delete the container on ${node}`),
    once('release', 'release the resources'),
  ],
  'process.migrate': [once('migrate', 'migrate the process')],
};
export const LIFECYCLE_OPERATIONS = Object.keys(PHASES) as OperationKind[];

export interface LifecycleParams {
  /** Of a creation: the containers only make the DRVM's storage, and stop again. */
  storageOnly?: boolean;
  /** Of a start: slices move first, so its nodes are not known yet. */
  needsRoom?: boolean;
  /** Of a start: all containers are stopped first. */
  isRestart?: boolean;
  /** Of a start: the containers run, and some guests are off. */
  bootsGuests?: boolean;
}

export function lifecycleSteps(
  kind: OperationKind,
  slices: readonly PlannedSlice[],
  { storageOnly, needsRoom, isRestart, bootsGuests }: LifecycleParams = {},
): LifecycleStep[] {
  if (needsRoom)
    return stepsOf(
      [once('make-room', 'move to nodes with room'), once('start-moved', 'start the containers')],
      [],
    );
  if (bootsGuests) return stepsOf([once('boot-guests', 'boot the guests'), START.at(-1)!], slices);
  if (isRestart) return stepsOf([PHASES['drvm.stop']![0]!, ...START], slices);
  if (storageOnly) return stepsOf([...PHASES['drvm.create']!, ...PHASES['drvm.stop']!], slices);
  return stepsOf(PHASES[kind] ?? [], slices);
}
