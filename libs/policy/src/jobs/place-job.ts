import type { JobRequest } from '@drvs/contracts';

/** Amounts on one node: what is free there, or what a job takes there. */
export interface NodeAmounts {
  node: string;
  cpus: number;
  memoryMiB: number;
  gpus: number;
  /** Absent for a job that takes none, and for a node whose room is not known. */
  scratchMiB?: number;
  /** How many of `gpus` are of each type. It is replaced and never changed, so copies may share it. */
  gpuTypes?: GpuCounts;
}

type GpuCounts = Readonly<Record<string, number>>;

/** What a node has for jobs. */
export interface NodeOffer extends NodeAmounts {
  /** Of the nodes that fit a job equally well, it takes the one where this is lowest. The default is 0. */
  scarcity?: number;
  cpuGroup?: string;
  /** What a job with `sparesGpus` leaves for each free GPU. */
  keptPerGpu?: { cpus: number; memoryMiB: number };
}

export interface PlaceRequest extends JobRequest {
  /** By node, the scratch space that the job's person may still take. */
  scratchLeftMiB?: Readonly<Record<string, number>>;
  /** Each part of an exclusive job also gets the GPUs that it has not asked for. */
  takesAllGpus?: boolean;
  /** A saved job continues with exactly these parts, on their former nodes if they fit there. */
  savedParts?: readonly JobPart[];
  /** It takes these only if the others have no room for it. */
  avoidedNodes?: readonly string[];
  /** Excluded nodes on which such jobs have failed. No running job is moved there to make room for this one. */
  suspectNodes?: readonly string[];
  staysInCpuGroup?: boolean;
  sparesGpus?: boolean;
}

export interface Room extends NodeOffer {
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
  for (const part of parts) {
    const room = rooms.find((each) => each.node === part.node);
    if (room) occupyRoom(room, part, sign);
  }
}

/** As `occupy`, for a caller that has looked the room up. */
export function occupyRoom(room: Room, part: NodeAmounts, sign: 1 | -1): void {
  room.cpus -= sign * part.cpus;
  room.memoryMiB -= sign * part.memoryMiB;
  room.gpus -= sign * part.gpus;
  if (room.scratchMiB !== undefined) room.scratchMiB -= sign * (part.scratchMiB ?? 0);
  room.parts += sign;
  if (part.gpuTypes && room.gpuTypes)
    room.gpuTypes = mapCounts(room.gpuTypes, (count, type) => count - sign * countOf(part.gpuTypes, type));
}

const countOf = (counts: GpuCounts | undefined, type: string): number =>
  counts && Object.hasOwn(counts, type) ? counts[type] : 0;

const mapCounts = (counts: GpuCounts, change: (count: number, type: string) => number): GpuCounts =>
  Object.fromEntries(Object.entries(counts).map(([type, count]) => [type, change(count, type)]));

/** What is free in both states of one node. */
export function leastOf(now: Room, later: Room): Room {
  const gpuTypes =
    now.gpuTypes && mapCounts(now.gpuTypes, (count, type) => Math.min(count, countOf(later.gpuTypes, type)));
  const typedGpus = gpuTypes ? Object.values(gpuTypes).reduce((sum, count) => sum + count, 0) : now.gpus;
  return {
    ...now,
    cpus: Math.min(now.cpus, later.cpus),
    memoryMiB: Math.min(now.memoryMiB, later.memoryMiB),
    gpus: Math.min(now.gpus, later.gpus, typedGpus),
    gpuTypes,
    scratchMiB: Math.min(scratchIn(now), scratchIn(later)),
    parts: Math.max(now.parts, later.parts),
  };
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
  const usable = (request.sparesGpus ? allowed.map(besideGpus) : allowed).filter(
    (room) => ranksIn(room, request) > 0,
  );
  const { avoidedNodes } = request;
  const preferred = avoidedNodes && usable.filter(({ node }) => !avoidedNodes.includes(node));
  return (preferred && placeInGroup(request, preferred)) ?? placeInGroup(request, usable);
}

function besideGpus(room: Room): Room {
  const { keptPerGpu, gpus } = room;
  if (keptPerGpu === undefined || gpus <= 0) return room;
  return {
    ...room,
    cpus: room.cpus - gpus * keptPerGpu.cpus,
    memoryMiB: room.memoryMiB - gpus * keptPerGpu.memoryMiB,
  };
}

