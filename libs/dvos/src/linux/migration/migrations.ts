/** `process.migrate` at the primary: it carries out the steps of move-protocol.ts, and reports the outcome. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  DrvsError,
  type Localizable,
  type MigrationMode,
  type MigrationResult,
  msg,
  TASK_PRE_COPY_FROM_MIB,
  type TaskProfile,
} from '@drvs/contracts';
import { logFailure } from '../../driver/log-failure.js';
import { failedBy } from '../../processes/ending.js';
import { askIdleLoginToLeave } from '../../supervisor/interactive/logins.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { Attempt, type AttemptDeps, notePinned, pinnedBy } from './attempt.js';
import type { Freeze } from './freeze.js';
import { MoveGuard } from './move-guard.js';
import { type MoveOutcome, type MoveSteps, runMove } from './move-protocol.js';
import { PreCopyFailed, preCopy } from './pre-copy.js';
import type { Turns } from './turns.js';

const MAX_REMEMBERED = 1_024;
/** Some obstacles last only a moment: a connection that waits to be accepted, a lock that was not foreseen. */
const MAX_DUMPS = 4;

/** For a step after which the target has the only copy. Together they outlast a restart of an agent or a broken link. */
const REPEAT_DELAYS_MS = [500, 1_000, 2_000, 4_000, 8_000, 16_000];

interface Move {
  readonly task: Task;
  readonly source: number;
  readonly target: number;
  bytes: number;
  /** The pre-copies and the final copy. */
  rounds: number;
  pauseMs: number;
  readonly guard: MoveGuard;
  /** Unless the user has chosen, the first check decides. */
  mode: MigrationMode | undefined;
  readonly onStall: MoveRequest['onStall'];
}

interface MoveRequest {
  readonly mode: MigrationMode | undefined;
  /** Fails the request early, while the move waits for a step that it cannot roll back. */
  onStall(error: DrvsError): void;
}

type MigrationDeps = Parts<'table' | 'nodes' | 'announce' | 'isStopping'> &
  AttemptDeps & {
    freeze: Freeze;
    /** Why the task's job must not run on that node; undefined if it may. */
    whyExcluded(task: Task, node: string): Localizable | undefined;
  };

export class Migrations {
  readonly #byKey = new Map<string, { pid: number; to: string; result: Promise<MigrationResult> }>();

  constructor(
    private readonly deps: MigrationDeps,
    private readonly turns: Turns,
  ) {}

  /** The same key gives the same response. The move goes on if its caller disappears. */
  migrate(pid: number, to: string, requestKey: string, mode?: MigrationMode): Promise<MigrationResult> {
    const known = this.#byKey.get(requestKey);
    if (known?.pid === pid && known.to === to) return known.result;
    if (known !== undefined) {
      throw new DrvsError(
        'StateConflict',
        msg`the request key ${requestKey} was used for another migration`,
        {
          hint: 'Use a different key for each migration.',
        },
      );
    }
    const [task, target] = [this.deps.table.known(pid), this.deps.peers.indexOf(to)];
    const startedMs = performance.now();
    const stall = Promise.withResolvers<never>();
    const moving = this.#start(task, target, { mode, onStall: stall.reject });
    const result = Promise.race([moving, stall.promise]).then((move) => ({
      ...move,
      totalMs: performance.now() - startedMs,
    }));
    this.#byKey.set(requestKey, { pid, to, result });
    if (this.#byKey.size > MAX_REMEMBERED) this.#byKey.delete(this.#byKey.keys().next().value!);
    return result;
  }

  #start(task: Task, target: number, request: MoveRequest): Promise<MigrationResult> {
    if (task.record.ending) throw alreadyExited(task);
    if (task.destination !== undefined) {
      throw new DrvsError('MigrationUnderWay', msg`process ${task.pid} is already migrating`, {
        hint: 'Wait for that migration to finish, then try again.',
      });
    }
    this.#requireMovable(task, target);
    this.#requireUnreserved(task, target);
    task.destination = target;
    return this.turns
      .take(task, () => this.#move(task, target, request))
      .finally(() => {
        task.destination = undefined;
      });
  }

  #requireMovable(task: Task, target: number): void {
    const { pid, state, record } = task;
    if (record.ending) throw alreadyExited(task);
    if (this.deps.isStopping()) throw new DrvsError('StateConflict', 'the DRVM is stopping');
    if (state !== 'running') {
      throw new DrvsError(
        'StateConflict',
        msg`process ${pid} is ${state === 'lost' ? 'waiting to start again' : 'still starting'}`,
      );
    }
    if (task.index === target)
      throw new DrvsError('InvalidInput', msg`process ${pid} is already on that node`, { field: 'to' });
    if (!this.deps.nodes.hasJoined(task.index)) throw this.deps.peers.unreachable(task.index);
    const exclusion = this.deps.whyExcluded(task, this.deps.nodes.require(target).name);
    if (exclusion)
      throw new DrvsError('MigrationFailed', msg`process ${pid} was not migrated: ${exclusion}`, {
        hint: 'Choose a node that its job may use.',
      });
  }

