import {
  DrvsError,
  type ErrorBody,
  type Localizable,
  msg,
  type OperationKind,
  type OperationState,
  textFields,
} from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { type DrvmWantedState, Prisma } from '../gen/client.js';
import { withRequestId } from '../platform/access/request-id.js';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import { Database, type Transaction } from '../platform/database/database.js';
import { type EventAbout, recordEvent } from '../platform/events/record-event.js';
import { errorSummary } from '../platform/http/error-summary.js';
import { isPresent } from '../platform/resources/parking.js';
import { deadlinePassed } from './deadline.js';
import { lossOf } from './lost-processes.js';
import { operationRepository } from './operation.repository.js';
import { OperationHandlers } from './operation-handlers.js';
import { type LogLine, logLine, MAX_LOG_LINES } from './operation-logs.js';
import { type PlannedStep, phasesOf } from './operation-plan.js';
import { retry } from './retry.js';
import { hasEnded, progressOf, ROLLBACK_MODES, type RollbackMode, type StepState } from './state-machine.js';
import type {
  OperationClosing,
  OperationContext,
  Rollback,
  StepExecutor,
  StepOutcome,
} from './step-executor.js';

/** A cancellation is announced by a notification, and polled for in case that is lost. */
const CANCEL_CHECK_MS = 2_000;
/** A step's log lines are written in batches. */
const LOG_FLUSH_MS = 250;
/** Steps of one phase under way at once. */
const STEPS_AT_ONCE = 16;
const STEP_RETRY = { pauseMs: 500, maxPauseMs: 8_000 };

const operationRow = {
  _count: { select: { logs: true } },
  steps: { orderBy: { position: 'asc' } },
  drvm: {
    include: {
      tenant: { select: { name: true } },
      slices: { include: { node: { select: { id: true, name: true } } }, orderBy: { index: 'asc' } },
    },
  },
} satisfies Prisma.OperationInclude;
type OperationRow = Prisma.OperationGetPayload<{ include: typeof operationRow }>;

/** The process is going down: the operation stays as it is in the database, and is taken up after. */
class ShuttingDown extends Error {}

/**
 * Walks an operation through its steps. Everything it knows is in the database before and after each step, so that
 * another process can go on where a killed one stopped: a step that was `running` then is done again, which all of
 * them bear.
 *
 * Forward: phase after phase. An error that may pass is tried again until the step's deadline; any other, a
 * cancellation and the operation's own deadline are written to its `error`, and from then on the way is back: what was
 * done is undone, and the operation ends `compensated` or `cancelled`; or `failed` where there was nothing to undo.
 */
@Injectable()
export class OperationRunner {
  readonly #logger = new Logger('Operations');

  constructor(
    private readonly database: Database,
    private readonly handlers: OperationHandlers,
    private readonly notices: LedgerSession,
  ) {}

  /** @param shutdown aborts when this process goes down; the operation is then left for another to take up */
  async run(operationId: string, shutdown: AbortSignal): Promise<void> {
    let row = await this.#load(operationId);
    if (!row || hasEnded(row.state)) return;
    if (row.state === 'queued') {
      await operationRepository.transition(this.database.unrestricted, operationId, 'running', {
        startedAt: new Date(),
      });
      row = await this.#load(operationId);
      if (row?.state !== 'running') return;
    }
    const running = row;
    await withRequestId(row.requestId ?? undefined, () => this.#walk(running, shutdown));
  }

  async #walk(row: OperationRow, shutdown: AbortSignal): Promise<void> {
    const run = new OperationRun(row, this.database, this.handlers, this.notices, shutdown);
    this.#logger.log(`running ${row.kind} of ${row.subject} (${row.id})`);
    try {
      if (row._count.logs === 0) {
        const until = row.deadlineAt ? msg`, deadline ${row.deadlineAt.toISOString()}` : '';
        run.note(null, 'info', msg`${row.kind} of ${row.subject}, requested by ${row.requestedBy}${until}`);
      } else {
        run.note(null, 'warn', 'resumed after an interruption');
      }
      const error =
        row.error === null ? await this.#forward(run) : DrvsError.fromBody(row.error as unknown as ErrorBody);
      if (error) await this.#backward(run, error);
    } finally {
      await run.close();
    }
  }

