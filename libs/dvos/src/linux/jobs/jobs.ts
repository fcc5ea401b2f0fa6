/**
 * The job queue of a primary (docs/internals/jobs.md): it accepts jobs, and times the passes over them. Each pass compares
 * the jobs with their tasks and asks the scheduler what to start, so a new primary needs only the two journals.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import { Deadline, KeyedQueue } from '@drvs/drvmm-core/async';
import type { NodeAmounts } from '@drvs/policy';
import { Changes } from '../../driver/changes.js';
import { logFailure } from '../../driver/log-failure.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import { treeOf } from './accounting/project-index.js';
import { assignProject } from './accounting/projects.js';
import { Shares } from './accounting/shares.js';
import { CommandPacer } from './commands/command-pacer.js';
import { HistoryClient } from './history/history-client.js';
import type { Payload } from './records/job-payloads.js';
import { countOf, type Job, partitionNamesOf, qosOf, type Submission } from './records/job-record.js';
import type { JobTable } from './records/job-table.js';
import { requireReservation } from './reservations/reservation-access.js';
import { MailRate } from './running/mail-rate.js';
import { type Applicant, admit } from './scheduling/admission.js';
import type { CapacityDeps } from './scheduling/capacity.js';
import { Dependencies } from './scheduling/dependencies.js';
import {
  partitionsOfJob,
  policyOf,
  qosNamed,
  resolvePartitions,
  resolveQos,
} from './scheduling/partitions.js';
import { requireQueuedWithin } from './scheduling/queue-limits.js';
import { requireRoom } from './scheduling/queue-room.js';
import { QuickFailures } from './scheduling/quick-failures.js';
import { ScratchSpace } from './scheduling/scratch-space.js';

const PASS_EVERY_MS = 1_000;
const STORE_RETRY_MS = 1_000;
/** With a long queue, the next pass waits this many times as long as the last one took. */
const REST_FACTOR = 4;
/** Scripts are on the pool, not in memory, so they weigh less. */
const PAYLOAD_BYTES_PER_WEIGHT = 128;

export interface NewJob {
  /** Its partitions and QOS are as the user gave them, until it is admitted. */
  submission: Applicant;
  job: Omit<Job, 'id' | 'submission' | 'state'>;
  payload?: Payload;
}

export class Jobs {
  /** Notified after each pass. */
  readonly changes = new Changes();
  readonly pacer: CommandPacer;
  readonly history: HistoryClient;
  readonly scratch: ScratchSpace;
  readonly shares: Shares;
  readonly mailRate = new MailRate();
  readonly quickFailures = new QuickFailures();
  /** As of the last pass: a job waits only for the room that running jobs hold. */
  isContended = false;
  /** As of the last pass: the unused room of the reservations that are active or about to be. No move may take it. */
  reservedRooms: NodeAmounts[] = [];
  /** No service starts before it has passed, since the DRVM is about to stop. */
  servicePause = new Deadline(0);
  /** Those that are being stored, started, saved or finished. Passes leave them alone. */
  readonly #busy = new Set<Job>();
  readonly #byKey = new KeyedQueue();
  /** By person. Their submissions take turns, so they cannot pass a limit together, or fill the pool's queue of writes. */
  readonly #turns = new KeyedQueue();
  #timer: NodeJS.Timeout | undefined;
  #restUntilMs = 0;
  #isPassing = false;

  constructor(
    private readonly deps: CapacityDeps &
      Parts<'files' | 'signal' | 'track' | 'people' | 'spec' | 'emit' | 'peers'>,
    readonly table: JobTable,
    private readonly pass: () => Promise<void>,
  ) {
    this.pacer = new CommandPacer(deps);
    this.history = new HistoryClient(deps);
    this.scratch = new ScratchSpace(deps);
    this.shares = new Shares(deps, table);
    const timer = setInterval(() => this.wake(), PASS_EVERY_MS).unref();
    deps.signal.addEventListener('abort', () => clearInterval(timer));
  }

  /**
   * Resolves when it is durable. The same `requestKey` twice submits once.
   * @param signal its caller has stopped waiting. Until the job is durable, that withdraws it.
   * @throws JobError
   */
  async submit(request: NewJob, signal?: AbortSignal): Promise<Job> {
    const { requestKey } = request.submission;
    if (requestKey === undefined) return this.#submit(request, signal);
    return this.#byKey.run(requestKey, () => this.table.byKey(requestKey) ?? this.#submit(request, signal));
  }

  /** The job of an earlier request, once that has ended. */
  submittedWith(requestKey: string): Promise<Job | undefined> {
    return this.#byKey.run(requestKey, () => this.table.byKey(requestKey));
  }

  /** Gives a new job the defaults of the queue's policy. @throws JobError if it could never start */
  async admit({ submission, job }: NewJob): Promise<void> {
    const { deps } = this;
    const policy = policyOf(deps);
    submission.departmentId = deps.people.departmentOf(submission.user);
    assignProject(deps, submission);
    submission.qos = resolveQos(policy, treeOf(deps).pathOfJob(submission), submission.qos);
    const named = submission.partitions;
    submission.partitions = resolvePartitions(policy, named);
    submission.partition = submission.partitions ? undefined : named?.[0];
    submission.request.scratchMiB ??= policy.defaultScratchMiB;
    if (submission.request.scratchMiB) await this.scratch.refresh();
    const takesAny = submission.kind === 'run' && named === undefined;
    const { partition, limitSeconds } = admit(deps, this.scratch, submission, job.limitSeconds, takesAny);
    job.limitSeconds = limitSeconds;
    if (job.reservation) requireReservation(deps, job.reservation, submission);
    if (submission.kind === 'run') submission.partitions &&= [partition.name];
    this.requireQueueable(submission, job.indexes?.length ?? 1);
  }

