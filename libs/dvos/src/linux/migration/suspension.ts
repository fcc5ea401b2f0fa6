/**
 * Suspends and resumes a `linux` DRVM by a checkpoint of each task (docs/internals/suspend.md).
 *
 *     suspend   prepare ─▶ freeze, save and try a restore ─▶ copy to the pool ─▶ end the frozen tasks ─▶ record the checkpoints
 *     resume    see resumption.ts
 *
 * Each step is complete for all tasks before the next begins. A task's network is cut before it is saved and returns only
 * at its release, so TCP sends again what was in flight. A record names a checkpoint only while no copy of the task can run.
 * Between the two, a task is `lost`, and recovery.ts leaves it alone.
 *
 * At a confirmed shutdown, the tasks that cannot be saved are ended while the frozen ones still hold their file locks.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  DrvsError,
  joinMessages,
  type Localizable,
  msg,
  type ResumeRefusal,
  reviveMessage,
  type SuspendParams,
  type SuspendResult,
  type UnsavedTask,
} from '@drvs/contracts';
import { Deadline, poll, unlessAborted, within } from '@drvs/drvmm-core/async';
import type { DrvmMethod } from '../../driver/methods.js';
import {
  AWAIT_NODES_MS,
  discardsImage,
  RESTORED,
  RESUME_RETRY_MS,
  RESUMING,
  refusalOf,
  suspendedError,
  suspendWithin,
} from '../../driver/suspension.js';
import { failedBy } from '../../processes/ending.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { DRVM_STOPPED } from '../../supervisor/primary/tasks.js';
import { Attempt } from './attempt.js';
import { Resumption, type ResumptionDeps } from './resumption.js';
import { failed, freezeAll, isBeingSaved, restoreIfRetired, revert, step, type Work } from './save-steps.js';
import { about, forEach } from './several-tasks.js';

const POLL_MS = 50;
const MAX_NAMED_FAILURES = 10;
/** At a shutdown, tasks are frozen within this part of the time limit. The rest is for storing them. */
const FREEZE_SHARE = 0.75;
/** After that limit, for ending the tasks that were not saved. */
const SHUTDOWN_OVERTIME_MS = 20_000;
/** A task that is about to be ended gets this long to run again, so that it can handle SIGTERM. */
const THAW_WAIT_MS = 3_000;

/** A suspension that may end the tasks that it cannot save. */
interface Shutdown {
  readonly freezeLimit: AbortSignal;
  readonly storeLimit: AbortSignal;
}

export class Suspension {
  /** Why the checkpoints that wait are not being resumed. */
  refusal: ResumeRefusal | null = null;
  /** Set once the tasks are saved. */
  result: SuspendResult | null = null;
  readonly #closed = new AbortController();
  #suspending: Promise<SuspendResult> | null = null;
  #shutdown: Shutdown | null = null;
  /** The only slices whose tasks a shutdown may end. Empty: all. */
  readonly #leaving = new Set<number>();
  #resuming: Promise<void> | null = null;
  /** Every request asks `isHolding`, which must not search thousands of running tasks each time. */
  #mayHaveSuspended = true;

  readonly #resumption: Resumption;

