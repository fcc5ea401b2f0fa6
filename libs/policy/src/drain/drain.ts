import { joinMessages, type Localizable, msg, revive, type SentText } from '@drvs/contracts';
import { canWait, type DrainMeasures, mayHoldTasks, parkSlice } from '../parking/park.js';
import { completePlan, type PlanInput } from '../plan/complete-plan.js';
import type { Plan, PlanStep } from '../plan/plan.js';
import { Rejections } from '../plan/rejections.js';
import { rankBySeed } from '../plan/seed.js';
import { type ProcessRecord } from '../snapshot/cluster-snapshot.js';
import { Ledger } from '../snapshot/ledger.js';
import { bySizeDescending, sliceName } from '../snapshot/order.js';
import { splitOffMovableTasks } from './divide-slice.js';
import { drainableNode } from './drainable-node.js';
import { MAX_PARTS_PER_PLAN, moveAllAnyway, moveAnyway } from './move-anyway.js';

interface DrainOptions {
  allowUnprotected?: boolean;
  /** With it, slices that fit nowhere are parked. A node that will not return has none. */
  parking?: DrainMeasures;
}

/**
 * Empties a node for maintenance: it gets nothing new, and everything on it goes elsewhere, the largest first
 * (see `moveAnyway` for where to). What cannot move is named with the reason and stays where it is, running;
 * of a slice with native tasks, only those that must. This plans slices: the DRVM's job queue chooses where single tasks go.
 * With `allowUnprotected`, a replicated DRVM that would otherwise stay gives up the node, as long as it keeps two.
 * @throws DrvsError NotFound, or StateConflict when the node is not up
 */
export function planDrain(
  input: PlanInput,
  nodeId: string,
  { allowUnprotected = false, parking }: DrainOptions = {},
): Plan {
  const plan = drain(input, nodeId, parking);
  if (!allowUnprotected) return plan;
  const { snapshot } = input;
  const moved = new Set(plan.steps.flatMap((step) => (step.action === 'move-slice' ? [step.drvm] : [])));
  const slicesOf = Map.groupBy(snapshot.slices, ({ drvmId }) => drvmId);
  const drvms = snapshot.drvms.map((drvm) =>
    !moved.has(drvm.id) && (slicesOf.get(drvm.id)?.length ?? 0) > 2 ? { ...drvm, replicas: 1 } : drvm,
  );
  return drain({ ...input, snapshot: { ...snapshot, drvms } }, nodeId, parking);
}

function drain(input: PlanInput, nodeId: string, parking: DrainMeasures | undefined): Plan {
  const { snapshot, policy, seed } = input;
  const { node, cordon, because } = drainableNode(snapshot, nodeId);
  const { name } = snapshot.nodes[node];
  const ledger = new Ledger(snapshot, { parts: MAX_PARTS_PER_PLAN });
  ledger.isOpen[node] = 0;
  const rank = rankBySeed(snapshot.nodes.length, seed);
  // The room goes first to the slices that cannot be parked.
  const isLater = new Set(parking ? ledger.slicesOn[node].filter((slice) => canWait(ledger, slice)) : []);
  const inOrder = bySizeDescending(ledger, ledger.slicesOn[node]).sort(
    (a, b) => Number(isLater.has(a)) - Number(isLater.has(b)),
  );
  const refusals = new Map<number, Rejections>();
  const { steps } = moveAllAnyway(inOrder, (slice) => {
    const refused = new Rejections();
    refusals.set(slice, refused);
    const stays = ledger.whyItStays(slice);
    if (stays === null) return moveAnyway(ledger, slice, policy, rank, because, 'move-slice', refused);
    const inside = ledger.processesIn[slice].map((process) => snapshot.processes[process]);
    const more =
      stays === 'pinned-task' ? namePinned(inside) : msg`${FIRST[stays]}, then drain ${name} again`;
    refused.add(sliceName(ledger, slice), stays, more);
    return [];
  });
  const rejections = new Rejections();
  const parked: PlanStep[] = [];
  for (const slice of inOrder.filter((each) => ledger.sliceNode[each] === node)) {
    if (parking && snapshot.slices[slice].parking) continue;
    const step = parking ? parkSlice(ledger, slice, parking) : null;
    if (step) parked.push(step);
    if (!step || (step.mode === 'park' && !mayHoldTasks(ledger, slice)))
      rejections.include(refusals.get(slice)!);
    const part = splitOffMovableTasks(ledger, slice);
    if (part === null) continue;
    const reason = `${because.reason}; the tasks that can move take their share of the slice`;
    steps.push(
      ...moveAnyway(ledger, part, policy, rank, { ...because, reason }, 'move-slice', new Rejections()),
    );
  }
  return completePlan('drain', input, [...cordon, ...steps, ...parked], rejections);
}

const MAX_TASKS_NAMED = 10;

/** Lists the first tasks, each with the reason why it stays, and counts the rest. */
export function listTasks<Task extends { pid: number }>(
  tasks: readonly Task[],
  reasonOf: (task: Task) => SentText | undefined,
): Localizable {
  const named = tasks.slice(0, MAX_TASKS_NAMED).map((task) => {
    const reason = reasonOf(task);
    return reason ? msg`pid ${task.pid} (${revive(reason)})` : msg`pid ${task.pid}`;
  });
  const [list, rest] = [joinMessages(named, ', '), tasks.length - named.length];
  return rest > 0 ? msg`${list} and ${rest} more` : list;
}

function namePinned(processes: readonly ProcessRecord[]): Localizable {
  const pinned = processes.filter(({ isPinned }) => isPinned);
  return listTasks(pinned, ({ pinnedBecause }) => pinnedBecause);
}

/** What is to be done before a slice that stays can go. */
const FIRST = {
  busy: 'wait for the operation to finish',
  'pinned-process': 'stop the programs that use the device and detach it',
  'stopped-home': 'start it, so that its files move with it',
  'batch-primary': 'stop it',
  'no-migration': 'wait until its programs there have exited',
  'replica-down': 'bring that node back or evacuate it',
} as const;
