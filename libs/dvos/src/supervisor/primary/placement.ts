/** Chooses the node for a new task. */
import { DrvsError, personalShare } from '@drvs/contracts';
import type { Task } from './task.js';

/** A task that uses more of a CPU than this is busy; one that uses less counts this much. */
const IDLE_LOAD = 0.05;
/** A node with less free memory gets no task. */
const MIN_FREE_BYTES = 8 * 1_048_576;
/** A node on which a person has less of their share left is their last choice. */
const MIN_SHARE_BYTES = 32 * 1_048_576;

export interface NodeLoad {
  readonly index: number;
  readonly name: string;
  readonly cpuMilli: number;
  /** For tasks. */
  readonly memoryLimitBytes: number;
  readonly freeBytes: number;
  /** As `freeBytes`, with what jobs have reserved and do not use. */
  readonly unusedBytes: number;
  /** The CPUs that each of its tasks uses; null for one that is too new to tell. */
  readonly taskCpus: readonly (number | null)[];
  /** It is not being drained. */
  readonly isOpen: boolean;
}

/** A busy task counts at least one CPU: on a full node it gets less than it would use. */
const loadOf = (cpus: number | null): number =>
  cpus !== null && cpus < IDLE_LOAD ? IDLE_LOAD : Math.max(1, cpus ?? 1);

/** With all nodes closed, the primary's takes new tasks. The others may be closed because they run another release. */
export const withOneOpen = (nodes: readonly NodeLoad[], primary: number): readonly NodeLoad[] =>
  nodes.some(({ isOpen }) => isOpen)
    ? nodes
    : nodes.map((node) => ({ ...node, isOpen: node.index === primary }));

/**
 * The nodes on which a person has some of their share of the memory left. If there is none, memory that jobs have reserved
 * and do not use counts as free, so that a full queue locks nobody out.
 */
export function withRoomFor(ownTasks: readonly Task[], nodes: readonly NodeLoad[]): NodeLoad[] {
  const byNode = Map.groupBy(
    ownTasks.filter(({ record }) => !record.reservation),
    ({ index }) => index,
  );
  const hasRoom = (node: NodeLoad): boolean => {
    const ownBytes = (byNode.get(node.index) ?? []).reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
    return personalShare(node.freeBytes + ownBytes) - ownBytes >= MIN_SHARE_BYTES;
  };
  if (nodes.some(hasRoom)) return nodes.filter(hasRoom);
  const byUse = nodes.map((node) => ({ ...node, freeBytes: node.unusedBytes }));
  return byUse.some(hasRoom) ? byUse.filter(hasRoom) : byUse;
}

/** The open nodes other than `spared` that have this much memory free. If there is none, all nodes. */
export function sparing(
  nodes: readonly NodeLoad[],
  spared: ReadonlySet<string>,
  neededBytes: number,
): readonly NodeLoad[] {
  if (!nodes.some(({ name }) => spared.has(name))) return nodes;
  const others = nodes.filter(
    ({ name, isOpen, freeBytes }) => isOpen && !spared.has(name) && freeBytes >= neededBytes,
  );
  return others.length > 0 ? others : nodes;
}

/** The node on which the task would get the largest share of a CPU. @throws DrvsError if none takes it */
export function leastLoaded(nodes: readonly NodeLoad[]): NodeLoad {
  const open = nodes.filter(({ isOpen }) => isOpen);
  if (open.length === 0) {
    throw new DrvsError('StateConflict', 'no node of the DRVM accepts new tasks', {
      hint: 'See `drvs drvm show`. Restore a drained node with `drvs node restore NODE`.',
    });
  }
  const pressure = ({ taskCpus, cpuMilli }: NodeLoad): number =>
    taskCpus.reduce<number>((sum, cpus) => sum + loadOf(cpus), 1) / Math.max(1, cpuMilli);
  const [best] = open
    .filter(({ freeBytes }) => freeBytes >= MIN_FREE_BYTES)
    .map((node) => ({ node, pressure: pressure(node) }))
    .sort((a, b) => a.pressure - b.pressure || b.node.freeBytes - a.node.freeBytes);
  if (best !== undefined) return best.node;
  throw new DrvsError('InsufficientResources', 'no node of the DRVM has memory left for another task', {
    hint: 'End a task, or add memory with `drvs drvm resize`.',
  });
}
