import { setTimeout as delay } from 'node:timers/promises';
import { Injectable } from '@nestjs/common';
import type { OperationStep } from '../../gen/client.js';
import type { OperationContext } from '../../operations/step-executor.js';
import { Database } from '../../platform/database/database.js';
import { fallback } from '../../platform/errors/fallback.js';
import { inService } from '../failure/health-records.js';
import { DrainWaits } from './drain-waits.js';
import { type MaintenanceStep, maintenanceSteps } from './maintenance-steps.js';
import { earlyMeasuresOf, type MaintainedNode } from './maintenance-work.js';
import { maintainWhenReady, maxWaitingOf, type OrderedNode, type Turn } from './ready-order.js';
import { workOf } from './step-support.js';

const ROUND_PAUSE_MS = 30_000;

/** Runs the steps of a maintenance in the order of ready-order.ts. Its state follows from the steps' rows, so it survives a restart. */
@Injectable()
export class ReadyNodes {
  /** By `keyOf`, for the operations that this process runs. */
  readonly #turns = new Map<string, Turn>();

  constructor(
    private readonly database: Database,
    private readonly waits: DrainWaits,
  ) {}

  /** Undefined in a maintenance that takes its nodes in order. */
  turnOf(context: OperationContext, node: MaintainedNode): Turn | undefined {
    return this.#turns.get(keyOf(context, node));
  }

  async runAll(
    run: (step: MaintenanceStep) => Promise<void>,
    context: OperationContext,
    signal: AbortSignal,
  ): Promise<void> {
    const work = workOf(context);
    const { node: nodes, operationStep } = this.database.unrestricted;
    const rows = await operationStep.findMany({
      where: { operationId: context.operationId },
      orderBy: { position: 'asc' },
    });
    const stepsOf = Map.groupBy(maintenanceSteps(work), (step) => step.nodes[0]?.id);
    const cordoned = await nodes.findMany({
      where: { wantedState: { not: 'active' } },
      select: { id: true },
    });
    const ordered = work.nodes.flatMap((node): OrderedNode | [] => {
      const left = stepsOf.get(node.id)!.filter(({ position }) => rows[position]!.state !== 'succeeded');
      const isCordoned = cordoned.some(({ id }) => id === node.id);
      const stage = left[0] && stageOf(left[0], rows[left[0].position]!, isCordoned);
      if (!stage) return [];
      const isReady = async (): Promise<boolean> =>
        (await this.waits.observe(node, earlyMeasuresOf(work)).catch(fallback(null, 'NotFound')))
          ?.isComplete ?? false;
      return { stage, isReady, maintain: (turn) => this.#maintain(node, left, turn, run, context) };
    });
    await maintainWhenReady(
      ordered,
      {
        atOnce: work.atOnce,
        maxWaiting: maxWaitingOf(work.nodes.length),
        hasSpareNode: async () => (await nodes.count({ where: inService() })) > 1,
        pause: (ended) => delay(ROUND_PAUSE_MS, undefined, { signal: ended }).catch(() => undefined),
      },
      signal,
    );
  }

  async #maintain(
    node: MaintainedNode,
    steps: readonly MaintenanceStep[],
    turn: Turn,
    run: (step: MaintenanceStep) => Promise<void>,
    context: OperationContext,
  ): Promise<boolean> {
    const { node: nodes, operationStep } = this.database.unrestricted;
    this.#turns.set(keyOf(context, node), turn);
    try {
      for (const step of steps) {
        await run(step);
        const row = await operationStep.findUniqueOrThrow({
          where: { operationId_position: { operationId: context.operationId, position: step.position } },
        });
        if (row.state === 'succeeded') continue;
        const isCordoned =
          (await nodes.count({ where: { id: node.id, wantedState: { not: 'active' } } })) > 0;
        return stageOf(step, row, isCordoned) !== 'failed';
      }
      return true;
    } finally {
      this.#turns.delete(keyOf(context, node));
    }
  }
}

const keyOf = ({ operationId }: OperationContext, { id }: MaintainedNode): string => `${operationId}.${id}`;

/** From a node's first step that has not succeeded. Undefined for a node that was given up untouched, or is back in service. */
function stageOf(
  { action }: MaintenanceStep,
  { state }: OperationStep,
  isCordoned: boolean,
): OrderedNode['stage'] | undefined {
  const hasEnded = state === 'failed' || state === 'skipped';
  if (action === 'maintain-close' || (action === 'maintain-drain' && !isCordoned))
    return hasEnded ? undefined : 'queued';
  if (hasEnded) return 'failed';
  return action === 'maintain-drain' ? 'waiting' : 'drained';
}
