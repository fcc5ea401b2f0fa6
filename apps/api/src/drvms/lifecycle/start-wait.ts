import { setTimeout as delay } from 'node:timers/promises';
import {
  DrvsError,
  joinMessages,
  type Localizable,
  msg,
  reviveMessage,
  storageLostHint,
  textsFields,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { PlannedSlice } from '../../operations/operation-plan.js';
import type { OperationContext, StepOutcome } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { Database } from '../../platform/database/database.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { ContainerWork } from '../slice-changes/container-work.js';
import { ReplicaHandover } from '../slice-changes/replica-handover.js';
import { warningsDuring } from './event-warnings.js';
import { includeReturned, isLeftOut, servesWithoutThem } from './partial-start.js';
import { isProvisioned } from './provision.js';
import { SliceJobs } from './slice-jobs.js';
import { isLasting, programsLost, resumeError } from './suspension.js';

/** How often the containers of a starting DRVM are asked. */
const STATUS_EVERY_MS = 200;
const STATUS_TIMEOUT_MS = 2_000;

/** The last step of a start: it waits until the containers run, and records that the DRVM does. */
@Injectable()
export class StartWait {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly containers: ContainerWork,
    private readonly slices: SliceJobs,
  ) {}

  async awaitRunning(planned: OperationContext, options: NodeJobOptions): Promise<StepOutcome> {
    if (isProvisioned(planned)) return { skipped: 'no container was started' };
    let context = planned;
    const deadline = new Deadline(options.withinMs);
    const losses: string[] = [];
    for (;;) {
      const waiting = (
        await Promise.all(
          context.slices.map((slice) => this.#askUntilRunning(context, slice, losses, options.signal)),
        )
      ).filter((reason) => reason !== null);
      if (waiting.length === 0) {
        if (!context.params.storageOnly) return this.#isRunning(context, losses[0]);
        // It is stopped again soon, and would then stay without a replica in sync.
        await new ReplicaHandover(this.containers).settle(context.drvmId, {
          ...options,
          operationId: context.operationId,
        });
        return {};
      }
      if (deadline.hasPassed) {
        throw new DrvsError(
          'ContainerUnreachable',
          msg`Not all containers are running: ${joinMessages(waiting, '; ')}`,
          {
            hint: 'Look at `drvs node list` and at the logs of the agents; then try again.',
          },
        );
      }
      const withinMs = Math.ceil(deadline.remainingMs);
      context = await includeReturned(this.containers, context, { ...options, withinMs });
      await delay(STATUS_EVERY_MS, undefined, { signal: options.signal });
    }
  }

  /** Null when the container on this node runs; else why it is waited for. @param losses gets why an image was not resumed */
  async #askUntilRunning(
    context: OperationContext,
    slice: PlannedSlice,
    losses: string[],
    signal: AbortSignal,
  ): Promise<Localizable | null> {
    const { drvmId } = context;
    if (isLeftOut(context, slice.index)) return null;
    try {
      const node = { id: slice.nodeId, name: slice.nodeName };
      const options = { timeoutMs: STATUS_TIMEOUT_MS, signal };
      const { result } = await this.links.callContainer(node, drvmId, 'container.status', {}, options);
      const detail = reviveMessage(result.detail, result.detailText);
      if (result.storage?.isLost) {
        const { name, dvos } = await this.slices.drvm(drvmId);
        throw new DrvsError('StorageLost', msg`${name} cannot start: ${detail}`, {
          hint: storageLostHint(name, dvos),
        });
      }
      if (result.resumeLoss !== undefined) losses.push(result.resumeLoss);
      if (result.resumeRefusal && isLasting(result.resumeRefusal)) throw resumeError(result.resumeRefusal);
      if (result.state !== 'running' && !result.isReady && !servesWithoutThem(context, result))
        return msg`${slice.nodeName}: ${detail || result.state}`;
      this.links.get(slice.nodeId)?.sawRunning(drvmId);
      return null;
    } catch (error) {
      const { code, details } = DrvsError.from(error);
      if (code === 'StorageLost' || details?.reason === 'resume') throw error;
      signal.throwIfAborted();
      return msg`${slice.nodeName}: ${DrvsError.from(error).texts.message}`;
    }
  }

  async #isRunning(context: OperationContext, resumeLoss: string | undefined): Promise<StepOutcome> {
    const { name } = await this.slices.drvm(context.drvmId);
    const started = context.slices.filter(({ index }) => !isLeftOut(context, index));
    const nodes = started.map(({ nodeName }) => nodeName);
    const { isResume, reset } = context.params;
    const state = started.length < context.slices.length ? 'degraded' : 'running';
    const warnings = await warningsDuring(this.database.unrestricted, context, 'process.at-risk');
    return {
      settle: async (tx) => {
        await sliceRepository.setContainers(
          tx,
          { id: { in: started.map(({ sliceId }) => sliceId) } },
          { containerState: 'running' },
        );
        await sliceRepository.setParking(tx, { drvmId: context.drvmId, parking: { not: 'empty' } }, null);
        await drvmRepository.setState(tx, context.drvmId, {
          state,
          wantedState: 'running',
          detail: '',
          suspendedAt: null,
        });
      },
      result: {
        drvm: name,
        drvmId: context.drvmId,
        nodes,
        ...(warnings.length > 0 && textsFields('warning', warnings)),
      },
      loss: isResume && !reset && resumeLoss !== undefined ? programsLost(name, resumeLoss) : undefined,
      event: {
        kind: context.kind === 'drvm.create' ? 'drvm.created' : 'drvm.started',
        text: `${name} runs on ${nodes.join(', ')}`,
        data: { nodes: nodes.join(', ') },
      },
    };
  }
}
