import {
  AgentMethods,
  type ContainerSpec,
  type ContainerState,
  capabilitiesOf,
  containerVersionOf,
  StorageReset,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { type PlannedSlice } from '../../operations/operation-plan.js';
import type { OperationContext, StepOutcome } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { createAuthority, isIssuedFor, signMember } from '../../platform/certificates/authority.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database } from '../../platform/database/database.js';
import { isImageOnPrimary, requireImageNode } from '../model/image-node.js';
import { isReplicated } from '../model/protection.js';
import { openAuthority, sealedAuthority } from '../model/sealed-authority.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { RunRecorder } from '../runs/run-recorder.js';
import { type SpecifiedDrvm, specOf } from '../specs/container-spec.js';
import { sendSpec } from '../specs/send-spec.js';
import { recordSharedCpu } from './guest-start.js';
import { isLeftOut, STARTED_LATER, unlessLeftOut } from './partial-start.js';
import { PROVISIONED, provision } from './provision.js';
import { ids, SliceJobs } from './slice-jobs.js';

/** The steps that prepare a DRVM's containers, sign their certificates and start them. */
@Injectable()
export class StartSteps {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly secrets: SecretBox,
    private readonly runs: RunRecorder,
    private readonly slices: SliceJobs,
  ) {}

  async makeAuthority({ drvmId }: OperationContext): Promise<StepOutcome> {
    const drvm = await this.slices.drvm(drvmId);
    if (drvm.authorityCertificate !== null) return {};
    const authority = await createAuthority(drvmId);
    await drvmRepository.setFirstAuthority(
      this.database.unrestricted,
      drvmId,
      sealedAuthority(this.secrets, drvmId, authority),
    );
    return {};
  }

  async prepare(
    context: OperationContext,
    slice: PlannedSlice,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const response = await unlessLeftOut(this.database, context, slice, options, (own) =>
      this.slices.run(slice, 'drvm.prepare', { ...ids(context), index: slice.index }, own),
    );
    if (response === null) {
      requireImageNode(await this.slices.drvm(context.drvmId));
      return { skipped: STARTED_LATER };
    }
    const prepared = AgentMethods['drvm.prepare'].result.parse(response);
    const { host, port } = prepared;
    return {
      output: prepared,
      settle: async (tx) => {
        await sliceRepository.setContainer(tx, slice.sliceId, { host, port });
      },
    };
  }

  /** Certificates are made anew, and the specification gets a new generation. */
  async sign(context: OperationContext): Promise<StepOutcome> {
    const drvm = await this.slices.drvm(context.drvmId);
    const authority = openAuthority(this.secrets, drvm);
    // A new certificate restarts its container. A start that only brings a missing one back leaves the others running.
    const isRejoin =
      context.kind === 'drvm.start' &&
      (drvm.replicas > 1 || capabilitiesOf(drvm.dvos).pooledFiles) &&
      drvm.state === 'degraded' &&
      !context.params.reset;
    const signed = await Promise.all(
      context.slices
        .filter(({ index }) => !isLeftOut(context, index))
        .map(async ({ sliceId, index }) => {
          const prepared = AgentMethods['drvm.prepare'].result.parse(context.outputOf('prepare', index));
          const kept = isRejoin && drvm.slices.find(({ id }) => id === sliceId)?.certificate;
          if (kept && (await isIssuedFor(authority, kept, prepared.certificateRequest)))
            return { sliceId, certificate: kept };
          const certificate = await signMember(authority, context.drvmId, index, prepared.certificateRequest);
          return { sliceId, certificate };
        }),
    );
    return {
      settle: async (tx) => {
        for (const { sliceId, certificate } of signed) {
          await sliceRepository.setContainer(tx, sliceId, { certificate });
        }
        if (['creating', 'stopped'].includes(drvm.state) && drvm.suspendedAt === null)
          await recordSharedCpu(tx, drvm);
        // The containers start anew: what the former primary reported holds no longer.
        await drvmRepository.revise(tx, context.drvmId, { replicaReport: {} });
      },
    };
  }

  async start(context: OperationContext, slice: PlannedSlice, options: NodeJobOptions): Promise<StepOutcome> {
    if (isLeftOut(context, slice.index)) return { skipped: STARTED_LATER };
    const drvm = await this.slices.drvm(context.drvmId);
    if (await provision(this.links, context, startSpecOf(drvm, slice.index, context.params), options))
      return { skipped: 'it needs only its folder in the storage pool', output: PROVISIONED };
    const start = (each: PlannedSlice, own: NodeJobOptions) =>
      sendSpec(this.database.unrestricted, drvm, each.index, (current) => {
        const spec = startSpecOf(current, each.index, context.params);
        // A job with the same key would get the same refusal.
        const key = current === drvm ? own.key : `${own.key}.${spec.generation}`;
        return this.slices.run(
          each,
          'drvm.start',
          { operationId: context.operationId, spec },
          { ...own, key },
        );
      });
    if (context.params.reset) await this.runs.abandonAll(context.drvmId);
    const primary = context.slices.find(({ index }) => index === drvm.homeIndex);
    // Replicas of release 0.2.0 do not wait for a primary that has an image.
    if (primary && primary.index !== slice.index && isReplicated(drvm) && isImageOnPrimary(drvm))
      await start(primary, { ...options, key: `${options.key}.primary` });
    const response = await start(slice, options);
    const state = AgentMethods['drvm.start'].result.parse(response);
    return {
      settle: async (tx) => {
        await sliceRepository.setContainer(tx, slice.sliceId, stateColumns(state));
      },
    };
  }
}

function startSpecOf(drvm: SpecifiedDrvm, index: number, params: OperationContext['params']): ContainerSpec {
  const spec = specOf(drvm, index);
  if (params.storageOnly) spec.storageOnly = true;
  if (spec.storage && params.reset) spec.storage.reset = StorageReset.parse(params.reset);
  return spec;
}

function stateColumns(state: ContainerState) {
  return {
    containerState: state.state,
    containerVersion: containerVersionOf(state),
    isolation: state.isolation,
    usedMemoryMiB: Math.round(state.residentBytes / 1_048_576),
    processes: state.processes,
  };
}
