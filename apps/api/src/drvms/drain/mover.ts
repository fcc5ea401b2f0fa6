import {
  DrvsError,
  type ErrorCode,
  hasNativeTasks,
  type Localizable,
  type MigrationMode,
  type MigrationResult,
  msg,
  type ProcessRow,
  reviveMessage,
} from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import { type Clock, MONOTONIC_CLOCK, retry } from '../../operations/retry.js';
import { reworded } from '../../operations/reworded.js';
import { TRANSIENT_ERRORS } from '../../platform/background-jobs/transient-errors.js';
import { primarySliceOf } from '../model/primary-slice.js';
import type { SpecifiedDrvm } from '../specs/container-spec.js';
import type { DrvmAccess, MoveOptions } from './drvm-access.js';
import { moveGroupsOf } from './move-groups.js';
import { addMoves, NOTHING_MOVED, type SliceMove } from './slice-move.js';

/** Per batch. The primary shares its own turns between all batches and people. */
const MIGRATIONS_AT_ONCE = 4;
/** A migration is also rolled back when a slow node runs out of time, or its target restarts. */
const MAX_ATTEMPTS = 3;
/** A primary reports a task's move that has stalled, so one that goes on is only slow. This bounds the wait for it. */
const MAX_OVERTIME_MS = 3_600_000;
/** Between the checks that a slow move is still wanted, and that its primary responds. */
const OVERTIME_CHECK_MS = 30_000;
/** The process has ended or cannot move yet. A caller that needs an empty node lists its processes again. */
const SKIPPED_IN_BATCH: readonly ErrorCode[] = ['NotFound', 'StateConflict'];

export type Move = {
  pid: number;
  /** Missing in operations that early releases stored. */
  from?: string;
  to: string;
  mode?: MigrationMode;
  /** Replaces the operation's id as the key, once a person has retried a failed migration. */
  requestKey?: string;
};
type Outcome = MigrationResult | { skipped: Localizable };
export type StuckProcess = ProcessRow & { error: DrvsError };

export const whyStuck = ({ pinned, pinnedText, error }: StuckProcess): Localizable =>
  pinned ? reviveMessage(pinned, pinnedText) : error.texts.message;

/**
 * Requests every migration of the API from the DRVM's primary. It waits, for `withinMs` per process, while a node is
 * unreachable or another migration has the process. Other transient errors are left to the operation's step.
 */
export class Mover {
  constructor(
    private readonly work: Pick<DrvmAccess, 'drvm' | 'processes'>,
    private readonly transport: Pick<AgentLinks, 'callContainer'>,
    private readonly clock: Clock = MONOTONIC_CLOCK,
  ) {}

