import { type Localizable, msg } from '@drvs/contracts';
import type { PlannedStep } from '../../operations/operation-plan.js';
import { MAX_WAIT_SECONDS, type MaintainedNode, type MaintenanceWork } from './maintenance-work.js';

export const DEADLINE_MS = {
  'maintain-close': 60_000,
  'maintain-drain': 21_600_000,
  // Longer than anybody can ask to be waited for.
  'maintain-work': 8 * 86_400_000,
  'maintain-restore': 21_600_000,
  // Saved jobs are read from the pool.
  'maintain-check': 21_600_000,
  'maintain-restart': 3_600_000,
  'maintain-conclude': 30_000,
};
export type MaintenanceAction = keyof typeof DEADLINE_MS;

export interface MaintenanceStep extends PlannedStep<MaintenanceAction> {
  nodes: readonly MaintainedNode[];
  /** Of a restart. */
  drvmId?: string;
  /** Of a drain that waits for what cannot move yet. */
  waitsMs?: number;
  /** Its phase is ordered at run time. */
  whenReady?: boolean;
}

/**
 * Group after group of nodes: a group is closed whole, so that nothing moves from one of its nodes to another; drained
 * and restored one by one, because each of these plans counts on the rest of the cluster; and worked on side by side.
 * With `whenReady`, each node is a group, and all are in one phase, whose order ready-order.ts decides.
 */
export function maintenanceSteps({
  nodes,
  atOnce,
  work,
  upgrade,
  staysDrained,
  whenReady,
  drainWithinSeconds = whenReady ? MAX_WAIT_SECONDS : undefined,
}: MaintenanceWork): MaintenanceStep[] {
  const steps: MaintenanceStep[] = [];
  let phase = 0;
  const [groupSize, phaseStep] = whenReady ? [1, 0] : [atOnce, 1];
  const add = (
    action: MaintenanceAction,
    name: Localizable,
    about: readonly MaintainedNode[],
    drvmId?: string,
  ): void => {
    const waitsMs =
      action === 'maintain-drain' && drainWithinSeconds ? drainWithinSeconds * 1_000 : undefined;
    steps.push({
      position: steps.length,
      phase,
      action,
      name,
      slice: null,
      nodes: about,
      drvmId,
      waitsMs,
      whenReady: whenReady && about.length > 0,
    });
  };
  type Stage = (
    action: MaintenanceAction,
    nameOf: (node: string) => Localizable,
    group: readonly MaintainedNode[],
  ) => void;
  const sideBySide: Stage = (action, nameOf, group) => {
    for (const node of group) add(action, nameOf(node.name), [node]);
    phase += phaseStep;
  };
  const oneByOne: Stage = (action, nameOf, group) => {
    for (const node of group) sideBySide(action, nameOf, [node]);
  };
  for (let first = 0; first < nodes.length; first += groupSize) {
    const group = nodes.slice(first, first + groupSize);
    add('maintain-close', msg`cordon ${group.map(({ name }) => name).join(', ')}`, group);
    phase += phaseStep;
    oneByOne('maintain-drain', (node) => msg`drain ${node}`, group);
    if (staysDrained) continue;
    if (upgrade)
      sideBySide('maintain-work', (node) => msg`wait until ${node} runs ${upgrade.version}`, group);
    else if (work.kind === 'wait')
      sideBySide('maintain-work', (node) => msg`wait until the work on ${node} is done`, group);
    if (work.kind === 'power-cycle')
      sideBySide('maintain-work', (node) => msg`switch ${node} off and on again`, group);
    if (work.kind === 'reboot') sideBySide('maintain-work', (node) => msg`reboot ${node}`, group);
    oneByOne('maintain-restore', (node) => msg`restore ${node}`, group);
    sideBySide('maintain-check', (node) => msg`wait until ${node} is healthy`, group);
  }
  if (whenReady) phase++;
  for (const { id, name } of upgrade?.restarts ?? []) {
    add('maintain-restart', msg`restart ${name}`, [], id);
    phase++;
  }
  add('maintain-conclude', 'summarize the results', []);
  return steps;
}
