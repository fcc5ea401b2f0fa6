/** `run --checkpoint-every` at the primary: saves tasks to the pool, and resumes them once recovery.ts knows the old copy is gone. */
import { DrvsError, type Localizable, textFields } from '@drvs/contracts';
import { logFailure } from '../../driver/log-failure.js';
import { endingOfSignal, failedBy } from '../../processes/ending.js';
import { SIGKILL } from '../../processes/signals.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import { leastLoaded, type NodeLoad } from '../../supervisor/primary/placement.js';
import type { Task } from '../../supervisor/primary/task.js';
import { lossOf, type OutputMark } from '../../supervisor/state/task-record.js';
import { Attempt, type AttemptDeps, notePinned } from './attempt.js';
import type { Freeze } from './freeze.js';
import { Restoration } from './restoration.js';
import { StoredCheckpoints } from './stored-checkpoints.js';
import type { Turns } from './turns.js';

const CHECK_EVERY_MS = 500;
/** After a checkpoint has failed, or a node has refused to resume a task. */
const RETRY_MS = 30_000;
/** Then the checkpoint is given up. A node that refuses before it tries does not count. */
const MAX_FAILED_RESTORES = 3;

interface Schedule {
  /** By the wall clock. Infinite while one is being taken. */
  dueAt: number;
  /** The latest that was reported; it is not reported again. */
  failure?: string;
  failedRestores: number;
  /** By node, when it may be asked again to resume the task. */
  readonly refusals: Map<number, number>;
}

interface Saved {
  /** When the task was frozen. */
  readonly at: number;
  readonly output: OutputMark;
}

type CheckpointDeps = Parts<
  'table' | 'nodes' | 'files' | 'stateFolder' | 'track' | 'announce' | 'acceptsWork' | 'spec'
> &
  AttemptDeps & { freeze: Freeze };

export class Checkpoints {
  readonly #stored: StoredCheckpoints;
  readonly #schedules = new Map<Task, Schedule>();
  /** Being written, or not yet replaced in the durable record. */
  readonly #inUse = new Set<string>();
  /** Periodic checkpoints taken since the last complete collection. No slice restores from one unasked. */
  readonly #periodic = new Set<string>();
  #isCollectionPartial = false;
  #hasGarbage = true;