  /** The target's agent checks what tasks use now. Jobs may still grow into what they have reserved. */
  #requireUnreserved(task: Task, target: number): void {
    const { nodes, table } = this.deps;
    const { name, memoryLimitBytes } = nodes.require(target);
    const there = table
      .alive()
      .filter((each) => each.state !== 'lost' && (each.index === target || each.destination === target));
    if (![task, ...there].some(({ record }) => record.reservation)) return;
    if ([task, ...there].reduce((sum, { committedBytes }) => sum + committedBytes, 0) <= memoryLimitBytes)
      return;
    throw new DrvsError(
      'MigrationFailed',
      msg`${name} has no room for process ${task.pid}, counting the memory that jobs have reserved`,
      {
        hint: 'Choose another node, or wait until a job there has ended.',
      },
    );
  }

  async #move(task: Task, target: number, request: MoveRequest): Promise<MigrationResult> {
    const startedMs = performance.now();
    const guard = new MoveGuard(this.deps, this.turns, task);
    const move: Move = {
      ...request,
      task,
      guard,
      source: task.index,
      target,
      bytes: 0,
      rounds: 1,
      pauseMs: 0,
    };
    const [from, to] = [task.record.node, this.deps.peers.nameOf(target)];
    let formerFailure: string | undefined;
    for (let rounds = 1; ; rounds++) {
      this.#requireMovable(task, target);
      using attempt = new Attempt(this.deps, task);
      const outcome = await runMove(this.#steps(move, attempt)).finally(() => guard.end());
      if (outcome.kind !== 'moved') {
        const failure = this.#settleFailure(task, attempt, outcome);
        const { details, message } = DrvsError.from(outcome.error);
        guard.learn(DrvsError.from(outcome.error));
        // One round bounds the time. If it fails, as for lack of room, the task moves without it.
        if (move.mode === 'pre-copy' && mayBeDueToPreCopy(outcome) && !attempt.isObsolete) {
          logFailure(`pre-copying task ${task.pid}`)(outcome.error);
          move.mode = 'stop-and-copy';
          continue;
        }
        // A restore costs a whole pause, so one that has gone wrong twice in the same way is not tried again.
        const isLasting = details?.stage !== undefined && message === formerFailure;
        formerFailure = message;
        if (outcome.kind === 'stayed' && pinnedBy(outcome.error) && rounds < MAX_DUMPS && !isLasting)
          continue;
        if (outcome.kind === 'stayed' && pinnedBy(outcome.error)) await askIdleLoginToLeave(task);
        throw this.#report(task, failure, outcome.error);
      }
      const { bytes, pauseMs } = move;
      task.record.pinned = undefined;
      if (!attempt.isObsolete) this.deps.tasks.finishMove(task);
      const text = `moved from ${from} to ${to}: ${bytes} bytes, ${pauseMs.toFixed(1)} ms pause${move.mode === 'pre-copy' ? ' after a pre-copy' : ''}${guard.summary}`;
      this.deps.announce('process.migrated', task, text, { from, to, pauseMs, bytes });
      return {
        pid: task.pid,
        from,
        to,
        bytes,
        pauseMs,
        totalMs: performance.now() - startedMs,
        rounds: move.rounds,
      };
    }
  }

  #steps(move: Move, attempt: Attempt): MoveSteps {
    const { tasks, table } = this.deps;
    const { task, source, target, guard } = move;
    let [pausedAtMs, isCommitted, awaitsLocks, isStreamed] = [0, false, false, false];
    const onStall = (error: DrvsError): void => move.onStall(this.#report(task, staysPaused(task, error)));
    return {
      async check() {
        const profile = await attempt.call(source, 'migration.prepare', {
          task: attempt.identity,
          mayStream: true,
          freezesLate: true,
        });
        isStreamed = profile.isStreamed === true;
        await guard.prepare(profile);
        move.mode = modeOf(profile, move.mode);
        const isPreCopy = move.mode === 'pre-copy';
        const room = isPreCopy ? { ...profile, largeProcessBytes: [] } : profile;
        await attempt.call(target, 'migration.reserve', { task: attempt.identity, profile: room });
        const copied = isPreCopy ? await preCopy(move, attempt, profile) : [];
        move.bytes = copied.reduce((sum, bytes) => sum + bytes, 0);
        move.rounds = copied.length + 1;
        await guard.beforePause();
      },
      async begin() {
        attempt.requireCurrent();
        await tasks.beginMove(task, target);
        pausedAtMs = performance.now();
        await attempt.disconnect();
      },
      async transfer() {
        const receiving = attempt.call(target, 'migration.receive', { source, defersLocks: true });
        const received = await attempt.watch([source, target], receiving);
        move.bytes += received.bytes;
        awaitsLocks = received.awaitsLocks === true;
      },
      async freeze() {
        if (awaitsLocks) await guard.beforeHandover();
      },
      async retire() {
        await attempt.watch([source], attempt.call(source, 'migration.retire', {}));
      },
      async lock() {
        if (awaitsLocks) await attempt.watch([target], attempt.call(target, 'migration.lock', {}));
      },
      async commit() {
        attempt.requireCurrent();
        tasks.commitMove(task);
        try {
          await table.save(task);
        } catch (error) {
          // Committing again exchanges the two nodes back.
          if (!attempt.isObsolete) tasks.commitMove(task);
          throw error;
        } finally {
          isCommitted = task.index === target;
        }
      },
      async mayRepeat(nth) {
        const delayMs = REPEAT_DELAYS_MS[nth - 1];
        if (!isStreamed || delayMs === undefined || attempt.isObsolete) return false;
        await sleep(delayMs);
        return !attempt.isObsolete;
      },
      async release() {
        const thawing = guard.end();
        try {
          await attempt.watchToEnd(target, attempt.call(target, 'migration.release', {}), onStall);
          move.pauseMs = performance.now() - pausedAtMs;
          await attempt.connect();
        } finally {
          await thawing;
        }
      },
      async revert() {
        const reverting = attempt.call(source, 'migration.revert', {});
        if ((await attempt.watchToEnd(source, reverting, onStall)).isRestored) task.settleUsage();
        await attempt.connect();
      },
      discard: (node) =>
        attempt.discard(node === 'source' ? source : target, isCommitted === (node === 'source')),
    };
  }

  /** Leaves the task running, lost or ended. @returns the caller's error */
  #settleFailure(task: Task, attempt: Attempt, outcome: Exclude<MoveOutcome, { kind: 'moved' }>): DrvsError {
    const { pid, record } = task;
    const { tasks, signal } = this.deps;
    signal.throwIfAborted();
    const error = DrvsError.from(outcome.error);
    if (outcome.kind !== 'lost' && !attempt.isObsolete) {
      tasks.finishMove(task);
      const hint = `It keeps running on ${record.node}. ${error.hint ?? ''}`.trim();
      return new DrvsError('MigrationFailed', msg`process ${pid} was not migrated: ${error.texts.message}`, {
        hint,
      });
    }
    if (!attempt.isObsolete) {
      const cause =
        outcome.kind === 'lost' && outcome.on === 'source'
          ? `${DrvsError.from(outcome.cause).message}; then `
          : '';
      tasks.lose(task, failedBy('migration-failed', `${cause}on ${record.node}, ${error.message}`));
    }
    if (attempt.isCutOff && task.state === 'running') {
      return new DrvsError(
        'MigrationFailed',
        msg`the link to ${record.node} was lost while process ${pid} migrated`,
        {
          hint: 'It continues there if that node returns. See `drvs ps`.',
        },
      );
    }
    const reason = record.lost ?? record.ending?.reason;
    if (record.ending && !reason) throw alreadyExited(task);
    return new DrvsError(
      'MigrationFailed',
      msg`process ${pid} was lost during its migration: ${reason ?? 'its node failed'}`,
      {
        hint: record.ending
          ? 'Start it again. `--checkpoint-every` lets a task survive this.'
          : 'It starts again by itself.',
      },
    );
  }

  #report(task: Task, failure: DrvsError, cause?: unknown): DrvsError {
    if (cause && task.state === 'running' && notePinned(task, cause)) this.deps.table.saveLater(task);
    this.deps.announce('process.migration-failed', task, failure.message);
    return failure;
  }
}

