import { AgentMethods, capabilitiesOf, DvosKind, textsFields } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { unlessDown, whileUp } from '../../cluster/nodes/while-up.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { type PlannedSlice } from '../../operations/operation-plan.js';
import type { OperationContext, StepOutcome } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { Database } from '../../platform/database/database.js';
import { JobCollector } from '../job-history/job-collector.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { deletePoolFolder } from '../pool/pool-folder.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { noteSuspended } from '../repositories/environment-departures.js';
import { recordDeletion } from '../repositories/tombstones.js';
import { RunRecorder } from '../runs/run-recorder.js';
import { warningsDuring } from './event-warnings.js';
import { shutDownServices } from './service-stop.js';
import { AWAY_GRACE_MS, ids, SliceJobs, STOP_GRACE_MS } from './slice-jobs.js';
import { saveWithinMs } from './suspension.js';

const LEFT_BEHIND = 'the node is down; what is left there is removed when it comes back';
const STOPPED_LATER = 'the node is down; the container is stopped when it comes back';

/** The steps that stop, suspend and delete a DRVM. */
@Injectable()
export class StopSteps {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly runs: RunRecorder,
    private readonly slices: SliceJobs,
    private readonly jobs: JobCollector,
  ) {}

  async stop(context: OperationContext, slice: PlannedSlice, options: NodeJobOptions): Promise<StepOutcome> {
    await shutDownServices(this.links, await this.slices.drvm(context.drvmId), options.signal);
    await this.runs.beforeStop(context.drvmId);
    await this.jobs.beforeStop(context.drvmId);
    const params = { ...ids(context), graceMs: STOP_GRACE_MS };
    return this.#unlessDown(slice, options, STOPPED_LATER, (o) =>
      this.slices.run(slice, 'drvm.stop', params, o),
    );
  }

  /** Until this has succeeded the DRVM is wanted to run, so a failure leaves it running. */
  async suspend(
    context: OperationContext,
    memoryBytes: number | undefined,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    await this.runs.beforeSuspend(context.drvmId);
    await this.jobs.beforeStop(context.drvmId);
    const saved = await this.saveAtPrimary(context, memoryBytes, options);
    return {
      output: { ...saved, rules: undefined },
      settle: async (tx) => {
        await drvmRepository.revise(tx, context.drvmId, {
          wantedState: 'stopped',
          suspendedAt: new Date(),
          suspendedRules: saved?.rules ?? [],
        });
        if (saved?.environments) await noteSuspended(tx, context.drvmId, saved.environments);
      },
    };
  }

  async saveAtPrimary(context: OperationContext, memoryBytes: number | undefined, options: NodeJobOptions) {
    const { name, homeIndex } = await this.slices.drvm(context.drvmId);
    const primary = primarySliceOf({ name, homeIndex, slices: await this.slices.slicesNow(context) });
    const params = { ...ids(context), timeoutMs: saveWithinMs(memoryBytes) };
    const work = (own: NodeJobOptions) => this.slices.run(primary, 'drvm.suspend', params, own, null);
    const response = await whileUp(this.database, primary.nodeId, options, work, AWAY_GRACE_MS);
    return AgentMethods['drvm.suspend'].result.parse(response);
  }

  async settleStopped(context: OperationContext): Promise<StepOutcome> {
    const { drvmId, kind, slices } = context;
    const { name, dvos } = await this.slices.drvm(drvmId);
    const warnings = capabilitiesOf(dvos).guests
      ? await warningsDuring(this.database.unrestricted, context, 'guest.power-cut')
      : [];
    const isSuspend = kind === 'drvm.suspend';
    const nodes = slices.map(({ nodeName }) => nodeName);
    return {
      settle: async (tx) => {
        await sliceRepository.markStopped(tx, { drvmId });
        await drvmRepository.setState(tx, drvmId, { state: 'stopped', wantedState: 'stopped', detail: '' });
        // A restore or a drain stops it only for a while, and must find its room again.
        const nodeId = context.params.drainedNodeId as string | undefined;
        if (nodeId) await sliceRepository.setParking(tx, { drvmId, nodeId }, 'suspended');
        else if (kind === 'drvm.stop' || isSuspend) await drvmRepository.release(tx, drvmId, isSuspend);
        // The specs still say that a drain has suspended it, and an adoption would resume it.
        if (!isSuspend && (await tx.slice.count({ where: { drvmId, parking: 'suspended' } })) > 0)
          await sliceRepository.renewTerms(tx, drvmId);
      },
      result: {
        drvm: name,
        drvmId,
        ...(kind === 'drvm.create' && { nodes }),
        ...(warnings.length > 0 && textsFields('warning', warnings)),
        ...(isSuspend && (context.outputOf('suspend', null) as object)),
      },
      event:
        kind === 'drvm.create'
          ? {
              kind: 'drvm.created',
              text: `${name} is on ${nodes.join(', ')}, and starts when it is used`,
              data: { nodes: nodes.join(', ') },
            }
          : isSuspend
            ? {
                kind: 'drvm.suspended',
                text: context.params.drainedNodeId
                  ? `${name} is suspended until its node returns from maintenance`
                  : `${name} is suspended, and its CPU and memory are free`,
              }
            : { kind: 'drvm.stopped', text: `${name} is stopped` },
    };
  }

  async delete(
    context: OperationContext,
    slice: PlannedSlice,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    await this.jobs.beforeStop(context.drvmId);
    await recordDeletion(this.database.unrestricted, context.drvmId);
    return this.#unlessDown(slice, options, LEFT_BEHIND, (o) =>
      this.slices.run(slice, 'drvm.delete', ids(context), o),
    );
  }

  async deletePoolFolder(context: OperationContext): Promise<void> {
    const { drvmId, slices } = context;
    if (!capabilitiesOf(DvosKind.parse((await this.slices.drvm(drvmId)).dvos)).pooledFiles) return;
    const kept = await deletePoolFolder(this.database.unrestricted, this.links, drvmId, slices);
    if (kept !== null) context.log(kept);
  }

  async release(context: OperationContext): Promise<StepOutcome> {
    const { drvmId } = context;
    const { name } = await this.slices.drvm(drvmId);
    await this.deletePoolFolder(context);
    return {
      settle: (tx) => drvmRepository.remove(tx, drvmId),
      result: { drvm: name, drvmId },
      event: { kind: 'drvm.deleted', text: `${name} is deleted and its resources are free` },
    };
  }

  /** For what is done without a node that is down, and reconciled when it comes back. */
  async #unlessDown(
    slice: PlannedSlice,
    options: NodeJobOptions,
    reason: string,
    work: (options: NodeJobOptions) => Promise<unknown>,
  ): Promise<StepOutcome> {
    const isDone = await unlessDown(this.database, slice.nodeId, options, work, AWAY_GRACE_MS);
    return isDone ? {} : { skipped: reason };
  }
}
