import {
  hasNativeTasks,
  MIN_SLICE_CPU_MILLI,
  MIN_SLICE_MEMORY_MIB,
  RESOURCE_CLASSES,
  type ResourceAmounts,
  TASK_HEADROOM_MIB,
} from '@drvs/contracts';
import { type Ledger, read } from '../snapshot/ledger.js';

const MIB = 1 << 20;
/** A task is restored inside its slice, which takes this much besides its own memory. */
const RESTORE_MIB = 16;
/** What an idle task counts for when CPU is divided. */
const IDLE_CPU_MILLI = 50;

export interface TaskLoad {
  imageBytes: number;
  /** Unknown: all tasks count the same. */
  cpuMilli?: number;
}

/**
 * The part of a slice that goes with the tasks that leave it, while others stay. Each side gets the memory that it uses, and
 * the rest in proportion to its use.
 * @param isNewSlice the part needs a supervisor of its own
 * @returns null if the slice is too small to become two
 */
export function partForTasks(
  whole: ResourceAmounts,
  { leaving, staying }: Record<'leaving' | 'staying', readonly TaskLoad[]>,
  { overheadMiB, isNewSlice }: { overheadMiB: number; isNewSlice: boolean },
): ResourceAmounts | null {
  const memoryOf = (tasks: readonly TaskLoad[]): number =>
    tasks.reduce((sum, { imageBytes }) => sum + Math.ceil(imageBytes / MIB), 0);
  const cpuOf = (tasks: readonly TaskLoad[]): number =>
    tasks.reduce((sum, { cpuMilli = 0 }) => sum + Math.max(IDLE_CPU_MILLI, cpuMilli), 0);
  const shareBy = (use: typeof memoryOf): number => use(leaving) / Math.max(1, use(leaving) + use(staying));

  const keptMiB = Math.max(MIN_SLICE_MEMORY_MIB, overheadMiB + memoryOf(staying) + 2 * TASK_HEADROOM_MIB);
  const tasksMiB = memoryOf(leaving) + RESTORE_MIB;
  const takenMiB = isNewSlice ? Math.max(MIN_SLICE_MEMORY_MIB, overheadMiB + tasksMiB) : tasksMiB;
  const takenCpu = isNewSlice ? MIN_SLICE_CPU_MILLI : 0;
  if (isNewSlice && (whole.memoryMiB < keptMiB + takenMiB || whole.cpuMilli < MIN_SLICE_CPU_MILLI + takenCpu))
    return null;
  const divide = (total: number, kept: number, taken: number, share: number): number =>
    Math.max(0, Math.min(total - kept, taken + Math.floor(Math.max(0, total - kept - taken) * share)));
  return {
    cpuMilli: divide(whole.cpuMilli, MIN_SLICE_CPU_MILLI, takenCpu, shareBy(cpuOf)),
    memoryMiB: divide(whole.memoryMiB, keptMiB, takenMiB, shareBy(memoryOf)),
    diskGiB: divide(whole.diskGiB, 0, 0, shareBy(cpuOf)),
    networkMbps: divide(whole.networkMbps, 1, 1, shareBy(cpuOf)),
  };
}

/**
 * Splits the tasks that can move off a slice that a pinned task or a device keeps on its node.
 * @returns the new slice with those tasks and their share, or null if there is nothing to divide or the slice is too small
 */
export function splitOffMovableTasks(ledger: Ledger, slice: number): number | null {
  const stays = ledger.whyItStays(slice);
  const isPinned = stays === 'pinned-task' || stays === 'pinned-process';
  if (!isPinned || !hasNativeTasks(ledger.drvms[ledger.sliceDrvm[slice]]) || ledger.partsLeft <= 0)
    return null;
  const { processes } = ledger.snapshot;
  const movable = ledger.processesIn[slice].filter((process) => !processes[process].isPinned);
  if (movable.length === 0) return null;
  const tasks = {
    leaving: movable.map((process) => processes[process]),
    staying: ledger.processesIn[slice].map((process) => processes[process]).filter((task) => task.isPinned),
  };
  const terms = { overheadMiB: ledger.capabilitiesOf(slice).memoryOverheadMiB, isNewSlice: true };
  const share = partForTasks(read(ledger.sliceFloor, slice), tasks, terms);
  if (share === null) return null;
  return ledger.splitOff(
    slice,
    RESOURCE_CLASSES.map((name) => share[name]),
    movable,
  );
}
