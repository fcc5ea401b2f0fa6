/**
 * Decides which jobs start now.
 *
 * 1. Jobs start in order: by priority, and then by fair share (fair-share.ts). Jobs that a drain has saved
 *    go before all others, and no other job gets the room that they have left. Those whose own room is free go first.
 * 2. The first job of a set of nodes that does not fit gets a reservation, and the other jobs of that set wait for step 4.
 *    Jobs of other sets go on starting in order, if they delay no reservation.
 * 3. If moving running jobs makes room for a job with a reservation, nothing else starts.
 * 4. Otherwise the rest start if they delay no reservation (EASY backfill; Lifka 1995), the shortest first (Tsafrir et al. 2007).
 *
 * With a tree of shares, a few jobs of each set get reservations, and backfill goes by fair share. Otherwise a department of short,
 * small jobs would take all room as it comes free, whatever its share.
 */
import { type FairShare, fairShareOf } from './fair-share.js';
import {
  firstOfEach,
  type QueueState,
  type RunningJob,
  shareOf,
  totalOf,
  type WaitingJob,
} from './job-state.js';
import { type JobMove, movesToFit } from './make-room.js';
import {
  copyOf,
  type JobPart,
  leastOf,
  type NodeAmounts,
  occupy,
  occupyRoom,
  type PlaceRequest,
  placeJob,
  type Room,
} from './place-job.js';
import { QuotaLedger } from './quotas.js';

export interface Schedule {
  /** An array is listed once for each of its jobs. */
  starts: (Pick<WaitingJob, 'id' | 'partition' | 'quotas'> & { parts: JobPart[] })[];
  moves: JobMove[];
  /** With moves: the nodes on which a job with a reservation starts after them. */
  movesFor?: string[];
  /** The first blocked job of each set of nodes, and its longest wait. Only the first one's wait is guaranteed. */
  reservations: { id: number; waitMs: number }[];
  /** They would not fit even if no job ran, so they hold up nobody. */
  tooLarge: number[];
}

/** A running job counts as this much usage until it has ended. */
const RUNNING_CHARGE_MS = 3_600_000;
/** Bounds the work of a pass. */
const MAX_BACKFILL_CANDIDATES = 1_000;
const MAX_RESERVATIONS = 32;
/** With a tree of shares, a set of nodes gets this many reservations, and one more for so many of its nodes (benchmark `shares`). */
const MIN_DEPTH = 3;
const NODES_PER_RESERVATION = 24;
/** So many running jobs are sampled for the bounds between batches of ends. */
const END_SAMPLES = 128;

interface Reservation {
  readonly job: WaitingJob;
  /** Of its set of nodes. */
  readonly isFirst: boolean;
  readonly waitMs: number;
  readonly parts: readonly JobPart[];
  /** What is left beside the job when it starts. */
  readonly spare: Room[];
}

/** What advance reservations forbid (reservations/bookings.ts). */
export interface StartLimits {
  /** What the job may take of a free room. */
  limit(room: Room, job: WaitingJob): Room;
  take(parts: readonly JobPart[], job: WaitingJob): void;
}

export function scheduleJobs(state: QueueState, limits?: StartLimits): Schedule {
  const pass = new Pass(state, limits);
  pass.startSavedOnOwnNodes();
  pass.startInOrder();
  if (state.mayMove === false || !pass.makeRoom()) pass.backfill();
  return pass.finish();
}

/** Infinite times compare as equal. */
const ascending = (a: number, b: number): number => (a === b ? 0 : a - b);

type Holder = Pick<RunningJob, 'parts' | 'leftMs'>;

/** Sorts in batches, each only when it is read, since most reservations need the first few of thousands of jobs. */
function* inOrderOfEnd(jobs: readonly Holder[]): Generator<Holder> {
  const samples = Array.from(
    { length: END_SAMPLES },
    (_, at) => jobs[Math.floor((at * jobs.length) / END_SAMPLES)].leftMs,
  ).sort(ascending);
  let fromMs = Number.NEGATIVE_INFINITY;
  for (const toMs of [samples[0], samples[1], samples[4], samples[16], Number.POSITIVE_INFINITY]) {
    const afterMs = fromMs;
    yield* jobs
      .filter(({ leftMs }) => leftMs > afterMs && leftMs <= toMs)
      .sort((a, b) => ascending(a.leftMs, b.leftMs));
    fromMs = toMs;
  }
}

