/** A drain parks a slice that fits on no other node: the slice keeps its allocation, and runs nothing until it is unparked. */
import type { PlanStep } from '../plan/plan.js';
import { CLASS_COUNT, MEMORY } from '../snapshot/amounts.js';
import type { Ledger } from '../snapshot/ledger.js';

export type ParkStep = Extract<PlanStep, { action: 'park-slice' }>;

/** What a drain may do with work that fits on no other node. */
export interface DrainMeasures {
  saveJobs?: boolean;
  suspend?: boolean;
}

const REASONS: Record<ParkStep['mode'], (drvm: string, node: string) => string> = {
  park: (drvm, node) => `no other node can take the slice, so ${drvm} does without it until ${node} returns`,
  save: (drvm, node) => `${REASONS.park(drvm, node)}; the jobs that fit nowhere are saved`,
  'keep-stopped': (drvm, node) =>
    `no other node can take the slice, so ${drvm} stays stopped until ${node} returns`,
  suspend: (drvm, node) => `no other node can take the slice, so ${drvm} is suspended until ${node} returns`,
};

const MIB = 1 << 20;

function otherOpenSlices(ledger: Ledger, slice: number): number[] {
  const drvm = ledger.sliceDrvm[slice];
  const isSibling = (other: number): boolean =>
    ledger.sliceDrvm[other] === drvm && ledger.snapshot.slices[other]?.parking === undefined;
  return ledger.slicesOn.flatMap((slices, node) =>
    ledger.isOpen[node] === 1 ? slices.filter(isSibling) : [],
  );
}

const hasOtherOpenSlice = (ledger: Ledger, slice: number): boolean =>
  otherOpenSlices(ledger, slice).length > 0;

/** Whether the DRVM's other slices have the free memory for the slice's tasks. This is an estimate, which ignores jobs' CPUs. */
export function mayHoldTasks(ledger: Ledger, slice: number): boolean {
  const needs = ledger.processesIn[slice].map((process) =>
    Math.ceil(ledger.snapshot.processes[process].imageBytes / MIB),
  );
  const rooms = otherOpenSlices(ledger, slice)
    .filter((other) => ledger.suitsCpu(slice, ledger.sliceNode[other]))
    .map((other) => Math.max(0, ledger.sliceHeld[other * CLASS_COUNT + MEMORY] - ledger.sliceUsedMiB[other]));
  const sum = (amounts: number[]): number => amounts.reduce((total, each) => total + each, 0);
  return sum(needs) <= sum(rooms) && needs.every((need) => rooms.some((room) => need <= room));
}

/** Whether the job queue of the slice's DRVM decides where its tasks go. Only the queue knows the jobs. */
const isEmptiedByQueue = (ledger: Ledger, slice: number): boolean =>
  ledger.capabilitiesOf(slice).slurmJobs === true && hasOtherOpenSlice(ledger, slice);

/** Whether the slice can wait on its node without a suspension of its DRVM. */
export const canWait = (ledger: Ledger, slice: number): boolean =>
  ledger.capabilitiesOf(slice).pooledFiles === true &&
  (ledger.snapshot.slices[slice].parking !== undefined ||
    ledger.drvms[ledger.sliceDrvm[slice]].isStopped === true ||
    isEmptiedByQueue(ledger, slice));

/** The step that parks a slice which stays on a drained node, or null if it cannot be parked. */
export function parkSlice(
  ledger: Ledger,
  slice: number,
  { saveJobs, suspend }: DrainMeasures,
): ParkStep | null {
  if (!ledger.capabilitiesOf(slice).pooledFiles || ledger.whyItStays(slice) !== null) return null;
  const drvm = ledger.drvms[ledger.sliceDrvm[slice]];
  const node = ledger.nodes[ledger.sliceNode[slice]];
  const hasOthers = hasOtherOpenSlice(ledger, slice);
  let mode: ParkStep['mode'];
  // Suspended tasks need all the room that they had.
  if (drvm.isStopped)
    mode = hasOthers && !ledger.snapshot.slices[slice].isSuspended ? 'park' : 'keep-stopped';
  else if (isEmptiedByQueue(ledger, slice)) mode = saveJobs ? 'save' : 'park';
  else if (hasOthers && ledger.processesIn[slice].length === 0) mode = 'park';
  else if (suspend) mode = 'suspend';
  else return null;
  return {
    action: 'park-slice',
    mode,
    drvm: drvm.id,
    node: node.id,
    reason: REASONS[mode](drvm.name, node.name),
    why: { code: 'maintenance', data: { node: node.id } },
  };
}