  constructor(
    private readonly deps: CheckpointDeps,
    private readonly turns: Turns,
  ) {
    this.#stored = new StoredCheckpoints(deps.stateFolder, deps.files.shell);
    const timer = setInterval(() => this.#check(), CHECK_EVERY_MS).unref();
    deps.signal.addEventListener('abort', () => clearInterval(timer));
  }

  /** Stored checkpoints that no task names any more go at the next check. */
  collectGarbage(): void {
    this.#hasGarbage = true;
  }

  /** Keeps a checkpoint that is being stored, and that no record names yet. */
  keep(id: string): Disposable {
    this.#inUse.add(id);
    return {
      [Symbol.dispose]: () => {
        this.#inUse.delete(id);
        this.#hasGarbage = true;
      },
    };
  }

  /** How many tasks are held, or have failed to take their first checkpoint, or a later one more than once. */
  get failing(): number {
    return this.deps.table.alive().filter(({ record: { checkpoints } }) => {
      return checkpoints?.held || (checkpoints?.failures?.count ?? 0) > (checkpoints?.last ? 1 : 0);
    }).length;
  }

  #scheduleOf(task: Task): Schedule {
    const { checkpoints, startedAt } = task.record;
    const dueAt = (checkpoints?.last?.at ?? startedAt) + (checkpoints?.everySeconds ?? 0) * 1_000;
    return this.#schedules.getOrInsertComputed(task, () => ({
      dueAt,
      failedRestores: 0,
      refusals: new Map(),
    }));
  }

  #check(): void {
    const { deps } = this;
    if (!deps.acceptsWork()) return;
    for (const task of deps.table.alive().filter(({ record }) => record.checkpoints)) {
      const schedule = this.#scheduleOf(task);
      if (task.state !== 'running' || !deps.nodes.hasJoined(task.index) || schedule.dueAt > Date.now())
        continue;
      schedule.dueAt = Number.POSITIVE_INFINITY;
      deps.track(this.turns.take(task, () => this.#take(task, schedule))).catch(logFailure('a checkpoint'));
    }
    for (const task of this.#schedules.keys()) {
      if (task.state === 'ended') this.#hasGarbage = this.#schedules.delete(task);
    }
    if (!this.#hasGarbage && (!this.#isCollectionPartial || this.#awaitsSlice)) return;
    this.#hasGarbage = false;
    this.#isCollectionPartial = false;
    const named = () =>
      deps.table
        .alive()
        .flatMap(({ record }) => [
          record.checkpoints?.last?.id,
          record.queued?.checkpoint,
          record.suspended?.id,
        ])
        .filter((id) => id !== undefined);
    const removing = this.#stored.removeAllBut(
      () => this.#kept(named()),
      () => deps.table.settle(deps.signal),
    );
    deps.track(removing).catch(logFailure('removing old checkpoints'));
  }

  /** A slice that has ended a saved task, and lost its primary before the record, restores it from the pool when it joins. */
  get #awaitsSlice(): boolean {
    const { table, nodes } = this.deps;
    return table.alive().some(({ state, index }) => state !== 'lost' && !nodes.hasJoined(index));
  }

  #kept(named: readonly string[]): Pick<ReadonlySet<string>, 'has'> {
    const kept = new Set([...this.#inUse, ...named]);
    this.#isCollectionPartial = this.#awaitsSlice;
    if (this.#isCollectionPartial) return { has: (id) => kept.has(id) || !this.#periodic.has(id) };
    this.#periodic.clear();
    return kept;
  }

  /** The interval runs from its end, so that a slow pool cannot keep the task frozen. */
  async #take(task: Task, schedule: Schedule): Promise<void> {
    const { record, index } = task;
    const everyMs = record.checkpoints!.everySeconds * 1_000;
    if (task.state !== 'running') {
      schedule.dueAt = Date.now();
      return;
    }
    using attempt = new Attempt(this.deps, task);
    this.#inUse.add(attempt.id);
    this.#periodic.add(attempt.id);
    try {
      const saved = await this.#save(task, attempt);
      await attempt.call(index, 'checkpoint.store', {});
      await task.log.flush();
      await this.#record(task, attempt, saved);
      Object.assign(schedule, { dueAt: Date.now() + everyMs, failure: undefined, failedRestores: 0 });
    } catch (error) {
      schedule.dueAt = Date.now() + Math.min(everyMs, RETRY_MS);
      if (attempt.isObsolete) return;
      notePinned(task, error);
      const reason = DrvsError.from(error).texts.message;
      const count = (record.checkpoints!.failures?.count ?? 0) + 1;
      record.checkpoints!.failures = { count, ...textFields('reason', reason) };
      this.deps.table.saveLater(task);
      this.#reportOnce(task, `${task.command} has no new checkpoint: ${reason}`);
    } finally {
      await attempt.discard(index, false);
      this.#inUse.delete(attempt.id);
      this.#hasGarbage = true;
    }
  }

  async #save(task: Task, attempt: Attempt): Promise<Saved> {
    await attempt.call(task.index, 'migration.prepare', { task: attempt.identity });
    const at = Date.now();
    let failure: unknown;
    let output: OutputMark | undefined;
    try {
      await attempt.disconnect();
      output = task.markOutput();
      await attempt.watch([task.index], attempt.call(task.index, 'checkpoint.save', {}));
    } catch (error) {
      failure = error;
    }
    try {
      if (failure !== undefined) await attempt.call(task.index, 'migration.revert', {});
      await attempt.connect();
    } catch (error) {
      if (!attempt.isObsolete)
        this.deps.tasks.lose(task, failedBy('checkpoint-failed', DrvsError.from(error).message));
      throw error;
    }
    if (failure !== undefined) throw failure;
    return { at, output: output! };
  }

  async #record(task: Task, attempt: Attempt, { at, output }: Saved): Promise<void> {
    attempt.requireCurrent();
    const { record } = task;
    const former = record.checkpoints!.last?.id ?? '';
    const notices = record.checkpoints!.last?.output?.notices.filter(([, end]) => end > output.stderr) ?? [];
    this.#inUse.add(former);
    record.checkpoints!.last = { id: attempt.id, at, output: { ...output, notices } };
    record.checkpoints!.failures = undefined;
    record.pinned = undefined;
    await this.deps.table.save(task);
    this.#inUse.delete(former);
  }

  #reportOnce(task: Task, text: string): void {
    const schedule = this.#scheduleOf(task);
    // CRIU's reasons contain pids and inode numbers.
    const kind = text.replace(/[0-9a-fx]*\d[0-9a-f]*/g, '');
    if (schedule.failure !== kind) this.deps.announce('process.migration-failed', task, text);
    schedule.failure = kind;
  }

  /** For a lost task of which no copy can be running. It stays lost while it is held, and until some node takes it. */
  resume(task: Task): void {
    if (task.record.checkpoints!.held) return;
    const { refusals } = this.#scheduleOf(task);
    const nodes = this.deps.nodes.usable().filter(({ index }) => (refusals.get(index) ?? 0) <= Date.now());
    let node: NodeLoad;
    try {
      node = leastLoaded(nodes);
    } catch {
      // `ps` shows that it waits for a node.
      return;
    }
    void this.deps.track(this.#resume(task, node));
  }

  /** Lets a held task resume, and repeat its work since the checkpoint. */
  async release(task: Task): Promise<void> {
    if (!task.record.checkpoints?.held) return;
    Object.assign(task.record.checkpoints, { held: undefined, isReleased: true });
    await this.deps.table.save(task);
  }

  async #resume(task: Task, { index, name }: NodeLoad): Promise<void> {
    const { deps } = this;
    const { restart, checkpoints } = task.record;
    const last = checkpoints!.last!;
    task.startAgainOn({ index, name });
    using restoration = new Restoration(deps, [task]);
    const checkpoint = {
      stored: last.id,
      unchangedSinceMs: restart || checkpoints!.isReleased ? undefined : last.at,
    };
    let wasTried = false;
    try {
      const isCompared = await task.expectRepeat(last.output);
      await deps.table.save(task);
      await deps.freeze.outside(async () => {
        await restoration.hold({
          checkpointOf: () => checkpoint,
          // Failures count toward giving up the checkpoint, which a slow pool must not cause.
          awaitsStalls: true,
          onFailure({ failure }, step) {
            wasTried = step === 'restore';
            throw failure;
          },
        });
        if (!isCompared && last.output) {
          task.supersedeOutput(last.output);
          await deps.table.save(task);
        }
        await restoration.release({
          onRunning: () => this.#resumed(task, last.at),
          onFailure: (_, error) => this.#resumeFailed(task, error, true),
        });
      }, task);
    } catch (error) {
      if (!restoration.isObsolete) this.#resumeFailed(task, DrvsError.from(error), wasTried);
      await restoration.discard();
    }
  }

  #resumed(task: Task, checkpointAt: number): void {
    const { deps } = this;
    const { record, command } = task;
    const lost = record.lost!;
    task.state = 'running';
    record.lost = undefined;
    record.checkpoints!.isReleased = undefined;
    this.#scheduleOf(task).dueAt = Date.now() + record.checkpoints!.everySeconds * 1_000;
    task.changes.notify();
    deps.table.saveLater(task);
    void deps.nodes.route();
    const text = `${command} resumed on ${record.node} from its checkpoint of ${new Date(checkpointAt).toISOString()}: ${lost}`;
    deps.announce('process.restarted', task, text, { command, lost });
  }

  #resumeFailed(task: Task, error: DrvsError, wasTried: boolean): void {
    if (error.details?.hasChanges) {
      this.#hold(task, error.texts.message);
      return;
    }
    const { record, command } = task;
    const [lost, schedule] = [lossOf(record), this.#scheduleOf(task)];
    this.#reportOnce(task, `${command} cannot resume on ${record.node}: ${error.message}`);
    if (wasTried) schedule.failedRestores++;
    else schedule.refusals.set(task.index, Date.now() + RETRY_MS);
    if (error.code === 'StorageDamaged' || schedule.failedRestores >= MAX_FAILED_RESTORES) {
      record.checkpoints!.last = undefined;
      this.#hasGarbage = true;
    }
    const reason = lossOf(record, `, and it could not be resumed: ${error.message}`);
    if (task.isRecoverable) this.deps.tasks.lose(task, lost);
    else this.deps.tasks.end(task, endingOfSignal(SIGKILL, reason), lost);
  }

  /** The notice also goes to the task's standard error, where an attached `drvs run` shows it. */
  #hold(task: Task, reason: Localizable): void {
    const { tasks, spec, announce } = this.deps;
    const { record, pid } = task;
    const [kill, at] = [`drvs kill ${spec().drvmName} ${pid}`, new Date(record.checkpoints!.last!.at)];
    const text =
      `process ${pid} is held after a failure (${record.lost}): ${reason}, so a resume could write results twice. ` +
      `\`${kill} CONT\` resumes it from ${at.toISOString()}, and \`${kill}\` ends it.`;
    Object.assign(record.checkpoints!, textFields('held', reason));
    task.notice(text);
    tasks.lose(task, lossOf(record));
    announce('process.migration-failed', task, text);
  }
}
