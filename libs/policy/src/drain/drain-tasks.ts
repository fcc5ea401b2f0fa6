import { hasNativeTasks, RESOURCE_CLASSES } from '@drvs/contracts';
import type { PlanStep } from '../plan/plan.js';
import { Rejections } from '../plan/rejections.js';
import type { PlannerPolicy } from '../planner-policy.js';
import { type Ledger, read } from '../snapshot/ledger.js';
import { partForTasks } from './divide-slice.js';
import { moveToOtherSlices } from './drain-processes.js';
import { moveAnyway } from './move-anyway.js';

/**
 * Of a slice that stays on a drained node, the tasks that can leave: with their share of it if it is pinned and large enough
 * to divide, and otherwise to free memory in the DRVM's other slices.
 */
export function moveUnpinnedTasks(
  ledger: Ledger,
  slice: number,
  policy: PlannerPolicy,
  rank: Uint32Array,
  because: Pick<PlanStep, 'reason' | 'why'>,
  rejections: Rejections,
): PlanStep[] {
  const stays = ledger.whyItStays(slice);
  const isPinned = stays === 'pinned-task' || stays === 'pinned-process';
  if (!hasNativeTasks(ledger.drvms[ledger.sliceDrvm[slice]]) || (stays !== null && !isPinned)) return [];
  const { processes } = ledger.snapshot;
  const movable = ledger.processesIn[slice].filter((process) => !processes[process].isPinned);
  if (movable.length === 0) return [];
  // Its own rejection says why the slice stays.
  if (!isPinned) return moveToOtherSlices(ledger, slice, movable, policy, because, new Rejections());
  const tasks = {
    leaving: movable.map((process) => processes[process]),
    staying: ledger.processesIn[slice].map((process) => processes[process]).filter((task) => task.isPinned),
  };
  const terms = { overheadMiB: ledger.capabilitiesOf(slice).memoryOverheadMiB, isNewSlice: true };
  const share = ledger.partsLeft > 0 && partForTasks(read(ledger.sliceFloor, slice), tasks, terms);
  if (!share) return moveToOtherSlices(ledger, slice, movable, policy, because, rejections);
  const part = ledger.splitOff(
    slice,
    RESOURCE_CLASSES.map((name) => share[name]),
    movable,
  );
  const reason = `${because.reason}; the tasks that can move take their share of the slice`;
  const steps = moveAnyway(
    ledger,
    part,
    policy,
    rank,
    { ...because, reason },
    'move-slice',
    new Rejections(),
  );
  return steps.length > 0 ? steps : moveToOtherSlices(ledger, part, movable, policy, because, rejections);
}
