/** Applies a queue's advance reservations in each pass: who waits for one, who starts around them, and who leaves. */
import { msg, type UnsavableJob } from '@drvs/contracts';
import {
  type BookedSchedule,
  type Booking,
  Bookings,
  type JobTerms,
  type QueueState,
  SAVE_MARGIN_MS,
  scheduleAround,
  scheduleJobs,
  stateOutside,
  type WaitingJob,
} from '@drvs/policy';
import type { Evictions } from '../drain/evictions.js';
import type { JobSaves } from '../drain/job-save.js';
import type { JobDeps } from '../job-deps.js';
import { setDetail } from '../records/job-detail.js';
import {
  countOf,
  elapsedMsOf,
  holdForOwner,
  isRunning,
  type Job,
  leftMsOf,
  type Run,
  type Submission,
  sizeOf,
} from '../records/job-record.js';
import { allTasksOf, heldPartsOf } from '../running/job-tasks.js';
import type { CapacityDeps, JobSlice } from '../scheduling/capacity.js';
import type { ForecastInput } from '../scheduling/forecast.js';
import type { Obstacle } from '../scheduling/obstacle.js';
import { policyOf, rankOf } from '../scheduling/partitions.js';
import type { Prospects } from '../scheduling/prospects.js';
import { mayUse } from './reservation-access.js';
import {
  bookableOf,
  comingOccurrencesOf,
  isActive,
  reservationNamed,
  reservationsOf,
  roomsOf,
} from './reserved-rooms.js';

/** Until then a job may still be filling its memory, so a save is expected to write all that it has asked for. */
const GROWING_MS = 600_000;
/** Where only some jobs must leave a node, they are chosen in this order. */
const RELUCTANCE = { leaving: 0, savable: 1, doubtful: 2, requeued: 3, staying: 4 };

export type ReservationDeps = CapacityDeps &
  JobDeps<'people' | 'announce'> & { saves: Pick<JobSaves, 'obstacleOf'>; evictions: Evictions };

export class Reservations {
  /** As of the last pass. Undefined while no reservation is to come. */
  #bookings: Bookings | undefined;
  /** The runs that were reported for staying in a reservation's room. */
  readonly #reported = new WeakSet<Run>();

  constructor(private readonly deps: ReservationDeps) {}

  /** A lender's loans must be back before the room is needed. */
  get needsLentRoom(): boolean {
    const { recallSeconds = 0 } = policyOf(this.deps);
    const all = this.#bookings?.all ?? [];
    return all.some(({ startsInMs }) => startsInMs <= recallSeconds * 1_000 + SAVE_MARGIN_MS);
  }

  /** What keeps a waiting job out of its reservation. As in Slurm, it is held if that has ended or was removed. */
  obstacleOf(job: Job): Obstacle | undefined {
    const { deps } = this;
    const name = job.reservation;
    // A job that has started goes on outside its reservation.
    if (name === undefined || job.run) return undefined;
    const reservation = reservationNamed(deps, name);
    if (reservation === undefined || comingOccurrencesOf(reservation).length === 0) {
      this.#hold(job, name);
      return undefined;
    }
    if (!mayUse(deps, reservation, deps.jobs.table.submissionOf(job)))
      return {
        reason: 'Reservation',
        detail: msg`it may no longer use the reservation ${name}. \`scontrol update JobId=JOB ReservationName=\` lets it run outside`,
      };
    return isActive(reservation)
      ? undefined
      : { reason: 'Reservation', detail: msg`it waits for the reservation ${name} to start` };
  }

  /** Undefined unless the job waits for its reservation to start. */
  startOf({ reservation: name, run }: Job): number | undefined {
    const reservation = name === undefined || run ? undefined : reservationNamed(this.deps, name);
    return reservation && !isActive(reservation) ? comingOccurrencesOf(reservation)[0]?.startsAt : undefined;
  }