  async #forward(run: OperationRun): Promise<DrvsError | null> {
    try {
      await run.forward();
      return null;
    } catch (thrown) {
      if (run.isShuttingDown) throw new ShuttingDown('the process is shutting down', { cause: thrown });
      const error = run.isLate(thrown) ? deadlinePassed(run.row.deadlineAt!, thrown) : DrvsError.from(thrown);
      run.note(null, 'error', withCode(error));
      this.#logger.warn(
        `${run.row.kind} of ${run.row.subject} (${run.row.id}): ${error.code}: ${error.message}`,
      );
      if (error.code === 'Internal')
        this.#logger.error(error.cause instanceof Error ? error.cause.stack : error.stack);
      await operationRepository.setError(this.database.unrestricted, run.row.id, errorSummary(error));
      return error;
    }
  }

  async #backward(run: OperationRun, error: DrvsError): Promise<void> {
    const undone = await run.undo(error);
    const closing = await run.closing();
    await run.flush();
    const state: OperationState =
      error.code === 'Cancelled' ? 'cancelled' : undone ? 'compensated' : 'failed';
    await this.database.system(async (tx) => {
      if (undone && run.rollbackMode === 'whole') {
        await operationRepository.compensateSteps(tx, {
          operationId: run.row.id,
          state: { in: ['succeeded', 'failed'] },
        });
      }
      const loss = await lossOf(tx, run.row.id);
      const ended = await operationRepository.transition(tx, run.row.id, state, {
        endedAt: new Date(),
        error: errorSummary(
          loss
            ? new DrvsError(error.code, msg`${error.texts.message}; ${loss.texts.message}`, error.texts)
            : error,
        ),
        ...(closing === null ? {} : { result: closing.result }),
      });
      if (!ended) return;
      await undone?.(tx);
      await closing?.settle(tx);
      if (!undone) await run.restoreWantedState(tx);
      await run.noteIn(tx, state === 'failed' ? 'error' : 'info', msg`ended: ${state}`);
      await recordEvent(tx, {
        ...run.about,
        kind: `operation.${state}`,
        text: `${run.row.kind} of ${run.row.subject}: ${error.message}`,
        data: { operation: run.row.kind, subject: run.row.subject, code: error.code },
      });
      if (run.row.drvmId) await this.handlers.drvms.refreshState(tx, run.row.drvmId);
    });
  }

  #load(operationId: string): Promise<OperationRow | null> {
    return this.database.unrestricted.operation.findUnique({
      where: { id: operationId },
      include: operationRow,
    });
  }
}

/** One walk of one operation in one process. */
class OperationRun {
  readonly kind: OperationKind;
  readonly rollbackMode: RollbackMode;
  readonly plan: PlannedStep[];
  readonly #executor: StepExecutor;
  readonly #states: StepState[];
  readonly #attempts: number[];
  readonly #outputs: unknown[];
  readonly #context: OperationContext;
  #lines: LogLine[] = [];
  #linesLeft: number;
  #flushing: Promise<void> = Promise.resolve();
  #flushTimer: NodeJS.Timeout | null = null;

