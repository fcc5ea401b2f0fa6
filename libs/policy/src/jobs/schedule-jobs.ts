/**
 * Decides which jobs start now.
 *
 * 1. The person with the least usage starts their next job, until one does not fit: the first in line.
 *    Jobs that a drain has saved go before all others, here and in step 3, and no other job gets the room that they have left.
 * 2. If moving running jobs makes room for that one, nothing else starts.
 * 3. Otherwise it gets a reservation, and others start if they cannot delay it (EASY backfill; Lifka 1995), the shortest
 *    first (Tsafrir et al. 2007).
 */
import { firstOfEach, type QueueState, type RunningJob, shareOf, type WaitingJob } from './job-state.js';
import { type JobMove, movesToFit } from './make-room.js';
import {
  copyOf,
  type JobPart,
  occupy,
  type PlaceRequest,
  placeJob,
  type Room,
  scratchIn,
} from './place-job.js';

export interface Schedule {
  /** An array's id is listed once for each of its jobs. */
  starts: { id: number; parts: JobPart[] }[];
  moves: JobMove[];
  /** With moves: the nodes on which the first in line starts after them. */
  movesFor?: string[];
  /** The first in line, and its longest wait. */
  first: { id: number; waitMs: number } | null;
  /** They would not fit even if no job ran, so they hold up nobody. */
  tooLarge: number[];
}

/** A running job counts as this much usage until it has ended. */
const RUNNING_CHARGE_MS = 3_600_000;
/** Bounds the work of a pass. */
const MAX_BACKFILL_CANDIDATES = 1_000;

export function scheduleJobs(state: QueueState): Schedule {
  const pass = new Pass(state);
  const first = pass.startInOrder();
  if (first !== undefined) pass.planFor(first);
  return pass.schedule;
}

/** Infinite times compare as equal. */
const ascending = (a: number, b: number): number => (a === b ? 0 : a - b);

/** Each person has a line, and the jobs that a drain has saved share one. */
const lineOf = ({ user, isDisplaced }: WaitingJob): string | null => (isDisplaced ? null : user);
const displacedFirst = (a: WaitingJob, b: WaitingJob): number =>
  Number(!a.isDisplaced) - Number(!b.isDisplaced);

class Pass {
  readonly schedule: Schedule = { starts: [], moves: [], first: null, tooLarge: [] };
  readonly #empty: readonly Room[];
  readonly #free: Room[];
  readonly #running: RunningJob[] = [];
  /** Free for the jobs that a drain has saved, and taken from the first other job on. */
  #kept: RunningJob[];
  readonly #usage: Map<string, number>;
  readonly #started = new Map<WaitingJob, number>();
  /** By person, the parts with a scratch disk that this pass has started. */
  readonly #scratchParts = new Map<string, JobPart[]>();

  constructor(private readonly state: QueueState) {
    this.#empty = state.nodes.map((node) => ({ ...node, parts: 0 }));
    this.#free = copyOf(this.#empty);
    this.#usage = new Map(state.usage);
    this.#kept = state.running.filter(({ keptFor }) => keptFor !== undefined);
    for (const job of state.running) if (job.keptFor === undefined) this.#add(job);
  }

