import { DrvsError, type Localizable, messageOf, msg, type OperationKind } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import type { PlannedSlice, PlannedStep } from '../../operations/operation-plan.js';
import type { OperationContext, StepExecutor, StepOutcome } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { Database } from '../../platform/database/database.js';

/** Longer than the agent's own limits for its downloads and for the build of an image. */
const REFRESH_MS = 60 * 60_000;

const Target = z.object({ id: z.string(), name: z.string() });
export const RefreshWork = z.object({
  nodes: z.array(Target),
  /** One node of each storage pool. */
  builders: z.array(Target),
  allowUntested: z.boolean(),
});
export type RefreshWork = z.infer<typeof RefreshWork>;

interface RefreshStep extends PlannedStep<'programs' | 'image' | 'report'> {
  node?: z.infer<typeof Target>;
}

/** Carries out `node.refresh`. A node that fails does not hold up the others. */
@Injectable()
export class RefreshExecutor implements StepExecutor<RefreshStep> {
  readonly kinds = ['node.refresh'] as const;

  constructor(
    private readonly links: AgentLinks,
    private readonly database: Database,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(_kind: OperationKind, _slices: readonly PlannedSlice[], params: unknown): RefreshStep[] {
    const { nodes, builders } = RefreshWork.parse(params);
    const step = (
      phase: number,
      action: RefreshStep['action'],
      name: Localizable,
      node?: RefreshStep['node'],
    ) => ({ phase, action, name, node, slice: null });
    return [
      ...nodes.map((node) => step(0, 'programs', msg`refresh the programs on ${node.name}`, node)),
      ...builders.map((node) => step(1, 'image', msg`rebuild the default guest image on ${node.name}`, node)),
      step(2, 'report', msg`collect the results`),
    ].map((each, position) => ({ ...each, position }));
  }

  deadlineMs(): number {
    return REFRESH_MS;
  }

  mayFailAlone({ action }: RefreshStep): boolean {
    return action !== 'report';
  }

  async perform(
    { action, node }: RefreshStep,
    context: OperationContext,
    { signal, cancel = signal, withinMs }: NodeJobOptions,
  ): Promise<StepOutcome> {
    if (action === 'report') return this.#report(context);
    const { allowUntested } = RefreshWork.parse(context.params);
    const options = { signal: AbortSignal.any([signal, cancel]), timeoutMs: withinMs };
    try {
      const result = await this.links.call(node!, 'node.refresh', { what: action, allowUntested }, options);
      const lines = result.lines.map((line) => `${node!.name}: ${line}`);
      for (const line of lines) context.log(line);
      return { output: lines };
    } catch (error) {
      options.signal.throwIfAborted();
      // With its own code, a node that is down would be retried for an hour.
      throw new DrvsError('StateConflict', msg`${node!.name}: ${messageOf(error)}`, { cause: error });
    }
  }

  async #report({ operationId }: OperationContext): Promise<StepOutcome> {
    const steps = await this.database.unrestricted.operationStep.findMany({
      where: { operationId },
      orderBy: { position: 'asc' },
    });
    const failures = steps.flatMap(({ state, error }) => (state === 'failed' ? [error] : []));
    if (failures.length === 0)
      return { result: { lines: steps.flatMap(({ output }) => (output as string[] | null) ?? []) } };
    throw new DrvsError('StateConflict', msg`the refresh is incomplete: ${failures.join('; ')}`, {
      hint: 'All else was refreshed. Check these nodes and their package mirrors. `--allow-untested` accepts a newer version.',
    });
  }
}