  /** A move that a person requested. Its key is the operation's id, so a resumed operation joins its own migration. */
  async move(drvmId: string, move: Move, options: MoveOptions): Promise<MigrationResult> {
    const own = { ...options, key: move.requestKey ?? options.operationId };
    const outcome = await this.#migrate(await this.work.drvm(drvmId), move, own).catch((thrown: unknown) => {
      const error = refusalOf(thrown, options);
      throw move.from ? reworded(error, msg`${move.from}: ${error.texts.message}`) : error;
    });
    if (!('skipped' in outcome)) return outcome;
    throw new DrvsError('MigrationUnderWay', msg`another migration of process ${move.pid} came first`, {
      hint: '`drvs ps` shows where the process is now.',
    });
  }

  /** A move that was planned earlier. It is skipped if the process has ended or left its node since. */
  async moveIfNeeded(drvmId: string, move: Move & { from: string }, options: MoveOptions): Promise<Outcome> {
    try {
      return await this.#migrate(await this.work.drvm(drvmId), move, options, { checkFirst: true });
    } catch (thrown) {
      const error = refusalOf(thrown, options);
      const skipped = reasonToSkip(move, await this.#find(drvmId, move, options));
      if (skipped) return { skipped };
      throw reworded(error, msg`it stays on ${move.from}: ${error.texts.message}`);
    }
  }

  /**
   * Moves a batch. A process whose migration fails holds up no other, and is tried again unless it is pinned.
   * A job's containers go where their job goes, whatever `place` says of them.
   * @param place gets the DRVM's processes before each attempt, and returns the target node of those to move, by pid
   */
  async moveAll(
    drvmId: string,
    place: (processes: ProcessRow[]) => ReadonlyMap<number, string>,
    options: MoveOptions,
  ): Promise<{ moved: SliceMove; stuck: StuckProcess[] }> {
    let moved = NOTHING_MOVED;
    const errors = new Map<number, DrvsError>();
    // Other moves may be queued behind one that has timed out, so they get no more time either.
    let hasTimedOut = false;
    const operationLeftMs = (): number => (hasTimedOut ? 0 : (options.operationLeftMs?.() ?? 0));
    for (let attempt = 1; attempt === 1 || errors.size > 0; attempt++) {
      const processes = await this.work.processes(drvmId, options);
      const groups = new Map(moveGroupsOf(processes).map((group) => [group.pid, group]));
      const wanted = [...place(processes)].flatMap(([pid, to]) =>
        groups.has(pid) ? { ...groups.get(pid)!, to } : [],
      );
      const stuck = wanted
        .filter(({ pid }) => errors.has(pid))
        .map((row) => ({ ...row, error: errors.get(row.pid)! }));
      const fatal = stuck.find(({ error }) => error.code !== 'MigrationFailed');
      if (fatal) throw fatal.error;
      const next = attempt === 1 ? wanted : stuck.filter(({ pinned }) => !pinned);
      if (next.length === 0 || attempt > MAX_ATTEMPTS) return { moved, stuck };
      const drvm = await this.work.drvm(drvmId);
      await forEachConcurrently(MIGRATIONS_AT_ONCE, next, async ({ pid, pids, node: from, to, state }) => {
        // The primary remembers a failure by its key, so each attempt needs a new one.
        const own = { ...options, operationLeftMs, key: `${options.key}.${attempt}.${pid}.${to}` };
        errors.delete(pid);
        try {
          const outcome = await this.#migrate(drvm, { pid, from, to }, own, {
            checkFirst: state === 'migrating',
          });
          if (!('skipped' in outcome))
            moved = addMoves(moved, { ...outcome, processes: pids.length, home: false });
        } catch (thrown) {
          hasTimedOut ||= DrvsError.from(thrown).code === 'Timeout';
          const error = refusalOf(thrown, options);
          // The wait for another migration has used up the time.
          if (error.code === 'MigrationUnderWay') throw error;
          if (!SKIPPED_IN_BATCH.includes(error.code)) errors.set(pid, error);
        }
      });
    }
    return { moved, stuck: [] };
  }

  /** After another migration of the process, this one goes ahead only if the process is still on its source node. */
  #migrate(
    drvm: SpecifiedDrvm,
    move: Move,
    options: MoveOptions,
    { checkFirst = false } = {},
  ): Promise<Outcome> {
    let waitingFor: ErrorCode | undefined;
    const policy = {
      pauseMs: 200,
      maxPauseMs: 1_000,
      clock: this.clock,
      isRetryable: ({ code }: DrvsError) => code === 'NodeUnreachable' || code === 'MigrationUnderWay',
      onRetry({ code, texts }: DrvsError) {
        if (code !== waitingFor) options.log?.(msg`waiting to move process ${move.pid}: ${texts.message}`);
        waitingFor = code;
        checkFirst ||= code === 'MigrationUnderWay';
      },
    };
    return retry<Outcome>(policy, options, async (withinMs) => {
      if (checkFirst) {
        const row = await this.#find(drvm.id, move, options);
        if (row?.state === 'migrating' || row?.state === 'starting') throw busy(move);
        const skipped = reasonToSkip(move, row);
        if (skipped) return { skipped };
        // If the response is lost, the same request fetches it. A check would take this migration for another.
        checkFirst = false;
      }
      // The primary may have changed during a wait.
      return this.#request(waitingFor ? await this.work.drvm(drvm.id) : drvm, move, { ...options, withinMs });
    });
  }

  async #request(
    drvm: SpecifiedDrvm,
    { pid, to, mode }: Move,
    options: MoveOptions,
  ): Promise<MigrationResult> {
    const primary = primarySliceOf(drvm).node;
    const params = { pid, to, mode, requestKey: options.key };
    const endMs = this.clock.nowMs() + options.withinMs + MAX_OVERTIME_MS;
    const overtimeMs = (): number =>
      hasNativeTasks(drvm) && !options.cancel?.aborted
        ? Math.ceil(Math.min(options.operationLeftMs?.() ?? 0, endMs - this.clock.nowMs()))
        : 0;
    for (let timeoutMs = options.withinMs, checks = 0; ; checks++) {
      const limits = { signal: options.signal, timeoutMs };
      try {
        return (await this.transport.callContainer(primary, drvm.id, 'process.migrate', params, limits))
          .result;
      } catch (error) {
        const { code, details } = DrvsError.from(error);
        if (code !== 'Timeout' || details?.isStalled) throw error;
      }
      const mayWait = overtimeMs() > 0 && (await this.#responds(drvm.id, options));
      timeoutMs = Math.min(overtimeMs(), OVERTIME_CHECK_MS);
      if (!mayWait || timeoutMs <= 0) throw stillMigrating(drvm.name, pid);
      if (checks === 0) options.log?.(msg`the move of process ${pid} to ${to} is slow; waiting for it`);
    }
  }

  #responds(drvmId: string, options: MoveOptions): Promise<boolean> {
    return this.work.processes(drvmId, { ...options, withinMs: OVERTIME_CHECK_MS }).then(
      () => true,
      () => false,
    );
  }

  async #find(drvmId: string, { pid }: Move, options: MoveOptions): Promise<ProcessRow | undefined> {
    return (await this.work.processes(drvmId, options)).find((row) => row.pid === pid);
  }
}