/** Each person has a line for each priority and project, and the jobs that a drain has saved share one. */
const lineOf = ({ user, priority, project, firstIn, isDisplaced }: WaitingJob): string | null =>
  isDisplaced ? null : priority || project ? `${user}\0${priority ?? 0} ${project} ${firstIn}` : user;
const byRank = (a: WaitingJob, b: WaitingJob): number =>
  Number(!a.isDisplaced) - Number(!b.isDisplaced) || (b.priority ?? 0) - (a.priority ?? 0);

const nodeSets = new WeakMap<PlaceRequest, string>();

/** A text that the requests for one set of nodes share. */
export function nodeSetOf(request: PlaceRequest): string {
  const { excludedNodes, nodes, gpus, gpusPerRank, gpuType } = request;
  if (!(excludedNodes?.length || nodes?.length || gpus || gpusPerRank)) return '';
  return nodeSets.getOrInsertComputed(request, () =>
    JSON.stringify([[...new Set(excludedNodes)].sort(), nodes ?? [], !!(gpus || gpusPerRank), gpuType]),
  );
}

class Pass {
  readonly #schedule: Omit<Schedule, 'reservations'> = { starts: [], moves: [], tooLarge: [] };
  readonly #empty: readonly Room[];
  readonly #free: Room[];
  /** By node, its position in each list of rooms. */
  readonly #positions: Map<string, number>;
  /** All nodes as one. */
  readonly #total: [NodeAmounts];
  readonly #running: RunningJob[];
  readonly #reservations: Reservation[] = [];
  #byEnd: { count: number; read: Holder[]; unread: Generator<Holder> } | undefined;
  /** Free for the jobs that a drain has saved, and taken from the first other job on. */
  #kept: RunningJob[];
  readonly #fairShare: FairShare;
  readonly #started = new Map<WaitingJob, number>();
  readonly #quotas = new QuotaLedger();
  /** By person, the parts with a scratch disk that this pass has started. */
  readonly #scratchParts = new Map<string, JobPart[]>();