/** Of the CPU groups with room, the job takes the one in which its nodes are least scarce, and then fewest. */
function placeInGroup(request: PlaceRequest, rooms: readonly Room[]): JobPart[] | null {
  if (!request.staysInCpuGroup) return placeAmong(request, rooms);
  const choices = [...Map.groupBy(rooms, ({ cpuGroup }) => cpuGroup).values()].flatMap((group) => {
    const parts = placeAmong(request, group);
    if (parts === null) return [];
    const taken = group.filter(({ node }) => parts.some((part) => part.node === node));
    return { parts, scarcity: Math.max(...taken.map(scarcityOf)) };
  });
  return choices.sort((a, b) => a.scarcity - b.scarcity || a.parts.length - b.parts.length)[0]?.parts ?? null;
}

function placeAmong(request: PlaceRequest, rooms: readonly Room[]): JobPart[] | null {
  if (rooms.reduce((sum, { cpus }) => sum + cpus, 0) < request.ranks * request.cpusPerRank) return null;
  return place(request, copyOf(rooms), true) ?? place(request, copyOf(rooms), false);
}

const scarcityOf = ({ scarcity = 0 }: Room): number => scarcity;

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
          scarcityOf(a) - scarcityOf(b) ||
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
      .sort(
        (a, b) =>
          isPreferred(b) - isPreferred(a) || scarcityOf(a) - scarcityOf(b) || a.memoryMiB - b.memoryMiB,
      );
    if (room === undefined) return null;
    parts[position] = { ...saved, node: room.node, cpus: isExclusive ? room.cpus : saved.cpus };
    occupy([room], [parts[position]]);
  }
  return parts;
}

/** A partition may exclude hundreds of nodes, and each room is checked against them. */
const excludedSets = new WeakMap<readonly string[], Set<string>>();

const isExcluded = ({ node }: Room, { excludedNodes }: JobRequest): boolean =>
  !!excludedNodes?.length &&
  excludedSets.getOrInsertComputed(excludedNodes, (nodes) => new Set(nodes)).has(node);

/** How many of the job's ranks fit in the room. */
export function ranksIn(room: Room, request: JobRequest): number {
  const { cpusPerRank, memoryMiB = MIN_MEMORY_MIB, memoryPerCpuMiB, gpus = 0, gpusPerRank } = request;
  const freeGpus = request.gpuType ? Math.min(room.gpus, countOf(room.gpuTypes, request.gpuType)) : room.gpus;
  if (room.cpus < cpusPerRank || room.memoryMiB < memoryMiB || Math.max(0, freeGpus) < gpus) return 0;
  if (request.scratchMiB && scratchIn(room) < request.scratchMiB) return 0;
  if ((request.isExclusive && room.parts > 0) || isExcluded(room, request)) return 0;
  const cpus = Math.min(room.cpus, memoryPerCpuMiB ? room.memoryMiB / memoryPerCpuMiB : room.cpus);
  return Math.floor(Math.min(cpus / cpusPerRank, gpusPerRank ? freeGpus / gpusPerRank : cpus));
}

function partOf(request: PlaceRequest, room: Room, ranks: number): JobPart {
  const { memoryMiB, memoryPerCpuMiB, gpus = 0, gpusPerRank } = request;
  const cpus = request.isExclusive ? room.cpus : ranks * request.cpusPerRank;
  const takenGpus = request.takesAllGpus ? room.gpus : gpusPerRank ? gpusPerRank * ranks : gpus;
  return {
    node: room.node,
    ranks,
    cpus,
    memoryMiB:
      memoryMiB ?? Math.min(room.memoryMiB, memoryPerCpuMiB ? memoryPerCpuMiB * cpus : room.memoryMiB),
    gpus: takenGpus,
    ...(takenGpus > 0 &&
      room.gpuTypes && { gpuTypes: chooseGpus(room.gpuTypes, takenGpus, request.gpuType) }),
    scratchMiB: request.scratchMiB,
  };
}

/** The wanted type first, and then the most plentiful, which leaves rare GPUs to the jobs that name them. */
function chooseGpus(free: GpuCounts, count: number, wanted: string | undefined): GpuCounts {
  const order = Object.entries(free).sort(
    ([a, x], [b, y]) => Number(b === wanted) - Number(a === wanted) || y - x,
  );
  let left = count;
  return Object.fromEntries(
    order.flatMap(([type, available]) => {
      const taken = Math.min(left, Math.max(0, available));
      left -= taken;
      return taken > 0 ? [[type, taken]] : [];
    }),
  );
}