  constructor(
    readonly row: OperationRow,
    private readonly database: Database,
    private readonly handlers: OperationHandlers,
    private readonly notices: LedgerSession,
    private readonly shutdown: AbortSignal,
  ) {
    this.kind = row.kind as OperationKind;
    this.rollbackMode = ROLLBACK_MODES[this.kind];
    this.#executor = handlers.executorOf(this.kind);
    this.plan = this.#executor.plan(this.kind, slicesOf(row), row.params);
    this.#states = row.steps.map(({ state }) => state);
    this.#attempts = row.steps.map(({ attempts }) => attempts);
    this.#outputs = row.steps.map(({ output }) => output);
    this.#linesLeft = MAX_LOG_LINES - row._count.logs;
    this.#context = {
      log: (text) => this.note(null, 'info', text),
      operationId: row.id,
      kind: this.kind,
      requestedBy: row.requestedBy,
      drvmId: row.drvmId ?? '',
      params: row.params as Record<string, unknown>,
      slices: slicesOf(row),
      outputOf: (action, sliceIndex) => {
        const step = this.plan.find((s) => s.action === action && (s.slice?.index ?? null) === sliceIndex);
        return step === undefined ? null : this.#outputs[step.position];
      },
    };
  }

  /** Written within a moment, or with what is written next. */
  note(position: number | null, level: LogLine['level'], text: Localizable): void {
    if (this.#linesLeft <= 0) return;
    this.#linesLeft--;
    this.#lines.push(
      this.#linesLeft === 0
        ? logLine(null, 'warn', msg`the log is truncated at ${MAX_LOG_LINES} lines`)
        : logLine(position, level, text),
    );
    this.#flushTimer ??= setTimeout(() => {
      this.#flushTimer = null;
      this.#flushing = this.flush().catch(() => undefined);
    }, LOG_FLUSH_MS);
  }

  async noteIn(tx: Transaction, level: LogLine['level'], text: Localizable): Promise<void> {
    this.note(null, level, text);
    await this.#writeLines(tx, this.#takeLines());
  }

  async flush(): Promise<void> {
    await this.#writeLines(this.database.unrestricted, this.#takeLines());
  }

  /** No line is written after this by itself. */
  async close(): Promise<void> {
    if (this.#flushTimer) clearTimeout(this.#flushTimer);
    this.#flushTimer = null;
    await this.#flushing;
    await this.flush().catch(() => undefined);
  }

  #takeLines(): LogLine[] {
    const lines = this.#lines;
    this.#lines = [];
    return lines;
  }

  /** Notifies the log's followers. */
  async #writeLines(tx: Pick<Transaction, '$executeRaw'>, lines: readonly LogLine[]): Promise<void> {
    if (lines.length === 0) return;
    await tx.$executeRaw`
      WITH lines AS (
        INSERT INTO operation_log (operation_id, position, level, text, message)
        SELECT ${this.row.id}::uuid, l.position, l.level, l.text, l.message
        FROM jsonb_to_recordset(${JSON.stringify(lines)}::jsonb) AS l (position int, level text, text text, message jsonb)
        RETURNING 1
      ) SELECT pg_notify('drvs_operation', ${this.row.id}) FROM lines LIMIT 1`;
  }

  /** What ended the way forward came after the deadline, and not because somebody cancelled. */
  isLate(thrown: unknown): boolean {
    const { deadlineAt } = this.row;
    if (deadlineAt === null || Date.now() < deadlineAt.getTime()) return false;
    return DrvsError.from(thrown).code !== 'Cancelled';
  }

  /** An operation that ended before its first step changed nothing: what it wanted of the DRVM is taken back too. */
  async restoreWantedState(tx: Transaction): Promise<void> {
    const before = (this.row.params as { wantedBefore?: DrvmWantedState } | null)?.wantedBefore;
    const hasBegun = this.#states.some((state) => state !== 'pending');
    if (hasBegun || !before || !this.row.drvmId || !this.kind.startsWith('drvm.')) return;
    await this.handlers.drvms.restoreWantedState(tx, this.row.drvmId, before);
  }

  get isShuttingDown(): boolean {
    return this.shutdown.aborted;
  }

  /** Whom and what its events are about. */
  get about(): EventAbout {
    const { drvm, tenantId, drvmId } = this.row;
    const drvmIds = this.row.drvmIds.filter((id) => id !== drvmId);
    return { tenantId, tenant: drvm?.tenant.name ?? null, drvmId, drvm: drvm?.name ?? null, drvmIds };
  }

  async forward(): Promise<void> {
    if (!this.row.drvm && /^(drvm|process)\./.test(this.kind)) {
      throw new DrvsError('NotFound', msg`${this.row.subject} no longer exists`, {
        hint: 'It was deleted meanwhile.',
      });
    }
    if (this.plan.length !== this.row.steps.length) {
      throw new DrvsError(
        'StateConflict',
        msg`The nodes of ${this.row.subject} have changed since this was requested`,
        {
          hint: 'Request it again.',
        },
      );
    }
    const stop = new AbortController();
    const watch = this.#watchForCancel(stop);
    try {
      for (const phase of phasesOf(this.plan)) {
        await this.#throwIfOver();
        await this.#phase(phase, stop.signal);
      }
    } finally {
      stop.abort(new DrvsError('Cancelled', 'the operation has ended'));
      await watch;
    }
  }

  /**
   * Undoes what was done. Null when there is nothing to undo; else what the transaction that ends the operation is to
   * do to the ledger.
   */
  async undo(error: DrvsError): Promise<Rollback | null> {
    const isUndone =
      this.rollbackMode === 'when-cancelled'
        ? error.code === 'Cancelled'
        : this.rollbackMode === 'whole' && this.row.drvm !== null;
    if (!isUndone) return null;
    this.note(null, 'info', 'rolling back');
    return this.#executor.undo?.(this.#context, this.shutdown) ?? null;
  }

  /** Of what is not undone but left as it is: what of it was done, and what the transaction that ends it is to do. */
  async closing(): Promise<OperationClosing | null> {
    const isKept = this.rollbackMode === 'by-steps' || this.rollbackMode === 'when-cancelled';
    return isKept ? (this.#executor.close?.(this.#context) ?? null) : null;
  }

  /**
   * @param cancel aborts at a cancellation, or when the operation's time is over. Where the operation is undone as a
   * whole, its steps just end; a step of a plan rolls back its own partial work.
   */
  async #phase(steps: PlannedStep[], cancel: AbortSignal): Promise<void> {
    const open = steps.filter(({ position }) => !['succeeded', 'skipped'].includes(this.#states[position]!));
    const siblings = new AbortController();
    const givesBack = this.rollbackMode === 'by-steps';
    const either = AbortSignal.any([this.shutdown, siblings.signal, ...(givesBack ? [] : [cancel])]);
    const run = (step: PlannedStep): Promise<void> =>
      this.#step(step, either, cancel).catch((error: unknown) => {
        // At a cancellation each step rolls back its own work, undisturbed.
        if (!cancel.aborted) siblings.abort(error);
        throw error;
      });
    await (this.#executor.runPhase?.(open, run, this.#context, either) ??
      forEachConcurrently(STEPS_AT_ONCE, open, run));
  }

  async #step(step: PlannedStep, signal: AbortSignal, cancel: AbortSignal): Promise<void> {
    const { position } = step;
    const operationLeftMs = (): number =>
      (this.row.deadlineAt?.getTime() ?? Number.POSITIVE_INFINITY) - Date.now();
    const limitMs = Math.min(this.#executor.deadlineMs(step), operationLeftMs());
    const ended = AbortSignal.any([signal, cancel]);
    ended.throwIfAborted();
    const context = { ...this.#context, log: (text: Localizable) => this.note(position, 'info', text) };
    const onRetry = (error: DrvsError, pauseMs: number): void =>
      this.note(position, 'warn', msg`${withCode(error)}; retrying in ${pauseMs / 1_000} s`);
    try {
      await retry({ ...STEP_RETRY, onRetry }, { withinMs: limitMs, signal: ended }, async (withinMs) => {
        await this.#begin(step);
        ended.throwIfAborted();
        // Also between attempts, so that a step that waits for an unreachable node can be cancelled.
        if (this.#attempts[position]! > 1) await this.#throwIfOver();
        const key = `${this.row.id}.${position}.${this.#attempts[position]}`;
        const options = { key, signal, cancel, withinMs, operationLeftMs };
        await this.#end(step, await this.#executor.perform(step, context, options));
      });
    } catch (thrown) {
      if (this.isShuttingDown) throw thrown;
      const error = DrvsError.from(thrown);
      await this.#fail(step, error);
      const isOver = ended.aborted || error.code === 'Cancelled' || this.isLate(error);
      if (isOver || !this.#executor.mayFailAlone?.(step)) throw error;
    }
  }

  async #begin({ position }: PlannedStep): Promise<void> {
    this.#attempts[position] = this.#attempts[position]! + 1;
    this.#states[position] = 'running';
    const attempt = this.#attempts[position]!;
    this.note(position, 'info', attempt === 1 ? msg`started` : msg`started, attempt ${attempt}`);
    await operationRepository.updateStep(this.database.unrestricted, this.row.id, position, {
      state: 'running',
      startedAt: this.row.steps[position]?.startedAt ?? new Date(),
      endedAt: null,
      error: null,
      attempts: this.#attempts[position]!,
    });
  }

  async #end({ position }: PlannedStep, outcome: StepOutcome): Promise<void> {
    const state = outcome.skipped === undefined ? 'succeeded' : 'skipped';
    this.#states[position] = state;
    this.#outputs[position] = outcome.output ?? null;
    const isLast = position === this.plan.length - 1;
    this.note(
      position,
      'info',
      outcome.skipped === undefined ? msg`done` : msg`nothing to do: ${outcome.skipped}`,
    );
    const lines = this.#takeLines();
    await this.database.system(async (tx) => {
      await operationRepository.updateStep(tx, this.row.id, position, {
        state,
        endedAt: new Date(),
        ...(outcome.skipped === undefined ? { error: null } : textFields('error', outcome.skipped)),
        output: (outcome.output ?? Prisma.DbNull) as Prisma.InputJsonValue,
      });
      await this.#writeLines(tx, lines);
      await outcome.settle?.(tx);
      if (isLast) await this.#finish(tx, outcome);
      else await operationRepository.raiseProgress(tx, this.row.id, progressOf(this.#states));
    });
  }

  /** All steps are done, and stay done. That is a success only if no process was lost meanwhile. */
  async #finish(tx: Transaction, { result, event, loss: known }: StepOutcome): Promise<void> {
    const { id, kind, subject } = this.row;
    const loss = (await lossOf(tx, id)) ?? known;
    const state = loss ? 'failed' : 'succeeded';
    if (loss) this.note(null, 'error', withCode(loss));
    await this.noteIn(tx, loss ? 'error' : 'info', msg`ended: ${state}`);
    await operationRepository.transition(tx, id, state, {
      progress: 1,
      endedAt: new Date(),
      result: (result ?? Prisma.DbNull) as Prisma.InputJsonValue,
      ...(loss && { error: errorSummary(loss) }),
    });
    if (event) await recordEvent(tx, { ...this.about, ...event });
    if (!loss) return;
    await recordEvent(tx, {
      ...this.about,
      kind: 'operation.failed',
      text: `${kind} of ${subject}: ${loss.message}`,
      data: { operation: kind, subject, code: loss.code },
    });
  }

  async #fail({ position }: PlannedStep, error: DrvsError): Promise<void> {
    this.#states[position] = 'failed';
    this.note(position, 'error', withCode(error));
    await operationRepository.updateStep(this.database.unrestricted, this.row.id, position, {
      state: 'failed',
      endedAt: new Date(),
      error: error.message,
      errorText: error.texts.message,
    });
  }

  /** @throws DrvsError Timeout past the deadline, Cancelled when somebody has asked for it */
  async #throwIfOver(): Promise<void> {
    const { deadlineAt } = this.row;
    if (deadlineAt !== null && Date.now() >= deadlineAt.getTime()) throw deadlinePassed(deadlineAt);
    if (this.rollbackMode === 'none') return;
    const now = await this.database.unrestricted.operation.findUnique({
      where: { id: this.row.id },
      select: { cancelRequestedAt: true },
    });
    if (now?.cancelRequestedAt) throw new DrvsError('Cancelled', 'It was cancelled');
  }

  /** A step that waits for an agent does not see the border of a step for long: its waiting is ended for it. */
  async #watchForCancel(stop: AbortController): Promise<void> {
    if (this.rollbackMode === 'none') return;
    try {
      for (;;) {
        const left = (this.row.deadlineAt?.getTime() ?? Number.POSITIVE_INFINITY) - Date.now();
        const wait = Math.min(CANCEL_CHECK_MS, left);
        const isOver = await this.notices.next('drvs_operation', this.row.id, wait, stop.signal).then(
          () => false,
          () => true,
        );
        // The steps have ended, or the process goes down, which the steps learn from their own signal.
        if (isOver) return;
        await this.#throwIfOver();
      }
    } catch (error) {
      if (stop.signal.aborted) return;
      if (DrvsError.from(error).code === 'Cancelled')
        this.note(null, 'warn', 'cancellation requested: stopping the steps in progress');
      stop.abort(error);
    }
  }
}

const withCode = ({ texts, code }: DrvsError): Localizable => msg`${texts.message} (${code})`;

function slicesOf(row: OperationRow): OperationContext['slices'] {
  return (row.drvm?.slices ?? []).filter(isPresent).map(({ id, node, index }) => ({
    sliceId: id,
    nodeId: node.id,
    nodeName: node.name,
    index,
  }));
}