  constructor(
    private readonly state: QueueState,
    private readonly limits?: StartLimits,
  ) {
    this.#empty = state.nodes.map((node) => ({ ...node, parts: 0 }));
    this.#free = copyOf(this.#empty);
    this.#positions = new Map(state.nodes.map(({ node }, position) => [node, position]));
    this.#total = [totalOf(state.nodes)];
    this.#fairShare = fairShareOf(state);
    this.#kept = state.running.filter(({ keptFor }) => keptFor !== undefined);
    this.#running =
      this.#kept.length > 0
        ? state.running.filter(({ keptFor }) => keptFor === undefined)
        : state.running.slice();
    for (const job of this.#running) this.#count(job);
  }

  /** An older saved job that has lost a part of its room could otherwise take theirs, and they may fit nowhere else. */
  startSavedOnOwnNodes(): void {
    for (const job of this.state.waiting) {
      const nodes = job.isDisplaced && job.request.savedParts?.map(({ node }) => node);
      if (nodes && placeJob({ ...this.#requestOf(job), nodes }, this.#free)) this.#tryToStart(job);
    }
  }

  startInOrder(): void {
    const lines = Map.groupBy(this.state.waiting, lineOf);
    for (const line of lines.values()) line.reverse();
    const blockedSets = new Set<string>();
    while (lines.size > 0 && blockedSets.size < MAX_RESERVATIONS && !this.#isFull) {
      const job = lines
        .values()
        .map((line) => line.at(-1)!)
        .reduce((a, b) => (this.#byPriority(a, b) <= 0 ? a : b));
      const hasStarted = this.#tryToStart(job);
      if (hasStarted && this.#hasMore(job)) continue;
      const isReserved =
        this.#hasMore(job) && !blockedSets.has(nodeSetOf(job.request)) && this.#reserveFor(job);
      const isLast = isReserved && !this.#mayReserveAfter(job);
      if (isReserved && !isLast && this.#hasUnreserved(job)) continue;
      lines.get(lineOf(job))!.pop();
      if (isLast) blockedSets.add(nodeSetOf(job.request));
      const changed = isLast ? [...lines.keys()] : [lineOf(job)];
      // Saved jobs stay in line, since they must all have their turn before another job gets one.
      const isBehind = (next: WaitingJob | undefined): boolean =>
        next !== undefined && !next.isDisplaced && blockedSets.has(nodeSetOf(next.request));
      for (const key of changed) {
        const line = lines.get(key)!;
        while (isBehind(line.at(-1))) line.pop();
        if (line.length === 0) lines.delete(key);
      }
    }
  }

  /** A job's moves leave the nodes of earlier reservations alone. @returns whether jobs are to be moved */
  makeRoom(): boolean {
    let rooms = this.#free;
    for (const { job, waitMs, parts } of this.#firstReservations()) {
      const request = this.#reservableOf(job);
      const kept = job.isDisplaced && this.#running.find(({ keptFor }) => keptFor === job.id);
      const usable = kept ? copyOf(rooms) : rooms;
      if (kept) occupy(usable, kept.parts, -1);
      const moves = placeJob(request, usable) ? [] : movesToFit(request, usable, this.#running, waitMs);
      if (moves.length > 0) {
        Object.assign(this.#schedule, { moves, movesFor: this.#nodesAfter(moves, request) });
        return true;
      }
      rooms = rooms.filter(({ node }) => !parts.some((part) => part.node === node));
    }
    return false;
  }

  backfill(): void {
    if (this.#reservations.length === 0 || this.#free.every(({ cpus }) => cpus < 1)) return;
    const candidates = this.state.waiting.toSorted(
      (a, b) =>
        byRank(a, b) || (this.state.tree ? 0 : ascending(a.limitMs, b.limitMs)) || this.#byPriority(a, b),
    );
    for (const job of firstOfEach(candidates, MAX_BACKFILL_CANDIDATES)) while (this.#tryToStart(job));
  }

  finish(): Schedule {
    const reservations = this.#firstReservations().map(({ job, waitMs }) => ({ id: job.id, waitMs }));
    return { ...this.#schedule, reservations };
  }

  #firstReservations(): Reservation[] {
    return this.#reservations.filter(({ job, isFirst }) => isFirst && this.#hasMore(job));
  }

  /** How many reservations the job's set of nodes has. */
  #depthAt({ request }: WaitingJob): number {
    return this.#reservations.filter(({ job }) => nodeSetOf(job.request) === nodeSetOf(request)).length;
  }

  #mayReserveAfter(job: WaitingJob): boolean {
    if (!this.state.tree || this.#reservations.length >= MAX_RESERVATIONS) return false;
    // Further reservations only keep free room from other jobs.
    if (this.#free.every(({ cpus }) => cpus < 1)) return false;
    const nodes = Math.max(0, this.#empty.length - new Set(job.request.excludedNodes).size);
    return this.#depthAt(job) < MIN_DEPTH + Math.ceil(nodes / NODES_PER_RESERVATION);
  }

  #hasUnreserved(job: WaitingJob): boolean {
    const reserved = this.#reservations.filter((each) => each.job === job).length;
    return (this.#started.get(job) ?? 0) + reserved < job.count;
  }

  get #isFull(): boolean {
    return this.#schedule.starts.length === this.state.maxStarts;
  }

  /** Starts one job of an array, or a single job, if it delays no reservation. */
  #tryToStart(job: WaitingJob): boolean {
    if (this.#isFull || !this.#hasMore(job)) return false;
    this.#keepRoomFrom(job);
    const overlapped = this.#reservations.filter(
      ({ waitMs }) => !(Number.isFinite(job.limitMs) && job.limitMs <= waitMs),
    );
    const rooms = this.#free.flatMap((room, position) =>
      room.cpus < 1 ? [] : overlapped.reduce((least, { spare }) => leastOf(least, spare[position]), room),
    );
    const { limits } = this;
    const parts = placeJob(
      this.#requestOf(job),
      limits ? rooms.map((room) => limits.limit(room, job)) : rooms,
    );
    if (parts === null) return false;
    limits?.take(parts, job);
    this.#start(job, parts);
    for (const { spare } of overlapped) this.#occupy(spare, parts, 1);
    return true;
  }

  /** The saved jobs have had their turn when any other job gets one. */
  #keepRoomFrom(job: WaitingJob): void {
    if (!job.isDisplaced) for (const room of this.#kept.splice(0)) this.#add(room);
  }

  #nodesAfter(moves: readonly JobMove[], request: PlaceRequest): string[] {
    const rooms = copyOf(this.#free);
    for (const { id, part, to } of moves) {
      const held = this.#running.find((job) => job.id === id)!.parts[part];
      this.#occupy(rooms, [held], -1);
      this.#occupy(rooms, [{ ...held, node: to }], 1);
    }
    return (placeJob(request, rooms) ?? rooms).map(({ node }) => node);
  }

  /**
   * Finds by exponential search how many jobs must end before this one fits. An earlier reservation counts as a job that holds its
   * room from now until it ends.
   * @returns false if the job is too large
   */
  #reserveFor(job: WaitingJob): boolean {
    const request = this.#reservableOf(job);
    let parts = placeJob(request, this.#empty);
    if (parts === null) {
      this.#schedule.tooLarge.push(job.id);
      return false;
    }
    const earlier = this.#reservations.map((each) => ({
      parts: each.parts,
      leftMs: each.waitMs + each.job.limitMs,
    }));
    const spare = copyOf(this.#free);
    for (const each of earlier) this.#occupy(spare, each.parts, 1);
    const unread = this.#holdersByEnd(earlier);
    const ending: Holder[] = [];
    let ended = 0;
    const endFirst = (count: number): void => {
      while (ending.length < count) ending.push(unread.next().value);
      while (ended < count) this.#occupy(spare, ending[ended++].parts, -1);
      while (ended > count) this.#occupy(spare, ending[--ended].parts, 1);
    };
    let [tooFew, enough] = [0, this.#running.length + earlier.length];
    while (enough - tooFew > 1) {
      endFirst(Math.min(2 * tooFew + 1, (tooFew + enough) >> 1));
      const placed = placeJob(request, spare);
      if (placed) [enough, parts] = [ended, placed];
      else tooFew = ended;
    }
    endFirst(enough);
    const waitMs = ending[enough - 1]?.leftMs ?? 0;
    this.#occupy(spare, parts, 1);
    this.#reservations.push({ job, isFirst: this.#depthAt(job) === 0, waitMs, parts, spare });
    return true;
  }

  /** The running jobs and `others`. All reservations of a pass share the sorting of the jobs that ran before the first. */
  *#holdersByEnd(others: readonly Holder[]): Generator<Holder> {
    this.#byEnd ??= { count: this.#running.length, read: [], unread: inOrderOfEnd(this.#running.slice()) };
    const { count, read, unread } = this.#byEnd;
    const later = [...this.#running.slice(count), ...others].sort((a, b) => ascending(a.leftMs, b.leftMs));
    for (let at = 0; at < count; at++) {
      read[at] ??= unread.next().value;
      while (later.length > 0 && later[0].leftMs < read[at].leftMs) yield later.shift()!;
      yield read[at];
    }
    yield* later;
  }

  /** As `occupy`, without its search for each room. */
  #occupy(rooms: readonly Room[], parts: readonly NodeAmounts[], sign: 1 | -1): void {
    for (const part of parts) {
      const position = this.#positions.get(part.node);
      if (position !== undefined) occupyRoom(rooms[position], part, sign);
    }
  }

  #requestOf({ request, user }: WaitingJob): PlaceRequest {
    const started = request.scratchLeftMiB && this.#scratchParts.get(user);
    if (!started) return request;
    const scratchLeftMiB = { ...request.scratchLeftMiB };
    for (const { node, scratchMiB = 0 } of started)
      if (node in scratchLeftMiB) scratchLeftMiB[node] -= scratchMiB;
    return { ...request, scratchLeftMiB };
  }

  #reservableOf(job: WaitingJob): PlaceRequest {
    const request = this.#requestOf(job);
    return { ...request, excludedNodes: [...(request.excludedNodes ?? []), ...(job.doubtfulNodes ?? [])] };
  }

  #byPriority(a: WaitingJob, b: WaitingJob): number {
    return byRank(a, b) || this.#fairShare.compare(a, b) || a.id - b.id;
  }

  #hasMore(job: WaitingJob): boolean {
    return (this.#started.get(job) ?? 0) < job.count && this.#quotas.allows(job.quotas);
  }

  #start(job: WaitingJob, parts: JobPart[]): void {
    this.#started.set(job, (this.#started.get(job) ?? 0) + 1);
    if (job.request.scratchMiB)
      this.#scratchParts.set(job.user, [...(this.#scratchParts.get(job.user) ?? []), ...parts]);
    if (job.isDisplaced) this.#kept = this.#kept.filter(({ keptFor }) => keptFor !== job.id);
    this.#quotas.take(job.quotas);
    this.#schedule.starts.push({ id: job.id, partition: job.partition, quotas: job.quotas, parts });
    this.#add({ id: job.id, user: job.user, project: job.project, parts, leftMs: job.limitMs });
  }

  #add(job: RunningJob): void {
    this.#running.push(job);
    this.#count(job);
  }

  /** Takes a job's room, and charges its person. */
  #count(job: RunningJob): void {
    this.#occupy(this.#free, job.parts, 1);
    this.#fairShare.charge(job, shareOf(job.parts, this.#total) * RUNNING_CHARGE_MS);
  }
}
