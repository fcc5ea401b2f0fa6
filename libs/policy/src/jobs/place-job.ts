import type { JobRequest } from '@drvs/contracts';

/** Amounts on one node: what is free there, or what a job takes there. */
export interface NodeAmounts {
  node: string;
  cpus: number;
  memoryMiB: number;
  gpus: number;
  /** Absent for a job that takes none, and for a node whose room is not known. */
  scratchMiB?: number;
}

export interface PlaceRequest extends JobRequest {
  /** By node, the scratch space that the job's person may still take. */
  scratchLeftMiB?: Readonly<Record<string, number>>;
  /** Each part of an exclusive job also gets the GPUs that it has not asked for. */
  takesAllGpus?: boolean;
  /** A saved job continues with exactly these parts, on their former nodes if they fit there. */
  savedParts?: readonly JobPart[];
}

export interface Room extends NodeAmounts {
  /** Of the jobs that are there. */
  parts: number;
}

export interface JobPart extends NodeAmounts {
  ranks: number;
}

/** For a part that takes all free memory. */
const MIN_MEMORY_MIB = 16;

/** @param sign 1 takes the parts from the rooms, and -1 gives them back. Parts on other nodes are ignored. */
export function occupy(rooms: readonly Room[], parts: readonly NodeAmounts[], sign: 1 | -1 = 1): void {
  for (const { node, cpus, memoryMiB, gpus, scratchMiB = 0 } of parts) {
    const room = rooms.find((each) => each.node === node);
    if (room === undefined) continue;
    room.cpus -= sign * cpus;
    room.memoryMiB -= sign * memoryMiB;
    room.gpus -= sign * gpus;
    if (room.scratchMiB !== undefined) room.scratchMiB -= sign * scratchMiB;
    room.parts += sign;
  }
}

export const scratchIn = ({ scratchMiB = Number.POSITIVE_INFINITY }: Room): number => scratchMiB;

export const hasRoomFor = (room: Room, { cpus, memoryMiB, gpus, scratchMiB }: NodeAmounts): boolean =>
  room.cpus >= cpus &&
  room.memoryMiB >= memoryMiB &&
  room.gpus >= gpus &&
  (!scratchMiB || scratchIn(room) >= scratchMiB);

export const copyOf = (rooms: readonly Room[]): Room[] => rooms.map((room) => ({ ...room }));

/**
 * Where a job would run now; null if it does not fit. Parts are even and on different nodes where that is possible. They may
 * share a node, so a job still runs after a drain has merged slices.
 */
export function placeJob(request: PlaceRequest, rooms: readonly Room[]): JobPart[] | null {
  const left = request.scratchLeftMiB;
  const allowed = left
    ? rooms.map((room) => ({
        ...room,
        scratchMiB: Math.min(scratchIn(room), left[room.node] ?? Number.POSITIVE_INFINITY),
      }))
    : rooms;
  if (request.savedParts)
    return placeSaved(request, copyOf(allowed), true) ?? placeSaved(request, copyOf(allowed), false);
  const usable = allowed.filter((room) => ranksIn(room, request) > 0);
  if (usable.reduce((sum, { cpus }) => sum + cpus, 0) < request.ranks * request.cpusPerRank) return null;
  return place(request, copyOf(usable), true) ?? place(request, copyOf(usable), false);
}

function place(request: PlaceRequest, rooms: Room[], isEven: boolean): JobPart[] | null {
  const { minParts, maxParts, maxRanksPerPart = request.ranks, nodes = [] } = request;
  const parts: JobPart[] = [];
  const used = new Set<Room>();
  for (let left = request.ranks; left > 0;) {
    const partsToCome = Math.max(1, minParts - parts.length);
    const wanted = Math.min(maxRanksPerPart, isEven ? Math.ceil(left / partsToCome) : left - partsToCome + 1);
    const taken = (room: Room): number => Math.min(wanted, ranksIn(room, request));
    const [room] = rooms
      .filter((each) => taken(each) > 0 && each.node === (nodes[parts.length] ?? each.node))
      .sort(
        (a, b) =>
          taken(b) - taken(a) ||
          Number(used.has(a)) - Number(used.has(b)) ||
          a.gpus - b.gpus ||
          a.cpus - b.cpus,
      );
    if (room === undefined || parts.length === maxParts) return null;
    const part = partOf(request, room, taken(room));
    parts.push(part);
    used.add(room);
    occupy([room], [part]);
    left -= part.ranks;
  }
  return parts;
}

/** The largest part first, each in the tightest room. The result is in the order of `savedParts`. */
function placeSaved(request: PlaceRequest, rooms: Room[], prefersFormer: boolean): JobPart[] | null {
  const { savedParts = [], isExclusive, cpusPerRank, excludedNodes, nodes = [] } = request;
  const parts: JobPart[] = [];
  const bySize = [...savedParts.entries()].sort(
    ([, a], [, b]) => b.memoryMiB - a.memoryMiB || b.cpus - a.cpus,
  );
  for (const [position, saved] of bySize) {
    const need = isExclusive ? { ...saved, cpus: saved.ranks * cpusPerRank } : saved;
    const isPreferred = ({ node }: Room): number => Number(prefersFormer && node === saved.node);
    const [room] = rooms
      .filter(({ node }) => node === (nodes[position] ?? node) && !excludedNodes?.includes(node))
      .filter((each) => hasRoomFor(each, need) && !(isExclusive && each.parts > 0))
      .sort((a, b) => isPreferred(b) - isPreferred(a) || a.memoryMiB - b.memoryMiB);
    if (room === undefined) return null;
    parts[position] = { ...saved, node: room.node, cpus: isExclusive ? room.cpus : saved.cpus };
    occupy([room], [parts[position]]);
  }
  return parts;
}

function ranksIn(room: Room, request: JobRequest): number {
  const { cpusPerRank, memoryMiB = MIN_MEMORY_MIB, memoryPerCpuMiB, gpus = 0, gpusPerRank } = request;
  if (room.memoryMiB < memoryMiB || room.gpus < gpus) return 0;
  if (request.scratchMiB && scratchIn(room) < request.scratchMiB) return 0;
  if ((request.isExclusive && room.parts > 0) || request.excludedNodes?.includes(room.node)) return 0;
  const cpus = Math.min(room.cpus, memoryPerCpuMiB ? room.memoryMiB / memoryPerCpuMiB : room.cpus);
  return Math.floor(Math.min(cpus / cpusPerRank, gpusPerRank ? room.gpus / gpusPerRank : cpus));
}

function partOf(request: PlaceRequest, room: Room, ranks: number): JobPart {
  const { memoryMiB, memoryPerCpuMiB, gpus = 0, gpusPerRank } = request;
  const cpus = request.isExclusive ? room.cpus : ranks * request.cpusPerRank;
  return {
    node: room.node,
    ranks,
    cpus,
    memoryMiB:
      memoryMiB ?? Math.min(room.memoryMiB, memoryPerCpuMiB ? memoryPerCpuMiB * cpus : room.memoryMiB),
    gpus: request.takesAllGpus ? room.gpus : gpusPerRank ? gpusPerRank * ranks : gpus,
    scratchMiB: request.scratchMiB,
  };
}
