import { randomUUID } from 'node:crypto';
import type { OperationKind } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import { type PlannedSlice, phasesOf } from '../../operations/operation-plan.js';
import type {
  OperationContext,
  Rollback,
  StepExecutor,
  StepOutcome,
} from '../../operations/step-executor.js';
import { transferTimeMs } from '../../operations/transfer-time.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { Database } from '../../platform/database/database.js';
import { type Move, Mover } from '../drain/mover.js';
import { readGuestStopMs } from '../model/vm-spec.js';
import { ContainerWork } from '../slice-changes/container-work.js';
import { SliceChanges } from '../slice-changes/slice-changes.js';
import { bootOffGuests } from './guest-start.js';
import {
  DEADLINE_MS,
  IMAGE_BUILD_MS,
  LIFECYCLE_OPERATIONS,
  type LifecycleParams,
  type LifecycleStep,
  lifecycleSteps,
} from './lifecycle-steps.js';
import { endUnwantedTasks } from './resume-without.js';
import { makeRoom } from './room-to-start.js';
import { SliceJobs } from './slice-jobs.js';
import { StartRollback } from './start-rollback.js';
import { StartSteps } from './start-steps.js';
import { StartWait } from './start-wait.js';
import { StopSteps } from './stop-steps.js';

/** Creates, starts, stops and deletes DRVMs, and migrates processes. */
@Injectable()
export class LifecycleExecutor implements StepExecutor<LifecycleStep> {
  readonly kinds = LIFECYCLE_OPERATIONS;

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly containers: ContainerWork,
    private readonly changes: SliceChanges,
    private readonly mover: Mover,
    private readonly slices: SliceJobs,
    private readonly starts: StartSteps,
    private readonly wait: StartWait,
    private readonly stops: StopSteps,
    private readonly rollback: StartRollback,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(kind: OperationKind, slices: readonly PlannedSlice[], params?: unknown): LifecycleStep[] {
    const { memoryBytes, mayBuildImage, shutdownMs, ...variant } = (params ?? {}) as LifecycleParams &
      Partial<LifecycleStep>;
    return lifecycleSteps(kind, slices, variant).map((step) => ({
      ...step,
      memoryBytes,
      mayBuildImage,
      shutdownMs,
    }));
  }

  deadlineMs({ action, memoryBytes = 0, mayBuildImage, shutdownMs = 0 }: LifecycleStep): number {
    if (mayBuildImage && action === 'start') return IMAGE_BUILD_MS;
    return DEADLINE_MS[action] + transferTimeMs(memoryBytes) + (action === 'stop' ? shutdownMs : 0);
  }

  perform(step: LifecycleStep, context: OperationContext, options: NodeJobOptions): Promise<StepOutcome> {
    const { slice } = step;
    switch (step.action) {
      case 'authority':
        return this.starts.makeAuthority(context);
      case 'prepare':
        return this.starts.prepare(context, slice!, options);
      case 'sign':
        return this.starts.sign(context);
      case 'start':
        return this.starts.start(context, slice!, options);
      case 'await-running':
        return endUnwantedTasks(this.containers, context, options).then(() =>
          this.wait.awaitRunning(context, options),
        );
      case 'boot-guests':
        return this.slices
          .drvm(context.drvmId)
          .then((drvm) => bootOffGuests(this.links, drvm, options.signal))
          .then(() => ({}));
      case 'stop':
        return this.stops.stop(context, slice!, options);
      case 'suspend':
        return this.stops.suspend(context, step.memoryBytes, options);
      case 'settle-stopped':
        return this.stops.settleStopped(context);
      case 'delete':
        return this.stops.delete(context, slice!, options);
      case 'release':
        return this.stops.release(context);
      case 'migrate':
        return this.#migrate(context, options);
      case 'make-room':
        return this.#makeRoom(context, options);
      case 'start-moved':
        return this.#startMoved(context, options);
    }
  }

  /**
   * Performs all steps of a kind of operation within one step of another. Each may be done twice.
   * @returns the outcome of the last step, which the caller settles
   */
  async walk(kind: OperationKind, outer: OperationContext, signal: AbortSignal): Promise<StepOutcome> {
    const outputs = new Map<string, unknown>();
    const context: OperationContext = {
      ...outer,
      outputOf: (action, index) => outputs.get(`${action}/${index}`),
    };
    const perform = (step: LifecycleStep): Promise<StepOutcome> => {
      const key = `${context.operationId}.${randomUUID()}`;
      return this.perform(step, context, { key, withinMs: this.deadlineMs(step), signal });
    };
    const performAndSettle = async (step: LifecycleStep): Promise<void> => {
      const { output, settle } = await perform(step);
      outputs.set(`${step.action}/${step.slice?.index ?? null}`, output);
      if (settle) await this.database.system(settle);
    };
    const { memoryBytes, mayBuildImage } = context.params;
    const shutdownMs = await readGuestStopMs(this.database.unrestricted, context.drvmId);
    const steps = this.plan(kind, context.slices, { memoryBytes, mayBuildImage, shutdownMs });
    for (const phase of phasesOf(steps.slice(0, -1))) {
      for (const outcome of await Promise.allSettled(phase.map(performAndSettle)))
        if (outcome.status === 'rejected') throw outcome.reason;
    }
    return perform(steps.at(-1)!);
  }

  async #makeRoom({ drvmId, operationId }: OperationContext, options: NodeJobOptions): Promise<StepOutcome> {
    await makeRoom(this.database, this.changes, drvmId, { ...options, operationId });
    return {};
  }

  async #startMoved(context: OperationContext, { signal }: NodeJobOptions): Promise<StepOutcome> {
    return this.walk('drvm.start', { ...context, slices: await this.slices.slicesNow(context) }, signal);
  }

  undo(context: OperationContext, signal: AbortSignal): Promise<Rollback | null> {
    return this.rollback.undo(context, signal);
  }

  async #migrate(context: OperationContext, options: NodeJobOptions): Promise<StepOutcome> {
    const { drvmId, operationId, params, log } = context;
    const result = await this.mover.move(drvmId, params as Move, { ...options, operationId, log });
    const { pid } = result;
    return {
      result,
      event: {
        kind: 'process.migrated',
        text: `process ${pid} moved from ${result.from} to ${result.to}, ${result.bytes} bytes, pause ${result.pauseMs.toFixed(1)} ms`,
        data: { pid, from: result.from, to: result.to, bytes: result.bytes, pauseMs: result.pauseMs },
      },
    };
  }
}
