import { type DrvsError, type Localizable, type OperationKind } from '@drvs/contracts';
import type { Prisma } from '../gen/client.js';
import type { NodeJobOptions } from '../platform/background-jobs/node-jobs.js';
import type { Transaction } from '../platform/database/database.js';
import type { NewEvent } from '../platform/events/record-event.js';
import type { PlannedSlice, PlannedStep } from './operation-plan.js';
import type { OperationWithSteps } from './operation-view.js';

export interface OperationContext {
  operationId: string;
  kind: OperationKind;
  requestedBy: string;
  drvmId: string;
  params: Record<string, unknown>;
  slices: PlannedSlice[];
  /** What an earlier step of this operation left; `sliceIndex` null for steps that are not about one slice. */
  outputOf(action: string, sliceIndex: number | null): unknown;
  /** Adds a line about this step to the operation's log. */
  log(text: Localizable): void;
}

export interface StepOutcome {
  /** Why there was nothing to do; the step then counts as skipped. */
  skipped?: Localizable;
  /** What later steps, or the same one done again, need. */
  output?: Prisma.InputJsonValue;
  /** Runs in the transaction that ends the step. */
  settle?: (tx: Transaction) => Promise<void>;
  /** Of the last step: the operation's result, and its event. */
  result?: Prisma.InputJsonValue;
  event?: NewEvent;
  /** Of the last step: all is done and stays done, but programs were lost, so the operation fails with this. */
  loss?: DrvsError;
}

/** What becomes of an operation that ended before its end and is not undone. */
export interface OperationClosing {
  result: Prisma.InputJsonObject;
  /** Runs in the transaction that ends it. */
  settle: (tx: Transaction) => Promise<void>;
}

/** What the transaction that ends a rolled-back operation writes. */
export type Rollback = (tx: Transaction) => Promise<void>;

/** Plans and executes some kinds of operations. The engine calls it and knows none of its steps. */
export interface StepExecutor<Step extends PlannedStep = PlannedStep> {
  readonly kinds: readonly OperationKind[];
  /** A pure function: it is called again when an operation is resumed after a crash, and must give the same steps. */
  plan(kind: OperationKind, slices: readonly PlannedSlice[], params: unknown): Step[];
  /** How long transient errors of the step are retried. */
  deadlineMs(step: Step): number;
  /** Idempotent: a step that was running at a crash is executed again. */
  perform(step: Step, context: OperationContext, options: NodeJobOptions): Promise<StepOutcome>;
  /**
   * Executes the unfinished steps of a phase in an order that is only known at run time. It may leave steps pending.
   * @returns undefined for the default, which is all steps concurrently
   */
  runPhase?(
    steps: Step[],
    run: (step: Step) => Promise<void>,
    context: OperationContext,
    signal: AbortSignal,
  ): Promise<void> | undefined;
  /** The operation continues after this step has failed; a later step reports the failure. */
  mayFailAlone?(step: Step): boolean;
  /** Null when there is nothing to undo. */
  undo?(context: OperationContext, signal: AbortSignal): Promise<Rollback | null>;
  close?(context: OperationContext): Promise<OperationClosing>;
  /** Nodes that the operation works on besides those of its DRVM, by name. They count for admission. */
  nodeNames?(params: unknown): string[];
  /** Nodes on which the operation waits for a person to confirm work, by name. */
  awaitedNodes?(operation: OperationWithSteps): string[];
}