/** For `moveAll`: the processes on one node, or only those in `pids`, go to one other node. */
export const between =
  (from: string, to: string, pids?: readonly number[]) =>
  (processes: ProcessRow[]): Map<number, string> =>
    new Map(
      processes
        .filter(({ pid, node }) => node === from && (pids?.includes(pid) ?? true))
        .map(({ pid }) => [pid, to]),
    );

function reasonToSkip({ pid, from, to }: Move, row: ProcessRow | undefined): Localizable | null {
  if (!row) return msg`process ${pid} has ended`;
  if (row.node === to) return msg`process ${pid} is on ${to} already`;
  return from && row.node !== from ? msg`process ${pid} has gone to ${row.node} meanwhile` : null;
}

/** @throws a cancellation or a transient error, after which the migration's outcome is unknown */
function refusalOf(thrown: unknown, { signal }: MoveOptions): DrvsError {
  signal.throwIfAborted();
  const error = DrvsError.from(thrown);
  if (TRANSIENT_ERRORS.has(error.code)) throw error;
  return error;
}

const busy = ({ pid }: Move): DrvsError =>
  new DrvsError(
    'MigrationUnderWay',
    msg`process ${pid} is only just starting, or is already being migrated`,
    {
      hint: 'Wait for that migration to finish, then try again.',
    },
  );

const stillMigrating = (drvm: string, pid: number): DrvsError =>
  new DrvsError(
    'Timeout',
    msg`the migration of process ${pid} did not finish in time, and may still be under way`,
    { hint: msg`\`drvs ps ${drvm}\` shows where it is, and \`drvs events\` how the migration ends.` },
  );
