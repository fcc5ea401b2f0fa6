/**
 * Restores suspended tasks: reserve ─▶ restore and hold ─▶ forget the checkpoints ─▶ release, each step for all before the next.
 *
 * A task that no node can restore is postponed, so that it keeps nobody out of the DRVM. It keeps its checkpoint, shows as waiting
 * with the reason, and is tried again until it runs or is killed.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import { unlessAborted } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import { RESUME_RETRY_MS } from '../../driver/suspension.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { Attempt, type AttemptDeps } from './attempt.js';
import type { Checkpoints } from './checkpoints.js';
import type { Freeze } from './freeze.js';
import { about, forEach } from './several-tasks.js';

/** The pause between attempts at postponed tasks doubles up to this. */
const MAX_RETRY_MS = 300_000;
/** These say nothing about the task, so all tasks wait for the next attempt together. */
const TRANSIENT: readonly DrvsError['code'][] = ['NodeUnreachable', 'OperationUnderWay', 'Cancelled'];

interface Work {
  readonly task: Task;
  attempt: Attempt;
  failure?: DrvsError;
}

export type ResumptionDeps = Parts<
  'table' | 'nodes' | 'launcher' | 'spec' | 'emit' | 'track' | 'acceptsWork' | 'isStorageOnly'
> &
  AttemptDeps & { freeze: Freeze; checkpoints: Checkpoints };

export class Resumption {
  /** Why this primary has started without a task whose checkpoint was damaged. */
  loss: string | undefined;

  /** @param requireWanted throws if the DRVM is being suspended again */
  constructor(
    private readonly deps: ResumptionDeps,
    private readonly requireWanted: () => void,
  ) {}