  /** @param moved jobs that are queued already, and are among the `count`. @throws JobError past a limit on queued jobs */
  requireQueueable(submission: Applicant, count: number, moved: readonly Job[] = []): void {
    const { table } = this;
    const policy = policyOf(this.deps);
    // The jobs of a new crontab replace those of the former one.
    const isBeside = ({ user, cron }: Submission): boolean =>
      user === submission.user && !(cron && submission.cron && cron.key !== submission.cron.key);
    const queued = (isCounted: (job: Job) => boolean) => (): number =>
      table
        .active()
        .filter((job) => isBeside(table.submissionOf(job)) && !moved.includes(job) && isCounted(job))
        .reduce((sum, job) => sum + countOf(job), count);
    const qos = qosOf(submission);
    if (moved.length === 0)
      requireQueuedWithin(
        policy,
        '',
        queued(() => true),
      );
    requireQueuedWithin(
      qosNamed(policy, qos) ?? {},
      ` in the QOS ${qos}`,
      queued((job) => qosOf(table.submissionOf(job)) === qos),
    );
    for (const partition of partitionsOfJob(policy, {}, submission))
      requireQueuedWithin(
        partition,
        ` in the partition ${partition.name}`,
        queued((job) => partitionNamesOf(job, table.submissionOf(job)).includes(partition.name)),
      );
  }

  async #submit(request: NewJob, signal?: AbortSignal): Promise<Job> {
    const { job, stored } = await this.#turns.run(request.submission.user, () => this.#add(request, signal));
    await stored;
    return job;
  }

  /** The turn ends before the journal is written, so that submissions can share a write. */
  async #add(request: NewJob, signal?: AbortSignal): Promise<{ job: Job; stored: Promise<void> }> {
    const { submission, job: fields, payload } = request;
    const { table, deps } = this;
    const owner = deps.people.accountOf(submission.user);
    await this.admit(request);
    if (fields.dependency) new Dependencies(table).requireKnown(fields.dependency);
    const isCorresponding = fields.dependency?.terms.some(({ kind }) => kind === 'aftercorr') === true;
    const count = fields.indexes?.length ?? 1;
    const records = isCorresponding ? count : 1;
    const weight =
      JSON.stringify(submission).length +
      records * JSON.stringify({ ...fields, indexes: undefined }).length +
      Math.floor(JSON.stringify(payload ?? null).length / PAYLOAD_BYTES_PER_WEIGHT);
    requireRoom(table, submission.user, { jobs: count, records, weight });
    await deps.files.requireRoom(owner?.uid);
    signal?.throwIfAborted();
    const id = table.nextId();
    if (payload) await table.payloads.write(id, payload);
    const job: Job = { ...fields, id, submission: id, state: 'PENDING' };
    const jobs = isCorresponding ? this.#elementsOf(job) : [job];
    const stored = this.whileBusy(jobs, () =>
      table.add({ ...submission, owner, id, at: Date.now(), weight }, jobs, async (write) => {
        await this.#untilPoolResponds(write);
        signal?.throwIfAborted();
      }),
    );
    return { job: jobs[0]!, stored };
  }

  /** A write to a pool that hangs may still complete, so its timeout decides nothing. */
  async #untilPoolResponds(write: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await write();
      } catch (error) {
        if (DrvsError.from(error).code !== 'Timeout') throw error;
      }
      await sleep(STORE_RETRY_MS, undefined, { ref: false });
      this.deps.signal.throwIfAborted();
    }
  }

  /** With `aftercorr`, each element of an array has a dependency of its own. */
  #elementsOf(job: Job): Job[] {
    const { isAny, terms } = job.dependency!;
    const isArray = (name: string): boolean => this.table.membersOf(Number(name))[0]?.indexes !== undefined;
    return (
      job.indexes?.toReversed().map((index, position) => ({
        ...job,
        id: position === 0 ? job.id : this.table.nextId(),
        indexes: [index],
        dependency: {
          isAny,
          terms: terms.map((term) => ({
            ...term,
            job: term.kind === 'aftercorr' && isArray(term.job) ? `${term.job}_${index}` : term.job,
          })),
        },
      })) ?? [job]
    );
  }

  isBusy(job: Job): boolean {
    return this.#busy.has(job);
  }

  /** A move of the primary waits for `work`, and a pass follows it. */
  async whileBusy(jobs: readonly Job[], work: () => Promise<void>): Promise<void> {
    for (const job of jobs) this.#busy.add(job);
    try {
      await this.deps.track(work());
    } finally {
      for (const job of jobs) this.#busy.delete(job);
      this.wake();
    }
  }

  /** Asks for a pass. */
  wake(): void {
    this.#timer ??= setTimeout(
      () => void this.#pass(),
      Math.max(0, this.#restUntilMs - performance.now()),
    ).unref();
  }

  async #pass(): Promise<void> {
    this.#timer = undefined;
    // The next second brings another pass.
    if (this.deps.signal.aborted || this.#isPassing) return;
    const beganMs = performance.now();
    this.#isPassing = true;
    await this.pass().catch(logFailure('scheduling jobs'));
    this.#isPassing = false;
    this.changes.notify();
    this.#restUntilMs =
      performance.now() + Math.min(PASS_EVERY_MS, REST_FACTOR * (performance.now() - beganMs));
  }
}