  /** @returns the first in line */
  startInOrder(): WaitingJob | undefined {
    const lines = Map.groupBy(this.state.waiting.toReversed(), lineOf);
    while (lines.size > 0) {
      const job = lines
        .values()
        .map((line) => line.at(-1)!)
        .reduce((a, b) => (this.#byPriority(a, b) <= 0 ? a : b));
      this.#keepRoomFrom(job);
      const parts = placeJob(this.#requestOf(job), this.#free);
      if (parts) this.#start(job, parts);
      else if (placeJob(this.#reservableOf(job), this.#empty)) return job;
      else this.schedule.tooLarge.push(job.id);
      if (parts && this.#hasMore(job)) continue;
      const line = lines.get(lineOf(job))!;
      line.pop();
      if (line.length === 0) lines.delete(lineOf(job));
    }
    return undefined;
  }

  planFor(first: WaitingJob): void {
    const request = this.#reservableOf(first);
    const { waitMs, spare } = this.#reserve(request);
    this.schedule.first = { id: first.id, waitMs };
    this.schedule.moves = movesToFit(request, this.#free, this.#running, waitMs);
    if (this.schedule.moves.length > 0) this.schedule.movesFor = this.#nodesAfterMoves(request);
    if (this.schedule.moves.length > 0 || this.#free.every(({ cpus }) => cpus < 1)) return;
    const candidates = this.state.waiting.toSorted(
      (a, b) => displacedFirst(a, b) || ascending(a.limitMs, b.limitMs) || this.#byPriority(a, b),
    );
    for (const job of firstOfEach(candidates, MAX_BACKFILL_CANDIDATES)) {
      this.#keepRoomFrom(job);
      const endsInTime = Number.isFinite(job.limitMs) && job.limitMs <= waitMs;
      while (this.#hasMore(job)) {
        const parts = placeJob(this.#requestOf(job), endsInTime ? this.#free : leastOf(this.#free, spare));
        if (parts === null) break;
        this.#start(job, parts);
        if (!endsInTime) occupy(spare, parts);
      }
    }
  }

  /** The saved jobs have had their turn when any other job gets one. */
  #keepRoomFrom(job: WaitingJob): void {
    if (!job.isDisplaced) for (const room of this.#kept.splice(0)) this.#add(room);
  }

  #nodesAfterMoves(request: PlaceRequest): string[] {
    const rooms = copyOf(this.#free);
    for (const { id, part, to } of this.schedule.moves) {
      const held = this.#running.find((job) => job.id === id)!.parts[part];
      occupy(rooms, [held], -1);
      occupy(rooms, [{ ...held, node: to }]);
    }
    return (placeJob(request, rooms) ?? rooms).map(({ node }) => node);
  }

  /** When the job fits at the latest, and what is left beside it then. */
  #reserve(request: PlaceRequest): { waitMs: number; spare: Room[] } {
    const spare = copyOf(this.#free);
    for (const { parts, leftMs } of this.#running.toSorted((a, b) => ascending(a.leftMs, b.leftMs))) {
      occupy(spare, parts, -1);
      const reserved = placeJob(request, spare);
      if (reserved === null) continue;
      occupy(spare, reserved);
      return { waitMs: leftMs, spare };
    }
    throw new Error('a job that fits on empty nodes did not fit after all others');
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
    return (
      displacedFirst(a, b) || (this.#usage.get(a.user) ?? 0) - (this.#usage.get(b.user) ?? 0) || a.id - b.id
    );
  }

  #hasMore(job: WaitingJob): boolean {
    return (this.#started.get(job) ?? 0) < job.count;
  }

  #start(job: WaitingJob, parts: JobPart[]): void {
    this.#started.set(job, (this.#started.get(job) ?? 0) + 1);
    if (job.request.scratchMiB)
      this.#scratchParts.set(job.user, [...(this.#scratchParts.get(job.user) ?? []), ...parts]);
    if (job.isDisplaced) this.#kept = this.#kept.filter(({ keptFor }) => keptFor !== job.id);
    this.schedule.starts.push({ id: job.id, parts });
    this.#add({ id: job.id, user: job.user, parts, leftMs: job.limitMs });
  }

  #add(job: RunningJob): void {
    this.#running.push(job);
    occupy(this.#free, job.parts);
    const charge = shareOf(job.parts, this.state.nodes) * RUNNING_CHARGE_MS;
    this.#usage.set(job.user, (this.#usage.get(job.user) ?? 0) + charge);
  }
}

const leastOf = (now: readonly Room[], later: readonly Room[]): Room[] =>
  now.map(({ node, cpus, memoryMiB, gpus, parts }, position) => ({
    node,
    cpus: Math.min(cpus, later[position].cpus),
    memoryMiB: Math.min(memoryMiB, later[position].memoryMiB),
    gpus: Math.min(gpus, later[position].gpus),
    scratchMiB: Math.min(scratchIn(now[position]), scratchIn(later[position])),
    parts: Math.max(parts, later[position].parts),
  }));
