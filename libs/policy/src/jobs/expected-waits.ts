import { BookingTimeline, type Outlook } from '../reservations/booking-timeline.js';
import { firstOfEach, type QueueState, type WaitingJob } from './job-state.js';
import { scheduleJobs } from './schedule-jobs.js';

const MAX_JOBS = 500;
const MAX_PASSES = 200;
/** Each occurrence of an advance reservation takes four passes. */
const MAX_PASSES_WITH_BOOKINGS = 400;

/** Saved jobs continue in the order of their submission, and the others keep theirs. */
const savedFirst = (a: WaitingJob, b: WaitingJob): number =>
  a.isDisplaced && b.isDisplaced ? a.id - b.id : Number(!a.isDisplaced) - Number(!b.isDisplaced);

/**
 * By id, how long the next jobs will wait if every job uses up its time limit, none is moved to make room and none is submitted.
 * It yields what is known before each simulated pass and after the last, so the caller can spread the work over time.
 * @param outlook the advance reservations, if the queue has any
 */
export function* expectedWaits(state: QueueState, outlook?: Outlook): Generator<ReadonlyMap<number, number>> {
  const waits = new Map<number, number>();
  yield waits;
  let waiting = firstOfEach(state.waiting, MAX_JOBS).map((job) => ({ ...job }));
  const unknown = new Set(waiting.map(({ id }) => id));
  let running = state.running.map((job) => ({ ...job }));
  const timeline = outlook && new BookingTimeline(outlook);
  const maxPasses = timeline ? MAX_PASSES_WITH_BOOKINGS : MAX_PASSES;
  for (let [passes, nowMs] = [0, 0]; passes < maxPasses && unknown.size > 0; passes++) {
    const now = { ...state, running, waiting, mayMove: false };
    const { starts, saved, nextChangeMs } = timeline?.schedule(now, nowMs) ?? {
      ...scheduleJobs(now),
      saved: [],
      nextChangeMs: Number.POSITIVE_INFINITY,
    };
    const byId = Map.groupBy(waiting, ({ id }) => id);
    for (const { id, parts } of starts) {
      const [job] = byId.get(id)!;
      if (unknown.delete(id)) waits.set(id, nowMs);
      const runId = timeline?.runIdOf(job) ?? id;
      for (const inPartition of byId.get(id)!) inPartition.count--;
      if (job.isDisplaced) running = running.filter(({ keptFor }) => keptFor !== id);
      const { user, project, request, limitMs } = job;
      running.push({
        id: runId,
        user,
        project,
        parts,
        excludedNodes: request.excludedNodes,
        leftMs: limitMs,
      });
    }
    yield waits;
    waiting = [...saved, ...waiting.filter(({ count }) => count > 0)];
    if (saved.length > 0) waiting.sort(savedFirst);
    const gone = new Set(saved.map(({ id }) => id));
    running = running.filter(({ id }) => !gone.has(id));
    // Starts change the order of fair share, so the next pass may start more.
    if (starts.length + saved.length > 0) continue;
    const stepMs = running.reduce((least, { leftMs }) => Math.min(least, leftMs), nextChangeMs);
    if (!Number.isFinite(stepMs)) break;
    nowMs += stepMs;
    for (const job of running) job.leftMs -= stepMs;
    running = running.filter(({ leftMs }) => leftMs > 0);
  }
}