  constructor(private readonly deps: Parts<'untilQuiet'> & ResumptionDeps) {
    this.#resumption = new Resumption(deps, () => {
      if (this.result !== null || this.#suspending !== null) throw suspendedError(this.#name);
    });
  }

  get loss(): string | undefined {
    return this.#resumption.loss;
  }

  get #suspended(): Task[] {
    if (!this.#mayHaveSuspended) return [];
    const tasks = this.deps.table.alive().filter(({ record }) => record.suspended);
    this.#mayHaveSuspended = tasks.length > 0;
    return tasks;
  }

  /** The suspended tasks that requests must wait for. */
  get #waiting(): Task[] {
    return this.#suspended.filter(({ isPostponed }) => !isPostponed || this.deps.isStorageOnly);
  }

  get #name(): string {
    return this.deps.spec().drvmName;
  }

  /** No task may start, move or restart. */
  get isHolding(): boolean {
    return this.#suspending !== null || this.result !== null || this.#waiting.length > 0;
  }

  /** Why the DRVM is not ready. */
  get trouble(): Localizable | null {
    if (this.deps.isStorageOnly || this.result !== null || this.#suspending !== null) return null;
    if (this.#waiting.length === 0 && !this.#resuming) return null;
    return this.refusal ? reviveMessage(this.refusal.message, this.refusal.texts?.message) : RESUMING;
  }

  /** The primary stops. A suspension that is under way fails; checkpoints that wait stay. */
  async close(): Promise<void> {
    this.#closed.abort(new DrvsError('Cancelled', 'the container was stopped'));
    await Promise.allSettled([this.#suspending, this.#resuming]);
  }

  /** Called before each request while `isHolding`. @throws DrvsError when the request needs running tasks */
  async admit(method: DrvmMethod): Promise<void> {
    while (this.#suspending ?? this.#resuming) await Promise.allSettled([this.#suspending, this.#resuming]);
    if (this.result !== null) throw suspendedError(this.#name);
    if (this.#waiting.length === 0) return;
    // The others can resume once the task that is refused has been given up.
    if (method === 'process.kill' && !this.deps.isStorageOnly) {
      this.refusal = null;
      return;
    }
    if (discardsImage(method, this.#name, this.deps.isStorageOnly, this.refusal))
      await this.#resumption.discard(RESTORED, this.#waiting);
  }

  // ── suspending

  suspend({ timeoutMs, unlessIdle, unsaved, leaving }: SuspendParams): Promise<SuspendResult> {
    if (leaving !== undefined) this.#leaving.add(leaving);
    if (unsaved !== undefined) this.#shutdown ??= shutdownWithin(timeoutMs);
    const limitMs = timeoutMs + (unsaved === undefined ? 0 : SHUTDOWN_OVERTIME_MS);
    const closed = AbortSignal.any([this.#closed.signal, this.deps.signal]);
    this.#suspending ??= suspendWithin(this.#name, limitMs, closed, async (signal) => {
      const beganMs = performance.now();
      if (this.#waiting.length === 0 && this.#resuming) await unlessAborted(this.#resuming, signal);
      if (this.result !== null) return this.result;
      const waiting = this.#waiting.length;
      if (waiting === 0) await this.deps.untilQuiet(signal);
      const tasks = this.deps.table.alive().filter(({ state }) => state === 'running');
      if (unlessIdle && this.deps.table.alive().length === 0) return { processes: 0, bytes: 0, totalMs: 0 };
      // A resume that has not forgotten its checkpoints yet gives up.
      const { bytes, ...rest } = waiting === 0 ? await this.#save(tasks, signal) : { bytes: 0 };
      const processes = this.#suspended.length;
      this.result = { processes, bytes, totalMs: performance.now() - beganMs, ...rest };
      this.#resumption.emit('system.suspended', `${this.#name} is suspended with ${processes} processes`, {
        processes,
        bytes,
      });
      return this.result;
    }).finally(() => {
      this.#suspending = null;
      this.#shutdown = null;
      this.#leaving.clear();
    });
    return this.#suspending;
  }

  async #save(
    tasks: readonly Task[],
    signal: AbortSignal,
  ): Promise<Pick<SuspendResult, 'bytes' | 'unsaved'>> {
    const { deps } = this;
    using attempts = new DisposableStack();
    // The smallest first, in case time runs out.
    const all = tasks
      .toSorted((a, b) => a.memoryBytes - b.memoryBytes)
      .map((task): Work => ({ task, attempt: attempts.use(new Attempt(deps, task)) }));
    const unsaved: UnsavedTask[] = [];
    for (const task of tasks) task.state = 'migrating';
    try {
      await this.#freeze(all, attempts, signal);
      const store = ({ task, attempt }: Work) => attempt.call(task.index, 'checkpoint.store', {});
      await step(all, store, signal, this.#shutdown?.storeLimit);
      unsaved.push(...(await this.#endUnsaved(all, signal)));
      const retire = (each: Work) => {
        each.retiring = each.attempt.call(each.task.index, 'migration.retire', {});
        return each.retiring;
      };
      await step(all, retire, signal);
      unsaved.push(...(await this.#endUnsaved(all, signal)));
      await this.#record(all.filter(isBeingSaved));
    } catch (error) {
      await forEach(all, restoreIfRetired);
      await forEach(all, (each) => this.#revert(each));
      deps.checkpoints.collectGarbage();
      throw error;
    }
    const bytes = all.filter(isBeingSaved).reduce((sum, each) => sum + each.bytes!, 0);
    for (const { task } of all) deps.tasks.lose(task, 'suspended');
    await forEach(all, ({ task, attempt }) => attempt.discard(task.index, true));
    return { bytes, ...(unsaved.length > 0 && { unsaved }) };
  }

  async #freeze(all: readonly Work[], attempts: DisposableStack, signal: AbortSignal): Promise<void> {
    const steps = {
      newAttempt: (task: Task): Attempt => {
        task.state = 'migrating';
        return attempts.use(new Attempt(this.deps, task));
      },
      beforeDump: () => this.#requireSavable(all),
      revert: (each: Work) => this.#revert(each),
    };
    await freezeAll(all, steps, signal, this.#shutdown?.freezeLimit);
    this.#requireSavable(all);
  }

  /** @throws DrvsError naming the tasks that cannot be saved, except those that a shutdown may end */
  #requireSavable(all: readonly Work[]): void {
    const mayEnd = ({ index }: Task): boolean =>
      this.#shutdown !== null && (this.#leaving.size === 0 || this.#leaving.has(index));
    const errors = failed(all).flatMap(({ task, failure }) => (mayEnd(task) ? [] : about(task, failure)));
    if (errors.length === 0) return;
    const named = errors.slice(0, MAX_NAMED_FAILURES).map(({ texts }) => texts.message);
    if (errors.length > named.length) named.push(msg`and ${errors.length - named.length} more`);
    const cause = errors[0]!;
    throw new DrvsError(cause.code, joinMessages(named, '; '), {
      hint: cause.texts.hint
        ? cause.texts.hint
        : 'All its programs keep running. Wait until those named have exited, or end them with `drvs kill`.',
      cause,
    });
  }

  async #endUnsaved(all: readonly Work[], signal: AbortSignal): Promise<UnsavedTask[]> {
    const { tasks } = this.deps;
    this.#requireSavable(all);
    const rest = failed(all);
    if (rest.length === 0) return [];
    const unsaved = rest.map(({ task, failure }) => {
      const { pid, command, record } = task;
      return {
        pid,
        node: record.node,
        command,
        reason: failure!.message,
        restarts: task.isRecoverable,
      };
    });
    const ending = rest.map(async (each) => {
      await within(THAW_WAIT_MS, this.#revert(each));
      await tasks.giveUp(each.task, failedBy('suspension-failed', each.failure!.message));
    });
    await unlessAborted(Promise.all(ending), signal);
    return unsaved;
  }

  async #record(all: readonly Work[]): Promise<void> {
    const { table, spec } = this.deps;
    for (const { task, attempt } of all) {
      task.settleUsage();
      task.record.pinned = undefined;
      this.#mayHaveSuspended = true;
      task.record.suspended = {
        id: attempt.id,
        stops: spec().stops ?? 0,
        live: structuredClone(task.save()),
      };
    }
    await Promise.all(all.map(({ task }) => table.save(task)));
    await table.flush();
  }

  #revert(each: Work): Promise<void> {
    return revert(this.deps, each, 'suspension-failed');
  }

  // ── resuming

  /** Called when the primary has opened. It goes on until the tasks run, are given up, or the primary closes. */
  async resume(): Promise<void> {
    const { spec, isStorageOnly, nodes, peers, tasks } = this.deps;
    const signal = AbortSignal.any([this.#closed.signal, this.deps.signal]);
    for (const task of this.#suspended)
      if (task.record.suspended!.stops < (spec().stops ?? 0)) tasks.abort(task, DRVM_STOPPED);
    if (isStorageOnly) return;
    const deadline = new Deadline(AWAIT_NODES_MS);
    const isOver = (): boolean => signal.aborted || this.result !== null || this.#waiting.length === 0;
    const attempt = async (): Promise<void> => {
      const isReady = (): boolean => nodes.usable().length >= peers.all().length || isOver();
      await poll(isReady, { timeoutMs: deadline.remainingMs, intervalMs: POLL_MS });
      if (!isOver()) await this.#resumption.restore(this.#waiting, signal);
    };
    while (!isOver()) {
      this.#resuming = attempt().catch((error: unknown) => {
        if (isOver()) return;
        const refusal = refusalOf(this.#name, DrvsError.from(error));
        if (refusal.code !== this.refusal?.code)
          this.#resumption.emit('system.resume-failed', refusal.message);
        this.refusal = refusal;
      });
      await this.#resuming;
      this.#resuming = null;
      if (!isOver()) await sleep(RESUME_RETRY_MS, null, { ref: false });
    }
    this.refusal = null;
    await this.#resumption.retryPostponed(signal);
  }
}

function shutdownWithin(timeoutMs: number): Shutdown {
  const after = (ms: number): AbortSignal => {
    const limit = new AbortController();
    const late = new DrvsError('Timeout', msg`it was not saved within ${Math.ceil(ms / 1000)} s`);
    setTimeout(() => limit.abort(late), ms).unref();
    return limit.signal;
  };
  return {
    freezeLimit: after(timeoutMs * FREEZE_SHARE),
    storeLimit: after(timeoutMs),
  };
}
