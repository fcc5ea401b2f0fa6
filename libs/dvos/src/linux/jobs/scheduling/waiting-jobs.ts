/** The waiting jobs as the scheduler sees them: which may start, in which order and within which limits, and why the others may not. */
import { msg } from '@drvs/contracts';
import { fairShareOf, nodeSetOf, type Payer, type QueueState, type WaitingJob } from '@drvs/policy';
import type { Steps } from '../../../driver/batches.js';
import { Budgets } from '../accounting/budgets.js';
import { chargeOf } from '../accounting/job-usage.js';
import { treeOf } from '../accounting/project-index.js';
import { FormerEntries } from '../cron/recurrence.js';
import type { JobDeps } from '../job-deps.js';
import {
  countOf,
  isDisplaced,
  isRecalled,
  isRunning,
  isSaved,
  type Job,
  leftMsOf,
} from '../records/job-record.js';
import type { JobTable } from '../records/job-table.js';
import type { Reservations } from '../reservations/reservations.js';
import type { Runs } from '../running/runs.js';
import { BranchLimits } from './branch-limits.js';
import { largestSliceCpus } from './capacity.js';
import { Dependencies } from './dependencies.js';
import type { Obstacle } from './obstacle.js';
import { bestRankOf, policyOf, rankOf } from './partitions.js';
import type { Prospects } from './prospects.js';
import { Allowances, demandOf } from './queue-limits.js';

/** Saved jobs take room on the pool. Once there are this many, they go before those that have not started. */
const MAX_SAVED_JOBS = 32;

export interface WaitingList extends Pick<QueueState, 'waiting' | 'usage' | 'tree'> {
  /** By job. Those that only wait for their turn are not listed. */
  readonly obstacles: Map<number, Obstacle>;
}

/** What one list has found and handed out so far. Another may be made between its steps. */
interface Listing extends Pick<WaitingList, 'obstacles'> {
  readonly prospects: Prospects;
  /** By array, its jobs that run or may start. */
  readonly started: Map<number, number>;
  readonly formerEntries: FormerEntries;
  readonly allowances: Allowances;
  readonly branchLimits: BranchLimits;
}

export class WaitingJobs {
  /** Of the latest complete list. */
  #branchLimits: BranchLimits | undefined;

  constructor(
    private readonly deps: JobDeps<'spec' | 'people' | 'files'> & { runs: Pick<Runs, 'stop'> },
    private readonly table: JobTable,
    private readonly reservations: Reservations,
  ) {}

  /** Jobs may change between the steps, and the caller must then ignore their entries. The policy must not change, and no job may start. */
  *list(prospects: Prospects): Steps<WaitingList> {
    const { table, deps } = this;
    const active = table.active();
    const savedRank = active.filter(isSaved).length < MAX_SAVED_JOBS ? 1 : -1;
    const usage = new Map(
      table.accounts.values().map((account) => [account.user, chargeOf(account, Date.now())]),
    );
    const tree = deps.jobs.shares.tree();
    const listing: Listing = {
      prospects,
      obstacles: new Map(),
      started: new Map(),
      formerEntries: new FormerEntries(table, active),
      allowances: new Allowances(policyOf(deps)),
      branchLimits: new BranchLimits(treeOf(deps), { usage, tree }, this.#branchLimits),
    };
    // In one step, because a verdict on a dependency is final.
    const [dependencies, budgets] = [new Dependencies(table), new Budgets(deps)];
    const eligible = active.filter(
      (job) =>
        job.state === 'PENDING' &&
        !deps.jobs.isBusy(job) &&
        this.#isEligible(job, dependencies, budgets, listing),
    );
    for (const job of active) {
      yield;
      // A job that a drain has saved keeps its licenses and its place within limits, or it might not get them back.
      if ((isRunning(job) || isDisplaced(job)) && table.find(job.id)) this.#hold(job, listing);
    }
    const isWaiting = (job: Job): boolean => job.state === 'PENDING' && table.find(job.id) === job;
    const waiting: WaitingJob[] = [];
    for (const job of this.#inOrder(eligible.filter(isWaiting), { usage, tree }, savedRank)) {
      yield;
      if (isWaiting(job)) waiting.push(...this.#waitingOf(job, listing));
    }
    this.#branchLimits = listing.branchLimits;
    return { waiting, usage, tree, obstacles: listing.obstacles };
  }

  #hold(job: Job, { prospects, started, allowances, branchLimits }: Listing): void {
    const submission = this.table.submissionOf(job);
    if (submission.array) started.set(submission.id, (started.get(submission.id) ?? 0) + 1);
    allowances.hold(demandOf(job, submission, 0, prospects.rules.partitionAfterStart(job, submission).name));
    branchLimits.hold(job, submission);
  }

  /** @param savedRank 1 if saved jobs go after those that have not started, and -1 if before */
  #inOrder(jobs: readonly Job[], usage: Pick<QueueState, 'usage' | 'tree'>, savedRank: number): Job[] {
    const policy = policyOf(this.deps);
    // Licenses are handed out in this order, so they too go by fair share.
    const fairShare = policy.licenses && fairShareOf(usage);
    const payerOf = (job: Job): Payer => this.deps.jobs.shares.payerOf(job, this.table.submissionOf(job));
    return jobs
      .map((job) => ({ job, rank: bestRankOf(policy, job, this.table.submissionOf(job)) }))
      .sort(
        ({ job: a, rank }, { job: b, rank: other }) =>
          other - rank ||
          fairShare?.compare(payerOf(a), payerOf(b)) ||
          Number(!a.firstIn) - Number(!b.firstIn) ||
          (a.nice ?? 0) - (b.nice ?? 0) ||
          Number(isRecalled(b)) - Number(isRecalled(a)) ||
          savedRank * (Number(!!a.run) - Number(!!b.run)) ||
          a.submission - b.submission ||
          (a.indexes?.at(-1) ?? 0) - (b.indexes?.at(-1) ?? 0),
      )
      .map(({ job }) => job);
  }

