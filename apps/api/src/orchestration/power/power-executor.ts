import type { OperationKind } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { PowerService } from '../../cluster/power/power.service.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import type {
  OperationClosing,
  OperationContext,
  StepExecutor,
  StepOutcome,
} from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { DEADLINE_MS, POWER_OPERATIONS, type PowerStep, powerSteps } from './power-steps.js';

export const PowerWork = z.object({
  nodeId: z.string(),
  node: z.string(),
  force: z.boolean().optional(),
  reopens: z.boolean().optional(),
});

/** Carries out `node.power-off` and `node.power-on`. */
@Injectable()
export class PowerExecutor implements StepExecutor<PowerStep> {
  readonly kinds = POWER_OPERATIONS;

  constructor(
    private readonly power: PowerService,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(kind: OperationKind): PowerStep[] {
    return powerSteps(kind);
  }

  deadlineMs({ action }: PowerStep): number {
    return DEADLINE_MS[action];
  }

  async perform(
    { action }: PowerStep,
    context: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const { nodeId, node, force, reopens } = PowerWork.parse(context.params);
    const { operationId, requestedBy: by, log } = context;
    const all = { ...options, operationId, by, force, reopens, log };
    if (action === 'switch-off') await this.power.switchOff(nodeId, all);
    else await this.power.switchOn(nodeId, all);
    return { result: { node, power: action === 'switch-off' ? 'off' : 'on' } };
  }

  /** Of one that did not come to its end: where its power is, or is on its way to. */
  async close({ params }: OperationContext): Promise<OperationClosing> {
    const { nodeId, node } = PowerWork.parse(params);
    return { result: { node, power: await this.power.state(nodeId) }, settle: async () => undefined };
  }
}