function modeOf({ canPreCopy, memoryBytes }: TaskProfile, wanted: MigrationMode | undefined): MigrationMode {
  const isWanted = wanted ? wanted === 'pre-copy' : memoryBytes >= TASK_PRE_COPY_FROM_MIB * 1_048_576;
  return canPreCopy && isWanted ? 'pre-copy' : 'stop-and-copy';
}

const mayBeDueToPreCopy = ({ kind, error }: Exclude<MoveOutcome, { kind: 'moved' }>): boolean =>
  error instanceof PreCopyFailed ||
  (kind === 'stayed' &&
    (!pinnedBy(error) || DrvsError.from(error).details?.stage === 'restore') &&
    ['MigrationFailed', 'InsufficientResources'].includes(DrvsError.from(error).code));

const staysPaused = ({ pid }: Task, { texts }: DrvsError): DrvsError =>
  new DrvsError('Timeout', msg`process ${pid} is paused in its migration: ${texts.message}`, {
    hint: 'Remove the cause, and see its state with `drvs ps`. `drvs kill` ends it.',
    details: { isStalled: true },
  });

const alreadyExited = ({ pid, record }: Task): DrvsError =>
  new DrvsError('NotFound', msg`process ${pid} has already exited (exit code ${record.ending?.exitCode})`);