  /** The queue of the other jobs, for preemption. In it, the jobs of an active reservation belong to nobody. */
  outside(state: QueueState): QueueState {
    const bookings = this.#bookings;
    if (bookings === undefined) return state;
    const active = new Set(bookings.all.flatMap(({ name, startsInMs }) => (startsInMs === 0 ? name : [])));
    const outside = stateOutside(state, bookings);
    const isInside = (id: number): boolean => active.has(this.deps.jobs.table.find(id)?.reservation ?? '');
    return {
      ...outside,
      running: outside.running.map((job) => (isInside(job.id) ? { ...job, id: 0 } : job)),
    };
  }

  /**
   * The input of a forecast. What the slices have lent to a class counts as theirs and as booked, since they get it back at its end.
   * @param early the jobs that wait for their reservation, which `state` lacks
   */
  foresee(state: QueueState, early: readonly Job[], prospects: Prospects, now: number): ForecastInput {
    const { jobs, saves, evictions } = this.deps;
    const { slices } = prospects;
    const lent = new Map(slices.map(({ toClasses }) => [toClasses.node, toClasses]));
    const nodes = state.nodes.map((node) => ({
      ...node,
      cpus: node.cpus + (lent.get(node.node)?.cpus ?? 0),
      memoryMiB: node.memoryMiB + (lent.get(node.node)?.memoryMiB ?? 0),
    }));
    const hasGpuNodes = includeGpuNodes(this.#bookingsOn(slices, now), slices);
    const terms = new Map<number, JobTerms>();
    const waiting = [...state.waiting, ...early.flatMap((job) => this.#inItsReservation(job, prospects))];
    return {
      state: { ...state, nodes, waiting },
      outlook: {
        nodes: slices.map(bookableOf),
        bookingsAfter: (elapsedMs) =>
          this.#bookingsOn(slices, now + elapsedMs).map((booking) => ({ ...booking, lent: [] })),
        termsOf: (id) => terms.getOrInsertComputed(id, () => this.#termsOf(id, hasGpuNodes, true)),
        canLeave: (id) => {
          const job = jobs.table.find(id);
          if (job === undefined || !isRunning(job)) return true;
          const isTied = saves.obstacleOf(job) ?? evictions.failureOf(job);
          return !isTied || (terms.get(id)?.canYield ?? false);
        },
      },
    };
  }

  /** One pass. `clearRooms` follows it. */
  schedule(state: QueueState, slices: readonly JobSlice[]): BookedSchedule {
    const all = this.#bookingsOn(slices);
    const hasGpuNodes = includeGpuNodes(all, slices);
    const terms = new Map<number, JobTerms>();
    const termsOf = (id: number): JobTerms =>
      terms.getOrInsertComputed(id, () => this.#termsOf(id, hasGpuNodes));
    const bookings =
      all.length === 0
        ? undefined
        : new Bookings(
            all,
            slices.map(bookableOf),
            state.running.filter(({ id }) => id > 0),
            termsOf,
          );
    this.#bookings = bookings;
    this.deps.jobs.reservedRooms = bookings?.closing.flatMap((booking) => bookings.unusedOf(booking)) ?? [];
    return bookings ? scheduleAround(state, bookings) : { ...scheduleJobs(state), keptOff: new Map() };
  }

  /** After the starts of a pass, so that a move finds the room that is really free. */
  clearRooms(): void {
    const { deps } = this;
    for (const { id, booking } of this.#bookings?.leavers.filter(({ isDue }) => isDue) ?? []) {
      const job = deps.jobs.table.find(id)!;
      const nodes = heldPartsOf(deps, job).map(({ node }) => node);
      // A save in progress may end after the start, which costs less than the job's work.
      const hasFailed = deps.evictions.failureOf(job) !== undefined && !deps.evictions.isLeaving(job);
      const isRequeueable = hasFailed && this.#hasTakenRisk(job, booking.name);
      if (hasFailed && !isRequeueable && booking.startsInMs === 0) this.#reportStay(job, booking.name);
      deps.evictions.evict(job, {
        nodes: nodes.filter((node) => booking.parts.some((part) => part.node === node)),
        reason: { cause: 'reservation', text: msg`the start of the reservation ${booking.name}` },
        prefers: 'move',
        leftMs: isRequeueable ? booking.startsInMs : Number.POSITIVE_INFINITY,
      });
    }
  }

  /** Why a job that would fit without the booking waits. */
  keptOffBy(job: Job, { name, startsInMs }: Booking): Obstacle {
    const { canYield } = this.#bookings!.termsOf(job.id);
    const detail =
      job.reservation === name
        ? msg`the reservation ${name} has no room for it now`
        : startsInMs <= 0 || canYield
          ? msg`the nodes that it needs are kept for the reservation ${name}`
          : msg`it cannot be saved or requeued, and would run into the reservation ${name}. A shorter --time may let it start`;
    return { reason: 'ReqNodeNotAvail', detail };
  }

  /** The nodes to which a task of this job must not move now, because it would take the room of a reservation. */
  closedTo({ job: id = 0, pid }: { job?: number; pid: number }): string[] {
    const bookings = this.#bookings;
    const job = bookings && this.deps.jobs.table.find(id);
    const part = job?.run?.parts.find((each) => each.pid === pid);
    if (!bookings || !job || !part) return [];
    const nodes = new Set(bookings.closing.flatMap(({ parts }) => parts.map(({ node }) => node)));
    return [...nodes].filter((node) => bookings.barring(id, { ...part, node }, leftMsOf(job)));
  }

  listUnsavable(): UnsavableJob[] {
    const { deps } = this;
    return deps.jobs.table
      .active()
      .filter((job) => job.state === 'RUNNING')
      .filter(
        (job) => deps.saves.obstacleOf(job) || allTasksOf(deps, job).some(({ record }) => record.pinned),
      )
      .map((job) => ({
        job: deps.jobs.table.nameOf(job),
        parts: heldPartsOf(deps, job).map(({ node, cpus, memoryMiB }) => ({ node, cpus, memoryMiB })),
        leftMs: job.limitSeconds === undefined ? null : leftMsOf(job),
        reservation: job.reservation,
      }));
  }

  #reportStay(job: Job, name: string): void {
    const { jobs, table, evictions, announce } = this.deps;
    if (job.state !== 'RUNNING' || this.#reported.has(job.run!)) return;
    this.#reported.add(job.run!);
    const text = `job ${jobs.table.nameOf(job)} runs on in the room of the reservation ${name}: ${evictions.failureOf(job)}`;
    announce('process.migration-failed', table.known(job.run!.parts[0]!.pid), text);
  }

  #hold(job: Job, name: string): void {
    job.reservation = undefined;
    const detail = msg`held because its reservation ${name} has ended or was removed. Release it to let it run without one`;
    if (!job.isHeld) holdForOwner(job, detail, 'reservation-gone');
    else if (job.detailCode === undefined) setDetail(job, detail);
    this.deps.jobs.table.saveLater(job);
  }

  /** A job that waits for its reservation, as the scheduler will see it then. The limits of its person are left out. */
  #inItsReservation(job: Job, prospects: Prospects): WaitingJob[] {
    const { deps } = this;
    const submission = deps.jobs.table.submissionOf(job);
    const reservation = reservationNamed(deps, job.reservation ?? '');
    if (!reservation || isActive(reservation) || !mayUse(deps, reservation, submission)) return [];
    const count = Math.min(countOf(job), submission.array?.maxRunning || Number.POSITIVE_INFINITY);
    const own = { ...deps.jobs.shares.payerOf(job, submission), id: job.id, count, limitMs: leftMsOf(job) };
    const quotas = [{ key: `job ${job.id}`, need: 1, left: count }];
    return prospects
      .of(job, submission)
      .flatMap(({ request, partition }) =>
        request && partition
          ? { ...own, request, quotas, priority: rankOf(policyOf(deps), partition, submission, job) }
          : [],
      );
  }

  #bookingsOn(slices: readonly JobSlice[], now = Date.now()): Booking[] {
    return reservationsOf(this.deps).flatMap((reservation) => {
      const parts = roomsOf(reservation, slices);
      const lent = reservation.course === undefined ? [] : slices.map(({ toClasses }) => toClasses);
      return comingOccurrencesOf(reservation, now).map(({ startsAt, endsAt }) => ({
        name: reservation.name,
        parts,
        lent,
        startsInMs: Math.max(0, startsAt - now),
        endsInMs: endsAt - now,
      }));
    });
  }

  /** Only a job that was let in although it would run into the reservation is requeued for it. */
  #hasTakenRisk(job: Job, name: string): boolean {
    const submission = this.deps.jobs.table.submissionOf(job);
    const since = reservationNamed(this.deps, name)?.since ?? Number.POSITIVE_INFINITY;
    return canYieldRoom(job, submission) && job.run!.startedAt >= since;
  }

  /**
   * @param hasGpuNodes an exclusive job may then get GPUs that it has not asked for
   * @param isForeseen a waiting job gets the terms that it will have when it runs
   */
  #termsOf(id: number, hasGpuNodes: boolean, isForeseen = false): JobTerms {
    const { deps } = this;
    const job = deps.jobs.table.find(id);
    if (job === undefined) return { canYield: false, saveMiB: 0, reluctance: 0 };
    const submission = deps.jobs.table.submissionOf(job);
    const canYield = canYieldRoom(job, submission, hasGpuNodes && submission.request.isExclusive);
    const saveMiB = saveMiBOf(job, submission);
    if (!isRunning(job) && !isForeseen) {
      const own = job.reservation === undefined ? undefined : reservationNamed(deps, job.reservation);
      return {
        reservation: own && isActive(own) ? own.name : undefined,
        canYield,
        saveMiB,
        reluctance: 0,
      };
    }
    // Within a step of the order, the job with the least to write leaves.
    const reluctance = this.#reluctanceOf(job, canYield) + saveMiB / (saveMiB + 1);
    return { reservation: job.reservation, canYield, saveMiB, reluctance };
  }

