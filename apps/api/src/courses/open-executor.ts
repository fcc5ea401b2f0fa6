import type { OperationKind } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { LifecycleExecutor } from '../drvms/lifecycle/lifecycle-executor.js';
import { OperationHandlers } from '../operations/operation-handlers.js';
import { once, type PlannedStep, stepsOf } from '../operations/operation-plan.js';
import type { OperationContext, Rollback, StepExecutor, StepOutcome } from '../operations/step-executor.js';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import type { NodeJobOptions } from '../platform/background-jobs/node-jobs.js';

const STEP_DEADLINE_MS = 30_000;
const CHECK_EVERY_MS = 100;
/** Its owner cannot start a DRVM while it is open, so a stalled download must not keep it. */
const MAX_OPEN_MS = 15 * 60_000;

type OpenStep = PlannedStep<'open-files' | 'await-transfer' | 'close-files'>;

/**
 * Opens the files of a stopped DRVM as a backup does: its containers run, but it stays stopped, so it needs neither
 * free CPU and memory nor a valid lease, and nobody can run a program in it. They stop when the lock `params.lock` is
 * free, which it also is when the API process that asked has died.
 */
@Injectable()
export class OpenExecutor implements StepExecutor<OpenStep> {
  readonly kinds: OperationKind[] = ['drvm.open'];

  constructor(
    private readonly session: LedgerSession,
    private readonly lifecycle: LifecycleExecutor,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(): OpenStep[] {
    return stepsOf([
      once('open-files', 'open the files'),
      once('await-transfer', 'transfer the files'),
      once('close-files', 'close the files'),
    ]);
  }

  deadlineMs(): number {
    return STEP_DEADLINE_MS;
  }

  async perform(
    { action }: OpenStep,
    context: OperationContext,
    { signal }: NodeJobOptions,
  ): Promise<StepOutcome> {
    if (action === 'await-transfer') return this.#awaitTransfer(String(context.params.lock), signal);
    const isStart = action === 'open-files';
    const params = isStart ? { storageOnly: true } : {};
    const { settle } = await this.lifecycle.walk(
      isStart ? 'drvm.create' : 'drvm.stop',
      { ...context, params },
      signal,
    );
    return { settle };
  }

  undo(context: OperationContext, signal: AbortSignal): Promise<Rollback | null> {
    return this.lifecycle.undo(context, signal);
  }

  async #awaitTransfer(lock: string, signal: AbortSignal): Promise<StepOutcome> {
    const isFree = () => this.session.alone(lock, async () => undefined);
    await poll(isFree, { timeoutMs: MAX_OPEN_MS, intervalMs: CHECK_EVERY_MS, signal });
    return {};
  }
}