  #isEligible(
    job: Job,
    dependencies: Dependencies,
    budgets: Budgets,
    { obstacles, formerEntries }: Listing,
  ): boolean {
    if (formerEntries.isObsolete(job)) {
      this.deps.runs.stop(job, 'CANCELLED', msg`its crontab was replaced or removed`);
      return false;
    }
    if (this.table.submissionOf(job).service && !this.deps.jobs.servicePause.hasPassed) return false;
    const isMet = formerEntries.holdsBack(job) ? undefined : isDisplaced(job) || dependencies.isMet(job);
    if (isMet === false && this.table.submissionOf(job).endsOnFailedDependency)
      this.deps.runs.stop(job, 'CANCELLED', 'its dependency cannot be met');
    const obstacle = !isMet
      ? { reason: isMet === false ? 'DependencyNeverSatisfied' : 'Dependency' }
      : (this.reservations.obstacleOf(job) ?? this.#limitOn(job, budgets));
    if (obstacle) obstacles.set(job.id, obstacle);
    const isEligible = obstacle === undefined && ownReasonOf(job) === undefined;
    // Otherwise a hold would save a service's place ahead of the queue for later.
    if (!isEligible && job.upkeep?.keptMs !== undefined) {
      job.upkeep.keptMs = undefined;
      this.table.saveLater(job);
    }
    return isEligible;
  }

  /** A job that a drain has saved was running, and no budget ends a running job. */
  #limitOn(job: Job, budgets: Budgets): Obstacle | undefined {
    if (this.deps.files.usage.isOverLimit(this.table.submissionOf(job).owner?.uid))
      return { reason: 'DiskLimit' };
    return isDisplaced(job) ? undefined : budgets.obstacleOf(job);
  }

  /** @returns an entry for each partition in which it may start */
  #waitingOf(job: Job, listing: Listing): WaitingJob[] {
    const { prospects, started, allowances, branchLimits } = listing;
    const submission = this.table.submissionOf(job);
    const { array } = submission;
    const { user, project, firstIn } = this.deps.jobs.shares.payerOf(job, submission);
    const policy = policyOf(this.deps);
    const others = started.get(job.submission) ?? 0;
    const isSingleton = job.dependency?.terms.some(({ kind }) => kind === 'singleton');
    const wanted = Math.min(
      isSingleton ? 1 : countOf(job),
      (array?.maxRunning || Number.POSITIVE_INFINITY) - others,
    );
    const all = prospects.of(job, submission);
    const shared = all.length > 1 ? [{ key: `job ${job.id}`, need: 1, left: wanted }] : [];
    const obstacles: Obstacle[] = [];
    const entries = all.flatMap(({ request, doubtfulNodes, obstacle, partition }): WaitingJob | [] => {
      if (request === undefined || partition === undefined) {
        obstacles.push(obstacle!);
        return [];
      }
      const entry = {
        id: job.id,
        user,
        project,
        firstIn,
        limitMs: leftMsOf(job),
        request,
        doubtfulNodes,
        partition: submission.partitions && partition.name,
        priority: rankOf(policy, partition, submission, job),
      };
      if (isDisplaced(job)) return { ...entry, count: 1, isDisplaced: true };
      const sliceCpus = request.isExclusive ? largestSliceCpus(prospects.slices, request) : 0;
      const demand = demandOf(job, submission, sliceCpus, partition.name);
      const branch = branchLimits.check(entry, submission, demand);
      if (branch.obstacle) {
        obstacles.unshift(branch.obstacle);
        return [];
      }
      const taken: ReturnType<Allowances['take']> =
        wanted > 0 ? allowances.take(demand, wanted, nodeSetOf(request)) : { count: 0 };
      if (taken.count > 0)
        return {
          ...entry,
          count: taken.count,
          quotas: [...taken.quotas!, ...branch.quotas, ...shared],
          // On a full queue, another job would take the room of a service that restarts.
          ...(job.upkeep?.keptMs !== undefined && { isDisplaced: true }),
        };
      // A limit passes by itself, so it is the better reason.
      obstacles.unshift({ reason: taken.reason ?? 'JobArrayTaskLimit' });
      return [];
    });
    if (entries.length === 0) listing.obstacles.set(job.id, obstacles[0]!);
    else if (array && !isDisplaced(job))
      started.set(
        job.submission,
        others +
          Math.min(
            wanted,
            entries.reduce((sum, { count }) => sum + count, 0),
          ),
      );
    return entries;
  }
}

export function ownReasonOf({ isHeld, adminHold, detailCode, notBefore = 0 }: Job): string | undefined {
  if (isHeld && !adminHold && detailCode === 'reservation-gone') return 'ReservationDeleted';
  if (isHeld) return adminHold ? 'JobHeldAdmin' : 'JobHeldUser';
  return notBefore > Date.now() ? 'BeginTime' : undefined;
}