  #reluctanceOf(job: Job, canYield: boolean): number {
    const { evictions } = this.deps;
    if (evictions.failureOf(job) !== undefined) return canYield ? RELUCTANCE.requeued : RELUCTANCE.staying;
    if (evictions.isLeaving(job)) return RELUCTANCE.leaving;
    return canYield ? RELUCTANCE.savable : RELUCTANCE.doubtful;
  }
}

function includeGpuNodes(bookings: readonly Booking[], slices: readonly JobSlice[]): boolean {
  const withGpus = new Set(slices.flatMap(({ size }) => (size.gpus > 0 ? size.node : [])));
  return bookings.some(({ parts }) => parts.some(({ node }) => withGpus.has(node)));
}

/**
 * Whether the job is expected to be savable, and may be requeued if it is not. One that was requeued for that once
 * would lose its work again at every occurrence.
 */
function canYieldRoom(
  { run, recalls }: Job,
  { kind, mayRequeue, request }: Submission,
  takesAllGpus = false,
): boolean {
  const hasGpus = run
    ? run.parts.some(({ gpus }) => gpus > 0)
    : request.gpus || request.gpusPerRank || takesAllGpus;
  return kind === 'batch' && mayRequeue === true && !hasGpus && !recalls;
}

function saveMiBOf(job: Job, submission: Submission): number {
  const { memoryMiB, parts } = sizeOf(job, submission);
  const usedMiB = elapsedMsOf(job) < GROWING_MS ? memoryMiB : job.run!.peakBytes / 2 ** 20;
  return Math.min(memoryMiB, usedMiB) + parts * (submission.request.scratchMiB ?? 0);
}
