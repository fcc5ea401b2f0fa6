/** Gives the scheduler its input, carries out its decisions, and knows why each job waits. */

import { randomUUID } from 'node:crypto';
import { type JobCounts, type Localizable } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import {
  countWaiting,
  hasRoomFor,
  occupy,
  placeJob,
  type QueueState,
  QuotaLedger,
  type RunningJob,
  type Schedule,
  type WaitingJob,
} from '@drvs/policy';
import { atOnce, BATCH_SIZE, type Steps } from '../../../driver/batches.js';
import { logFailure } from '../../../driver/log-failure.js';
import { type ResumeDeps, resumeJob } from '../drain/job-resume.js';
import { RoomClaims } from '../drain/room-claims.js';
import type { JobDeps } from '../job-deps.js';
import { borrowedRooms } from '../loans/loans.js';
import { storedDetailOf } from '../records/job-detail.js';
import { countOf, isDisplaced, isRunning, isSaved, isStopped, type Job } from '../records/job-record.js';
import type { JobTable } from '../records/job-table.js';
import { type ReservationDeps, Reservations } from '../reservations/reservations.js';
import { reservationsOf } from '../reservations/reserved-rooms.js';
import { checkStart, type StartDeps, startJob } from '../running/job-start.js';
import { heldPartsOf } from '../running/job-tasks.js';
import type { Runs } from '../running/runs.js';
import { Forecast, type ForecastInput } from './forecast.js';
import { NodeRules } from './node-rules.js';
import type { Obstacle } from './obstacle.js';
import { Preemption } from './preemption.js';
import { Prospects } from './prospects.js';
import { type PreparedViews, RunningJobs } from './running-jobs.js';
import { StartFailures } from './start-failures.js';
import { freeRooms } from './task-groups.js';
import { ownReasonOf, WaitingJobs, type WaitingList } from './waiting-jobs.js';

/** Bounds a pass, and the burst of starts that the pool and the nodes get from it. */
const MAX_STARTS_PER_PASS = 128;
/** Jobs with these reasons do not keep their DRVM from being idle. */
const STUCK = [
  'JobHeldUser',
  'JobHeldAdmin',
  'ReservationDeleted',
  'DependencyNeverSatisfied',
  'Dependency',
  'BadConstraints',
  'InvalidAccount',
  'DiskLimit',
  'AccountNotAllowed',
  'AssocGrpCPUMinutesLimit',
  'AssocGrpGRESMinutes',
  'PartitionDown',
  'PartitionConfig',
  'PartitionTimeLimit',
  'PartitionInactive',
  'PartitionNodeLimit',
  'InvalidQOS',
  'QOSNotAllowed',
];
/** Enough for a reboot. After a longer maintenance, idle nodes cost more than the saved job's wait. */
const KEEP_ROOM_MS = 3_600_000;
/** While the API is away, a loan that no slice has applied binds its job for this long. */
const LOAN_NOTE_MS = 30_000;
/** A saved job shows `JobSaved` in place of these reasons. */
const WAITS_FOR_ROOM = ['None', 'Priority', 'Resources', 'ReqNodeNotAvail'];
/** How often a job with a reservation is checked for what would make its start fail. */
const CHECK_START_EVERY_MS = 5_000;
const STOPPED_DETAIL =
  'stopped because a disk limit is reached or the storage pool is full; it continues when there is room. Its time counts only while its owner is over their limit and other jobs wait';
const HALTED_DETAIL =
  'stopped because its user no longer has access to the DRVM; it keeps its CPUs and memory until they have access again, or a manager cancels it';

export class Scheduling {
  counts: JobCounts = { active: 0, waiting: 0 };
  /** As of the last pass: the blocked jobs for which the scheduler keeps room. */
  reservedIds: number[] = [];
  readonly claims: RoomClaims;
  readonly forecast: Forecast;
  readonly preemption: Preemption;
  readonly advanceReservations: Reservations;
  /** As of the last pass. The jobs that only wait for their turn are not listed. */
  #obstacles = new Map<number, Obstacle>();
  readonly #runningJobs: RunningJobs;
  readonly #waitingJobs: WaitingJobs;
  readonly #failures: StartFailures;
  /** By person. */
  readonly #checkStartAt = new Map<string, number>();
  /** By job with a loan that it has not started on, as the API last listed them: whether it may start on it. */
  #loans = { isUsable: new Map<number, boolean>(), until: new Deadline(0) };
  #commonReason = 'None';
  #longQueueState: QueueState | undefined;

  constructor(
    private readonly deps: StartDeps &
      ResumeDeps &
      ReservationDeps &
      JobDeps<'track' | 'migrate'> & { runs: Pick<Runs, 'stop'> },
    private readonly table: JobTable,
  ) {
    this.#failures = new StartFailures(table);
    this.claims = new RoomClaims(deps);
    this.preemption = new Preemption(deps);
    this.forecast = new Forecast((now) => this.#forecastInput(now), deps.signal);
    this.advanceReservations = new Reservations(deps);
    this.#runningJobs = new RunningJobs(deps, this.claims, this.preemption);
    this.#waitingJobs = new WaitingJobs(deps, table, this.advanceReservations);
  }

  noteLoans(loans: readonly { job: number; isUsable: boolean }[]): void {
    this.#loans = {
      isUsable: new Map(loans.map(({ job, isUsable }) => [job, isUsable])),
      until: new Deadline(LOAN_NOTE_MS),
    };
    if (loans.length > 0) this.deps.jobs.wake();
  }

