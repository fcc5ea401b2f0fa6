import { DrvsError, OPERATION_KINDS } from '@drvs/contracts';
import { Injectable, type OnApplicationBootstrap } from '@nestjs/common';
import type { DrvmWantedState } from '../gen/client.js';
import type { Transaction } from '../platform/database/database.js';
import type { OperationWithSteps } from './operation-view.js';
import type { StepExecutor } from './step-executor.js';

/** Updates the DRVM of an operation that did not succeed, in the transaction that ends the operation. */
export interface DrvmHandler {
  /** The operation ended before its first step. */
  restoreWantedState(tx: Transaction, drvmId: string, before: DrvmWantedState): Promise<void>;
  refreshState(tx: Transaction, drvmId: string): Promise<void>;
}

/** What the layers above register with the engine, from their constructors. */
@Injectable()
export class OperationHandlers implements OnApplicationBootstrap {
  readonly #executors = new Map<string, StepExecutor>();
  #drvms: DrvmHandler | null = null;

  register(executor: StepExecutor): void {
    for (const kind of executor.kinds) this.#executors.set(kind, executor);
  }

  registerDrvms(handler: DrvmHandler): void {
    this.#drvms = handler;
  }

  /** A kind without an executor stops the API from starting. */
  onApplicationBootstrap(): void {
    for (const kind of OPERATION_KINDS) this.executorOf(kind);
  }

  executorOf(kind: string): StepExecutor {
    const executor = this.#executors.get(kind);
    if (executor) return executor;
    throw new DrvsError('Internal', `no executor is registered for ${kind}`);
  }

  /** None for a kind that this version does not know, so that its operations can still be listed. */
  awaitedNodes(operation: OperationWithSteps): string[] {
    return this.#executors.get(operation.kind)?.awaitedNodes?.(operation) ?? [];
  }

  get drvms(): DrvmHandler {
    if (this.#drvms) return this.#drvms;
    throw new DrvsError('Internal', 'no handler is registered for the DRVMs of operations');
  }
}
