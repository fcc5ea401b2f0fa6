/**
 * Decides how a slice is emptied: which tasks move, which jobs are saved, and which tasks must be waited for.
 *
 * 1. Tasks that cannot be saved get the free room, those outside jobs first. Jobs on other nodes are saved to make room for them.
 * 2. The other jobs move if all their parts fit, the largest first. The rest are saved.
 */
import { copyOf, hasRoomFor, type NodeAmounts, occupy, type Room } from './place-job.js';

/** A task and its containers, which move together. */
export interface TaskGroup {
  readonly pids: readonly number[];
  /** Its reservation, or outside a job the memory that it uses. */
  readonly need: NodeAmounts;
  readonly job?: number;
  readonly isExclusive?: boolean;
  readonly excludedNodes?: readonly string[];
  /** Why it can neither move nor be saved. */
  readonly obstacle?: string;
}

export interface SavableJob {
  readonly id: number;
  /** What saving it frees, on all its nodes. */
  readonly parts: readonly NodeAmounts[];
  readonly bytes: number;
}

export interface TargetRoom extends Room {
  /** Further memory, which only tasks outside jobs may use. */
  readonly keptMiB?: number;
}

export interface SliceToEmpty {
  readonly groups: readonly TaskGroup[];
  readonly rooms: readonly TargetRoom[];
  /** The jobs that may be saved, on any node. */
  readonly savable: readonly SavableJob[];
}

export interface EmptyingPlan {
  readonly moves: { group: TaskGroup; to: string }[];
  /** The smallest first, as each frees host memory for the next one's trial restore. */
  readonly saves: SavableJob[];
  readonly waits: TaskGroup[];
}

export function planEmptying({ groups, rooms, savable }: SliceToEmpty): EmptyingPlan {
  const plan: EmptyingPlan = { moves: [], saves: [], waits: groups.filter(({ obstacle }) => obstacle) };
  const unsaved = new Set(savable.filter(({ id }) => !plan.waits.some(({ job }) => job === id)));
  const savableIds = new Set([...unsaved].map(({ id }) => id));
  let free = copyOf(rooms);
  const save = (job: SavableJob): void => {
    unsaved.delete(job);
    plan.saves.push(job);
    occupy(free, job.parts, -1);
  };
  const mustMove = groups.filter(
    ({ job, obstacle }) => !obstacle && (job === undefined || !savableIds.has(job)),
  );
  for (const group of inPlacingOrder(mustMove)) {
    for (const job of jobsInTheWay(group, free, [...unsaved])) save(job);
    const to = placeGroup(group, free);
    if (to === undefined) plan.waits.push(group);
    else plan.moves.push({ group, to });
  }
  const byJob = Map.groupBy(groups, ({ job }) => job);
  for (const job of [...unsaved].filter(({ id }) => byJob.has(id)).sort((a, b) => b.bytes - a.bytes)) {
    const [own, after] = [byJob.get(job.id)!, copyOf(free)];
    const moves = own.flatMap((group) => {
      const to = placeGroup(group, after);
      return to === undefined ? [] : { group, to };
    });
    if (moves.length < own.length) save(job);
    else {
      free = after;
      plan.moves.push(...moves);
    }
  }
  plan.saves.sort((a, b) => a.bytes - b.bytes);
  return plan;
}

/**
 * Empties a slice that leaves in any case. A group that fits nowhere goes where most memory is free, which overcommits the CPUs
 * there. Its migration is refused if the memory is really lacking. It never goes to a node that it excludes.
 * @param lastResort a node that offers jobs no room, such as a cordoned one. It gets what no room has the memory for.
 */
export function planForcedEmptying(
  { groups, rooms }: Omit<SliceToEmpty, 'savable'>,
  lastResort?: string,
): EmptyingPlan {
  const free = copyOf(rooms);
  const overcommit = ({ need, excludedNodes }: TaskGroup): string | undefined => {
    const isAllowed = (node: string | undefined): boolean =>
      node !== undefined && !excludedNodes?.includes(node);
    const [room] = free.filter(({ node }) => isAllowed(node)).sort((a, b) => b.memoryMiB - a.memoryMiB);
    const hasMemory = room && room.memoryMiB >= need.memoryMiB;
    const node = !hasMemory && isAllowed(lastResort) ? lastResort : room?.node;
    if (node !== undefined) occupy(free, [{ ...need, node }]);
    return node;
  };
  const plan: EmptyingPlan = { moves: [], saves: [], waits: [] };
  for (const group of groups.toSorted((a, b) => b.need.memoryMiB - a.need.memoryMiB)) {
    const to = placeGroup(group, free) ?? overcommit(group);
    if (to === undefined) plan.waits.push(group);
    else plan.moves.push({ group, to });
  }
  return plan;
}

/** Tasks outside jobs first, then the largest first. */
export const inPlacingOrder = (groups: readonly TaskGroup[]): TaskGroup[] =>
  groups.toSorted(
    (a, b) =>
      Number(a.job !== undefined) - Number(b.job !== undefined) || b.need.memoryMiB - a.need.memoryMiB,
  );

/**
 * Takes a group's need from one of the rooms: the tightest for a job, and the largest for another task, which may grow.
 * @returns its node, or undefined if it fits nowhere
 */
export function placeGroup(group: TaskGroup, rooms: readonly TargetRoom[]): string | undefined {
  const room = rooms
    .filter((each) => fits(group, each))
    .sort((a, b) => a.memoryMiB - b.memoryMiB)
    .at(group.job === undefined ? -1 : 0);
  if (room) occupy([room], [{ ...group.need, node: room.node }]);
  return room?.node;
}

function fits({ need, job, isExclusive, excludedNodes }: TaskGroup, room: TargetRoom): boolean {
  if (job === undefined) return need.memoryMiB <= room.memoryMiB + (room.keptMiB ?? 0);
  return hasRoomFor(room, need) && !(isExclusive && room.parts > 0) && !excludedNodes?.includes(room.node);
}

/** The jobs to save so that the group fits, on the node where they are smallest. None if it fits already, or never. */
function jobsInTheWay(group: TaskGroup, rooms: readonly Room[], jobs: readonly SavableJob[]): SavableJob[] {
  if (rooms.some((room) => fits(group, room))) return [];
  const bytesOf = (list: readonly SavableJob[]): number => list.reduce((sum, { bytes }) => sum + bytes, 0);
  const choices = copyOf(rooms).flatMap((room) => {
    const there = jobs.filter(({ parts }) => parts.some(({ node }) => node === room.node));
    for (const { parts } of there) occupy([room], parts, -1);
    if (!fits(group, room)) return [];
    // Puts back the jobs that still leave room, the largest first.
    const saved: SavableJob[] = [];
    for (const job of there.sort((a, b) => b.bytes - a.bytes)) {
      occupy([room], job.parts);
      if (fits(group, room)) continue;
      occupy([room], job.parts, -1);
      saved.push(job);
    }
    return [saved];
  });
  return choices.sort((a, b) => bytesOf(a) - bytesOf(b))[0] ?? [];
}