  /** Null unless the job waits or is stopped. */
  reasonOf(job: Job): string | null {
    if (isStopped(job)) return job.run!.isHalted ? 'InvalidAccount' : 'DiskFull';
    if (job.state !== 'PENDING') return null;
    const reason = ownReasonOf(job) ?? this.#obstacles.get(job.id)?.reason ?? this.#commonReason;
    return isSaved(job) && WAITS_FOR_ROOM.includes(reason) ? 'JobSaved' : reason;
  }

  /** What keeps the job from running now, or else what last happened to it. */
  detailOf(job: Job): Localizable | undefined {
    if (isStopped(job)) return job.run!.isHalted ? HALTED_DETAIL : STOPPED_DETAIL;
    return (job.state === 'PENDING' && this.#obstacles.get(job.id)?.detail) || storedDetailOf(job);
  }

  expectedStartOf(job: Job): number | undefined {
    if (job.state !== 'PENDING' || job.isHeld) return undefined;
    if (ownReasonOf(job)) return job.notBefore;
    return this.forecast.startOf(job.id) ?? this.advanceReservations.startOf(job);
  }

  /** The scheduler's input as it is now. */
  state(): QueueState {
    const prospects = new Prospects(this.deps, this.#failures);
    return this.#stateOf(atOnce(this.#waitingJobs.list(prospects)), prospects);
  }

  /** As `state`, but that of the last pass if the queue is long. */
  recentState(): QueueState {
    return this.#longQueueState ?? this.state();
  }

  /** The first half of a decision. */
  *listWaiting(): Steps<WaitingList> {
    const { jobs, peers } = this.deps;
    this.#failures.prune();
    jobs.quickFailures.forget(peers.all().flatMap(({ nodeName, isClosed }) => (isClosed ? nodeName : [])));
    return yield* this.#waitingJobs.list(new Prospects(this.deps, this.#failures));
  }

  /** Optional before `run`, which then has less to do. */
  prepareRunning(): Steps<PreparedViews> {
    return this.#runningJobs.prepare(new NodeRules(this.deps));
  }

  /** None of the jobs in `list` and `prepared` may have changed since these were made. */
  run(list = atOnce(this.listWaiting()), prepared?: PreparedViews): void {
    const { table, deps } = this;
    const active = table.active();
    this.#obstacles = list.obstacles;
    const prospects = new Prospects(deps, this.#failures);
    const { state, borrowed } = this.#withoutBorrowers(this.#stateOf(list, prospects, prepared));
    this.#longQueueState = active.length > BATCH_SIZE ? state : undefined;
    this.forecast.outdate();
    const { starts, moves, movesFor, reservations, tooLarge, keptOff } = this.advanceReservations.schedule(
      state,
      prospects.slices,
    );
    this.preemption.plan(this.advanceReservations.outside(state), { starts, reservations });
    for (const [id, booking] of keptOff)
      this.#obstacles.set(id, this.advanceReservations.keptOffBy(table.find(id)!, booking));
    const [first] = reservations;
    this.#commonReason = first ? 'Priority' : 'None';
    for (const job of tooLarge.map((id) => table.find(id)!))
      this.#obstacles.set(
        job.id,
        prospects.of(job, table.submissionOf(job)).find(({ request }) => request)?.obstacle ?? {
          reason: 'Resources',
        },
      );
    deps.jobs.isContended = Boolean(first);
    this.reservedIds = reservations.map(({ id }) => id);
    for (const id of this.reservedIds) this.#noteReserved(table.find(id)!);
    this.counts = this.#countsOf(active, countWaiting(state.waiting) - starts.length);
    // The scheduler has not seen the starts on loans, which draw on the same quotas.
    const ledger = new QuotaLedger();
    for (const { id, parts, partition } of [...borrowed, ...starts].filter(({ quotas }) =>
      ledger.take(quotas),
    )) {
      const job = table.find(id)!;
      this.#loans.isUsable.delete(id);
      if (isSaved(job)) resumeJob(deps, job, parts, this.#failures);
      else if (deps.table.freeSlots >= parts.length || job.pid !== undefined)
        startJob(
          deps,
          table.split({ job, indexes: job.indexes?.slice(-1) }),
          { parts, partition },
          this.#failures,
        );
    }
    if (moves.length > 0) void deps.track(this.#move(moves, movesFor!));
    this.advanceReservations.clearRooms();
  }

  /** Only this starts a job on a cordoned node. A preemptible job may have run on a loan that has ended. @returns whether it resumes */
  resumeInPlace(id: number): boolean {
    const { table, deps } = this;
    const job = table.find(id);
    if (!job || !isSaved(job) || job.isHeld || deps.jobs.isBusy(job)) return false;
    if (table.submissionOf(job).isPreemptible) return false;
    const parts = heldPartsOf(deps, job);
    const rooms = freeRooms(deps, this.running(), { includesClosed: true });
    for (const part of parts) {
      if (!rooms.some((room) => room.node === part.node && hasRoomFor(room, part))) return false;
      occupy(rooms, [part]);
    }
    resumeJob(deps, job, parts, this.#failures);
    return true;
  }

  /** With what they take of the DRVM's own room. */
  running(prepared?: PreparedViews, rules = new NodeRules(this.deps)): RunningJob[] {
    return this.#runningJobs.list(rules, prepared);
  }

  /**
   * A job with a loan starts only on that loan, because the agent kills its tasks on the node when the loan ends.
   * @returns the state without those jobs, and the starts of those whose loans have arrived
   */
  #withoutBorrowers(all: QueueState): { state: QueueState; borrowed: Schedule['starts'] } {
    const loans = borrowedRooms(this.deps);
    const { isUsable, until } = this.#loans;
    const hasLoan = ({ id }: WaitingJob): boolean => loans.has(id) || (isUsable.has(id) && !until.hasPassed);
    const borrowed = all.waiting.filter(hasLoan).flatMap(({ id, request, partition, quotas }) => {
      const rooms = (loans.get(id) ?? []).filter(({ node }) => all.nodes.some((each) => each.node === node));
      const parts =
        isUsable.get(id) &&
        placeJob(
          request,
          rooms.map((room) => ({ ...room, parts: 0 })),
        );
      return parts ? { id, parts, partition, quotas } : [];
    });
    return { state: { ...all, waiting: all.waiting.filter((job) => !hasLoan(job)) }, borrowed };
  }

  /** @param waiting the jobs that the scheduler has seen and not started */
  #countsOf(active: readonly Job[], waiting: number): JobCounts {
    const counts = { active: 0, waiting };
    for (const job of active) {
      const isWaiting = !isRunning(job);
      if (!isWaiting || !STUCK.includes(this.reasonOf(job)!)) counts.active += countOf(job);
      if (isWaiting && this.#obstacles.get(job.id)?.lacksResources) counts.waiting += countOf(job);
    }
    return counts;
  }

  #forecastInput(now: number): ForecastInput {
    const state = this.recentState();
    if (reservationsOf(this.deps).length === 0) return { state };
    const early = this.table.active().filter((job) => this.reasonOf(job) === 'Reservation');
    return this.advanceReservations.foresee(state, early, new Prospects(this.deps, this.#failures), now);
  }

  #noteReserved(job: Job): void {
    this.#obstacles.set(job.id, { reason: 'Resources' });
    const { user } = this.table.submissionOf(job);
    if (Date.now() < (this.#checkStartAt.get(user) ?? 0)) return;
    this.#checkStartAt.set(user, Number.POSITIVE_INFINITY);
    void checkStart(this.deps, job, this.#failures).then(() =>
      this.#checkStartAt.set(user, Date.now() + CHECK_START_EVERY_MS),
    );
  }

  #stateOf(
    { waiting, usage, tree }: WaitingList,
    prospects: Prospects,
    prepared?: PreparedViews,
  ): QueueState {
    const running = this.running(prepared, prospects.rules);
    return {
      nodes: prospects.nodes.filter(({ node }) => !this.claims.isClosed(node)),
      running: [
        ...running,
        ...this.claims.arrivals(running),
        ...this.table
          .active()
          .filter(isDisplaced)
          .flatMap((job) => this.#keptRoomOf(job, prospects)),
      ],
      waiting,
      usage,
      maxStarts: MAX_STARTS_PER_PASS,
      tree,
    };
  }

  /**
   * A saved job keeps its room, or it would wait for the jobs that took it when its node returns.
   * Other saved jobs may take that room, unless it cannot fit without that node.
   */
  #keptRoomOf(job: Job, prospects: Prospects): RunningJob | [] {
    const leftMs = (job.run!.pausedAt ?? 0) + KEEP_ROOM_MS - Date.now();
    if (!isSaved(job) || job.isHeld || leftMs <= 0 || job.run!.save!.cause !== 'drain') return [];
    const needsNode =
      prospects.of(job, this.table.submissionOf(job))[0]!.obstacle?.reason === 'ReqNodeNotAvail';
    const keptFor = needsNode ? undefined : job.id;
    return { id: 0, user: '', parts: heldPartsOf(this.deps, job), leftMs, keptFor };
  }

  /** @param closed the nodes on which the moves make room */
  async #move(moves: Schedule['moves'], closed: string[]): Promise<void> {
    const { table, migrate } = this.deps;
    const [key, claim] = [randomUUID(), { closed, arrivals: [] }];
    this.claims.set(key, claim, Number.POSITIVE_INFINITY);
    const moving = moves.map(async ({ id, part, to }) => {
      const { pid } = this.table.find(id)!.run!.parts[part]!;
      this.#runningJobs.noteMove(table.known(pid));
      await migrate(pid, to, randomUUID());
    });
    await Promise.all(moving.map((move) => move.catch(logFailure('making room for a job'))));
    this.claims.set(key, claim, 0);
  }
}