  get #name(): string {
    return this.deps.spec().drvmName;
  }

  /** @throws DrvsError, and then all of them are still suspended */
  async restore(tasks: readonly Task[], signal: AbortSignal): Promise<void> {
    const { deps } = this;
    const beganMs = performance.now();
    using attempts = new DisposableStack();
    const all = tasks.map((task): Work => {
      task.state = 'starting';
      return { task, attempt: attempts.use(new Attempt(deps, task)) };
    });
    const healthy = (): Work[] => all.filter(({ failure }) => failure === undefined);
    try {
      for (const each of all) await noteFailure(each, this.#reserve(each, attempts), signal);
      await forEach(healthy(), (each) => noteFailure(each, load(each), signal));
      for (const { attempt } of all) attempt.requireCurrent();
      this.requireWanted();
    } catch (error) {
      await this.#putBack(all);
      throw error;
    }
    const [restored, failed] = [healthy(), all.filter(({ failure }) => failure)];
    for (const { task } of restored) task.record.suspended = undefined;
    const settled = this.#settle(failed);
    const forgotten = Promise.all([settled, ...restored.map(({ task }) => deps.table.save(task))]).then(() =>
      deps.nodes.route(),
    );
    await Promise.allSettled([forgotten]);
    await forEach(restored, (each) => this.#release(each, forgotten));
    deps.checkpoints.collectGarbage();
    if (restored.length === 0) return;
    const data = { processes: restored.length, totalMs: Math.round(performance.now() - beganMs) };
    this.emit('system.resumed', `${this.#name} has resumed ${restored.length} processes`, data);
  }

  /** Goes on until no task is postponed, or `signal` aborts. */
  async retryPostponed(signal: AbortSignal): Promise<void> {
    const { deps } = this;
    const postponed = (): Task[] => deps.table.alive().filter(({ isPostponed }) => isPostponed);
    for (
      let pauseMs = RESUME_RETRY_MS;
      postponed().length > 0;
      pauseMs = Math.min(2 * pauseMs, MAX_RETRY_MS)
    ) {
      await sleep(pauseMs, null, { ref: false });
      if (signal.aborted) return;
      if (!deps.acceptsWork()) continue;
      const restoring = deps.freeze.outside(() => this.restore(postponed(), signal));
      await deps.track(restoring).catch(logFailure('resuming postponed tasks'));
    }
  }

  async #putBack(all: readonly Work[]): Promise<void> {
    for (const { task } of all) this.deps.tasks.lose(task, 'suspended');
    await forEach(all, ({ task, attempt }) => attempt.discard(task.index, true));
  }

  /** Postpones them, durably, before any other task runs. A task whose checkpoint is damaged is given up, unless that would restart a job. */
  async #settle(failed: readonly Work[]): Promise<void> {
    const damaged = failed.filter(
      ({ task, failure }) => failure!.code === 'StorageDamaged' && !task.record.reservation,
    );
    for (const { task, failure } of failed.filter((each) => !damaged.includes(each))) {
      const { message, hint = '' } = about(task, failure);
      const text = `${this.#name} runs without ${message}. It is kept and tried again, until \`drvs kill\` ends it. ${hint}`;
      if (!task.isPostponed) this.emit('system.resume-failed', text.trim());
      task.record.suspended!.postponed = failure!.message;
    }
    await Promise.all([this.#putBack(failed), ...failed.map(({ task }) => this.deps.table.save(task))]);
    for (const { task, failure } of damaged.filter(({ task }) => task.state !== 'ended')) {
      this.loss = about(task, failure).message;
      await this.discard(this.loss, [task]);
    }
  }

  /** On its own node if that takes it, else where most memory is free. */
  async #reserve(work: Work, attempts: DisposableStack): Promise<void> {
    const { task } = work;
    const { record, index: own } = task;
    const ownName = record.node;
    const nodes = this.deps.nodes
      .usable()
      .sort((a, b) => Number(b.index === own) - Number(a.index === own) || b.freeBytes - a.freeBytes);
    let refusal: unknown;
    for (const { index, name } of nodes) {
      const { attempt } = work;
      Object.assign(record, { index, node: name });
      try {
        await attempt.call(index, 'checkpoint.reserve', {
          task: attempt.identity,
          stored: record.suspended!.id,
        });
        return;
      } catch (error) {
        refusal ??= error;
        if (attempt.isObsolete || DrvsError.from(error).code === 'StorageDamaged') throw error;
        await attempt.discard(index, true);
        work.attempt = attempts.use(new Attempt(this.deps, task));
      }
    }
    Object.assign(record, { index: own, node: ownName });
    throw refusal ?? this.deps.peers.unreachable(own);
  }

  async #release({ task, attempt }: Work, forgotten: Promise<void>): Promise<void> {
    const { tasks, launcher } = this.deps;
    try {
      await forgotten;
      await attempt.call(task.index, 'migration.release', {});
      await attempt.connect();
      attempt.requireCurrent();
    } catch (error) {
      if (!attempt.isObsolete) tasks.lose(task, notResumed(DrvsError.from(error).message));
      return attempt.discard(task.index, true);
    }
    task.state = 'running';
    task.changes.notify();
    if (task.streams.inputOffset !== null) launcher.feed(task, task.streams.inputOffset);
    await attempt.discard(task.index, false);
  }

  /** The tasks are lost, as with their nodes. A restore of the files also ends those that would start again. */
  async discard(reason: string, discarded: readonly Task[]): Promise<void> {
    const { tasks, table, checkpoints, isStorageOnly } = this.deps;
    for (const task of discarded) {
      task.record.suspended = undefined;
      task.state = 'starting';
      if (isStorageOnly) tasks.abort(task, notResumed(reason));
      else tasks.lose(task, notResumed(reason));
    }
    checkpoints.collectGarbage();
    const lacking = table.alive().some((task) => !discarded.includes(task))
      ? 'one of its programs'
      : 'its programs';
    this.emit('system.resume-failed', `${this.#name} starts without ${lacking}: ${reason}`);
    await table.flush().catch(isStorageOnly ? undefined : logFailure('storing the task table'));
  }

  emit(kind: `system.${'suspended' | 'resumed' | 'resume-failed'}`, text: string, data = {}): void {
    const { peers, emit } = this.deps;
    emit({ kind, pid: null, node: peers.nameOf(peers.self), text, data });
  }
}

const notResumed = (reason: string): string => `node lost: the DRVM could not be resumed: ${reason}`;

function load({ task, attempt }: Work): Promise<unknown> {
  const params = { stored: task.record.suspended?.id ?? '', isLate: task.isPostponed };
  return attempt.watch([task.index], attempt.load(task.index, params));
}

/** @throws DrvsError unless the failure is the task's own */
async function noteFailure(work: Work, step: Promise<unknown>, signal: AbortSignal): Promise<void> {
  try {
    await unlessAborted(step, signal);
  } catch (error) {
    work.failure = DrvsError.from(error);
    if (signal.aborted || work.attempt.isObsolete || TRANSIENT.includes(work.failure.code))
      throw about(work.task, error);
  }
}
