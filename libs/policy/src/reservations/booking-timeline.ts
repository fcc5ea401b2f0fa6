/** What advance reservations do to a queue whose future is simulated (jobs/expected-waits.ts). */
import type { QueueState, RunningJob, WaitingJob } from '../jobs/job-state.js';
import type { NodeOffer } from '../jobs/place-job.js';
import type { Schedule } from '../jobs/schedule-jobs.js';
import { type Booking, Bookings, type JobTerms, MIN_RUN_MS, SAVE_MARGIN_MS } from './bookings.js';
import { scheduleAround } from './schedule-around.js';

/** A job that no longer ends before a booking holds up the others for this much longer. */
const RESOLUTION_MS = 60_000;
/** A booking closes at least this long before its start. */
const CLOSING_MS = SAVE_MARGIN_MS + MIN_RUN_MS;
/** Above the id of any real job. */
const FIRST_RUN_ID = 2 ** 40;

export interface Outlook {
  /** What each has for jobs and bookings together. */
  readonly nodes: readonly NodeOffer[];
  /** As a pass would see them this long from now. */
  bookingsAfter(elapsedMs: number): readonly Booking[];
  /** Of a waiting job, those that it will have when it runs. */
  termsOf(id: number): JobTerms;
  /** Whether a job in the way of a booking is expected to leave. */
  canLeave(id: number): boolean;
}

interface TimelinePass extends Pick<Schedule, 'starts'> {
  /** The running jobs that leave for a booking now, as they wait afterwards. */
  readonly saved: WaitingJob[];
  /** Until the bookings may let a job start, or make one leave. */
  readonly nextChangeMs: number;
}

export class BookingTimeline {
  /** By the id of an element that has started in the simulation, that of its array. */
  readonly #arrays = new Map<number, number>();
  readonly #sharedIds = new Set<number>();

  constructor(private readonly outlook: Outlook) {}

  /** The id under which a job runs. The elements of an array leave one by one, so each needs its own. */
  runIdOf({ id, count }: WaitingJob): number {
    if (count > 1) this.#sharedIds.add(id);
    if (!this.#sharedIds.has(id)) return id;
    const runId = FIRST_RUN_ID + this.#arrays.size;
    this.#arrays.set(runId, id);
    return runId;
  }

  /** All jobs in the way of a booking leave together, when the last of their saves is to end. */
  schedule(state: QueueState, elapsedMs: number): TimelinePass {
    const { outlook } = this;
    const all = outlook.bookingsAfter(elapsedMs);
    const active = new Set(all.flatMap(({ name, startsInMs }) => (startsInMs <= 0 ? name : [])));
    const realId = (id: number): number => this.#arrays.get(id) ?? id;
    const isEarly = ({ id }: WaitingJob): boolean => {
      const { reservation } = outlook.termsOf(realId(id));
      return reservation !== undefined && !active.has(reservation);
    };
    // A job that has started continues outside its reservation, and any other waits for it.
    const waiting = state.waiting.filter((job) => job.request.savedParts || !isEarly(job));
    const outside = new Set(waiting.filter(isEarly).map(({ id }) => id));
    const termsOf = (id: number): JobTerms => {
      const terms = outlook.termsOf(realId(id));
      return outside.has(id) ? { ...terms, reservation: undefined } : terms;
    };
    const running = state.running.filter(({ id }) => id > 0);
    const bookings = new Bookings(all, outlook.nodes, running, termsOf);
    const { starts, reservations } = scheduleAround({ ...state, waiting }, bookings);
    const due = bookings.leavers.filter(({ booking }) => booking.startsInMs <= SAVE_MARGIN_MS);
    const leaving = new Set(due.flatMap(({ id }) => (outlook.canLeave(realId(id)) ? id : [])));
    // Room is kept for a job only while it would end in time, and that room decides which others may start.
    const mayBeKeptOff = ({ id, limitMs }: WaitingJob): boolean =>
      !termsOf(id).canYield || limitMs <= CLOSING_MS;
    const limitsMs = new Set(
      reservations.length > 0 ? waiting.filter(mayBeKeptOff).map(({ limitMs }) => limitMs) : [],
    );
    const changesMs = all.flatMap(({ startsInMs, endsInMs }) => [
      ...[CLOSING_MS, SAVE_MARGIN_MS, 0].map((leadMs) => startsInMs - leadMs),
      endsInMs,
      ...[...limitsMs].map((limitMs) => startsInMs - limitMs + RESOLUTION_MS),
    ]);
    return {
      starts,
      saved: running.filter(({ id }) => leaving.has(id)).map(asSaved),
      nextChangeMs: changesMs.reduce(
        (least, inMs) => (inMs > 0 ? Math.min(least, inMs) : least),
        Number.POSITIVE_INFINITY,
      ),
    };
  }
}

function asSaved({ id, user, project, parts, excludedNodes, leftMs }: RunningJob): WaitingJob {
  const request = {
    ranks: parts.length,
    minParts: parts.length,
    maxParts: parts.length,
    cpusPerRank: Math.max(1, Math.min(...parts.map(({ cpus }) => cpus))),
    memoryMiB: Math.min(...parts.map(({ memoryMiB }) => memoryMiB)),
    excludedNodes: excludedNodes?.slice(),
    savedParts: parts.map((part) => ({ ...part, ranks: 1 })),
  };
  return { id, user, project, count: 1, request, isDisplaced: true, limitMs: leftMs };
}
