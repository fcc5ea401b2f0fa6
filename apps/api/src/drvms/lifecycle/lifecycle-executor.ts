import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type AgentJob,
  AgentMethods,
  type ContainerSpec,
  type ContainerState,
  capabilitiesOf,
  containerVersionOf,
  DrvsError,
  DvosKind,
  joinMessages,
  type Localizable,
  msg,
  type OperationKind,
  type ProcessRow,
  StorageReset,
  storageLostHint,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { unlessDown, whileUp } from '../../cluster/nodes/while-up.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import { type PlannedSlice, phasesOf } from '../../operations/operation-plan.js';
import { reworded } from '../../operations/reworded.js';
import type {
  OperationContext,
  Rollback,
  StepExecutor,
  StepOutcome,
} from '../../operations/step-executor.js';
import { transferTimeMs } from '../../operations/transfer-time.js';
import { createAuthority, isIssuedFor, signMember } from '../../platform/certificates/authority.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database } from '../../platform/database/database.js';
import { JobsService } from '../../platform/jobs/jobs.service.js';
import type { AgentJobData, NodeJobOptions } from '../../platform/jobs/node-jobs.js';
import { TRANSIENT_ERRORS } from '../../platform/jobs/transient-errors.js';
import { isPresent } from '../../platform/resources/parking.js';
import { ContainerWork } from '../containers/container-work.js';
import { type Move, Mover } from '../containers/mover.js';
import { ReplicaHandover } from '../containers/replica-handover.js';
import { SliceChanges } from '../containers/slice-changes.js';
import { RunRecorder } from '../runs/run-recorder.js';
import { type SpecifiedDrvm, specifiedDrvm, specOf } from '../state/container-spec.js';
import { drvmRepository } from '../state/drvm.repository.js';
import { isImageOnPrimary, requireImageNode } from '../state/image-node.js';
import { deletePoolFolder } from '../state/pool-folder.js';
import { primarySliceOf } from '../state/primary-slice.js';
import { isReplicated } from '../state/protection.js';
import { openAuthority, sealedAuthority } from '../state/sealed-authority.js';
import { sendSpec } from '../state/send-spec.js';
import { recordDeletion, recordFailedCreation } from '../state/tombstones.js';
import { readGuestStopMs } from '../state/vm-spec.js';
import { warningsDuring } from './event-warnings.js';
import { bootOffGuests, recordSharedCpu } from './guest-start.js';
import {
  DEADLINE_MS,
  IMAGE_BUILD_MS,
  LIFECYCLE_OPERATIONS,
  type LifecycleParams,
  type LifecycleStep,
  lifecycleSteps,
} from './lifecycle-steps.js';
import {
  includeReturned,
  isLeftOut,
  STARTED_LATER,
  servesWithoutThem,
  unlessLeftOut,
} from './partial-start.js';
import { isProvisioned, PROVISIONED, provision } from './provision.js';
import { endUnwantedTasks } from './resume-without.js';
import { makeRoom } from './room-to-start.js';
import { isLasting, programsLost, resumeError, saveWithinMs } from './suspension.js';

/** Guests get this long to end on SIGTERM. */
const STOP_GRACE_MS = 5_000;
/** A stop or deletion does not wait for a node that is down: the node is reconciled when it comes back. */
const AWAY_GRACE_MS = 3_000;
/** How often the containers of a starting DRVM are asked. */
const STATUS_EVERY_MS = 200;
const STATUS_TIMEOUT_MS = 2_000;
/** An agent that does not respond is not waited for longer: what is left there is removed at its next report. */
const UNDO_MS = 10_000;

const LEFT_BEHIND = 'the node is down; what is left there is removed when it comes back';
const STOPPED_LATER = 'the node is down; the container is stopped when it comes back';

/** Creates, starts, stops and deletes DRVMs, and migrates processes. */
@Injectable()
export class LifecycleExecutor implements StepExecutor<LifecycleStep> {
  readonly kinds = LIFECYCLE_OPERATIONS;
  readonly #logger = new Logger('Operations');

  constructor(
    private readonly database: Database,
    private readonly jobs: JobsService,
    private readonly links: AgentLinks,
    private readonly secrets: SecretBox,
    private readonly containers: ContainerWork,
    private readonly changes: SliceChanges,
    private readonly mover: Mover,
    private readonly runs: RunRecorder,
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
        return this.#makeAuthority(context);
      case 'prepare':
        return this.#prepare(context, slice!, options);
      case 'sign':
        return this.#sign(context);
      case 'start':
        return this.#start(context, slice!, options);
      case 'await-running':
        return endUnwantedTasks(this.containers, context, options).then(() =>
          this.#awaitRunning(context, options),
        );
      case 'boot-guests':
        return this.#drvm(context.drvmId)
          .then((drvm) => bootOffGuests(this.links, drvm, options.signal))
          .then(() => ({}));
      case 'stop':
        return this.#stop(context, slice!, options);
      case 'suspend':
        return this.#suspend(context, step.memoryBytes, options);
      case 'settle-stopped':
        return this.#settleStopped(context);
      case 'delete':
        return this.#delete(context, slice!, options);
      case 'release':
        return this.#release(context);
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
    return this.walk('drvm.start', { ...context, slices: await this.#slicesNow(context) }, signal);
  }

  async #slicesNow({ drvmId }: OperationContext): Promise<OperationContext['slices']> {
    const { slices } = await this.#drvm(drvmId);
    return slices
      .filter(isPresent)
      .map(({ id, index, nodeId, node }) => ({ sliceId: id, index, nodeId, nodeName: node.name }));
  }

  /**
   * Undoes a creation (nothing of the DRVM is left) or the start of a stopped DRVM (it is stopped again). Null when
   * there is nothing to undo: the start of a DRVM that was to run leaves up what is up. What was wanted counts, not what
   * a report on its way when the DRVM stopped made of its state.
   */
  async undo(context: OperationContext, signal: AbortSignal): Promise<Rollback | null> {
    const creation = context.kind === 'drvm.create' || context.kind === 'drvm.import';
    if (!creation && context.params.wantedBefore !== 'stopped') return null;
    if (creation) await recordFailedCreation(this.database.unrestricted, context.drvmId);
    const { operationId, params } = context;
    if (params.needsRoom) {
      const options = { key: `${operationId}.undo`, withinMs: DEADLINE_MS['make-room'], signal };
      await this.changes.rollBackOpen({ ...options, operationId }).catch((error: Error) => {
        signal.throwIfAborted();
        context.log(`a move is rolled back later: ${error.message}`);
      });
    }
    if (params.isResume && !(await this.#suspendAgain(context, signal)))
      return (tx) => drvmRepository.revise(tx, context.drvmId, { wantedState: 'running', suspendedAt: null });
    await Promise.all(
      (params.needsRoom ? await this.#slicesNow(context) : context.slices).map(async (slice) => {
        const key = `${context.operationId}.undo.${slice.index}.${Date.now()}`;
        try {
          const options = { key, signal, withinMs: UNDO_MS };
          const work = (own: NodeJobOptions) =>
            creation
              ? this.#run(slice, 'drvm.delete', ids(context), own)
              : this.#run(slice, 'drvm.stop', { ...ids(context), graceMs: STOP_GRACE_MS }, own);
          await whileUp(this.database, slice.nodeId, options, work, AWAY_GRACE_MS);
        } catch (error) {
          if (signal.aborted) throw error;
          // Nothing is lost: what a node still holds against the ledger is removed at its next heartbeat.
          this.#logger.warn(`rolling back on ${slice.nodeName}: ${(error as Error).message}`);
          context.log(
            `${slice.nodeName} did not roll back its part (${(error as Error).message}); it is reconciled at its next report`,
          );
        }
      }),
    );
    if (creation) {
      await this.#deletePoolFolder(context).catch((error: Error) =>
        context.log(`its folder in the storage pool was not deleted (${error.message})`),
      );
      return (tx) => drvmRepository.remove(tx, context.drvmId);
    }
    return async (tx) => {
      await drvmRepository.setState(tx, context.drvmId, { wantedState: 'stopped', state: 'stopped' });
      await sliceRepository.markStopped(tx, { drvmId: context.drvmId });
      await drvmRepository.release(tx, context.drvmId, params.wasReleased === true);
    };
  }

  /** The programs may be running again by the time that a resume is rolled back. @returns false when a stop would end them */
  async #suspendAgain(context: OperationContext, signal: AbortSignal): Promise<boolean> {
    const memoryBytes = context.params.memoryBytes as number;
    const withinMs = DEADLINE_MS.suspend + transferTimeMs(memoryBytes);
    const options = { key: `${context.operationId}.undo.suspend.${Date.now()}`, signal, withinMs };
    try {
      await this.#saveAtPrimary(context, memoryBytes, options);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      const haveResumed = await this.#processes(context, signal).then(
        (rows) => rows.length > 0,
        () => false,
      );
      const outcome = haveResumed
        ? 'its programs have resumed, and keep running'
        : 'its containers are stopped';
      context.log(`it was not suspended again (${(error as Error).message}): ${outcome}`);
      return !haveResumed;
    }
  }

  /** @throws DrvsError unless the primary runs programs: one that has an image refuses */
  async #processes({ drvmId }: OperationContext, signal: AbortSignal): Promise<ProcessRow[]> {
    const { nodeId: id, node } = primarySliceOf(await this.#drvm(drvmId));
    const options = { timeoutMs: UNDO_MS, signal };
    return (await this.links.callContainer({ id, name: node.name }, drvmId, 'process.list', {}, options))
      .result;
  }

  async #makeAuthority({ drvmId }: OperationContext): Promise<StepOutcome> {
    const drvm = await this.#drvm(drvmId);
    if (drvm.authorityCertificate !== null) return {};
    const authority = await createAuthority(drvmId);
    await drvmRepository.setFirstAuthority(
      this.database.unrestricted,
      drvmId,
      sealedAuthority(this.secrets, drvmId, authority),
    );
    return {};
  }

  async #prepare(
    context: OperationContext,
    slice: PlannedSlice,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const response = await unlessLeftOut(this.database, context, slice, options, (own) =>
      this.#run(slice, 'drvm.prepare', { ...ids(context), index: slice.index }, own),
    );
    if (response === null) {
      requireImageNode(await this.#drvm(context.drvmId));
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
  async #sign(context: OperationContext): Promise<StepOutcome> {
    const drvm = await this.#drvm(context.drvmId);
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

  async #start(
    context: OperationContext,
    slice: PlannedSlice,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    if (isLeftOut(context, slice.index)) return { skipped: STARTED_LATER };
    const drvm = await this.#drvm(context.drvmId);
    if (await provision(this.links, context, startSpecOf(drvm, slice.index, context.params), options))
      return { skipped: 'it needs only its folder in the storage pool', output: PROVISIONED };
    const start = (each: PlannedSlice, own: NodeJobOptions) =>
      sendSpec(this.database.unrestricted, drvm, each.index, (current) => {
        const spec = startSpecOf(current, each.index, context.params);
        // A job with the same key would get the same refusal.
        const key = current === drvm ? own.key : `${own.key}.${spec.generation}`;
        return this.#run(each, 'drvm.start', { operationId: context.operationId, spec }, { ...own, key });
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

  async #awaitRunning(planned: OperationContext, options: NodeJobOptions): Promise<StepOutcome> {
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
      const agent = await this.links.reach(slice.nodeId, slice.nodeName);
      const { result } = await agent.callContainer(
        drvmId,
        'container.status',
        {},
        { timeoutMs: STATUS_TIMEOUT_MS, signal },
      );
      if (result.storage?.isLost) {
        const { name, dvos } = await this.#drvm(drvmId);
        throw new DrvsError('StorageLost', msg`${name} cannot start: ${result.detail}`, {
          hint: storageLostHint(name, dvos),
        });
      }
      if (result.resumeLoss !== undefined) losses.push(result.resumeLoss);
      if (result.resumeRefusal && isLasting(result.resumeRefusal)) throw resumeError(result.resumeRefusal);
      if (result.state !== 'running' && !result.isReady && !servesWithoutThem(context, result))
        return msg`${slice.nodeName}: ${result.detail || result.state}`;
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
    const { name } = await this.#drvm(context.drvmId);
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
      result: { drvm: name, drvmId: context.drvmId, nodes, ...(warnings.length > 0 && { warnings }) },
      loss: isResume && !reset && resumeLoss !== undefined ? programsLost(name, resumeLoss) : undefined,
      event: {
        kind: context.kind === 'drvm.create' ? 'drvm.created' : 'drvm.started',
        text: `${name} runs on ${nodes.join(', ')}`,
        data: { nodes: nodes.join(', ') },
      },
    };
  }

  async #stop(context: OperationContext, slice: PlannedSlice, options: NodeJobOptions): Promise<StepOutcome> {
    await this.runs.beforeStop(context.drvmId);
    const params = { ...ids(context), graceMs: STOP_GRACE_MS };
    return this.#unlessDown(slice, options, STOPPED_LATER, (o) => this.#run(slice, 'drvm.stop', params, o));
  }

  /** Until this has succeeded the DRVM is wanted to run, so a failure leaves it running. */
  async #suspend(
    context: OperationContext,
    memoryBytes: number | undefined,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    await this.runs.beforeSuspend(context.drvmId);
    const saved = await this.#saveAtPrimary(context, memoryBytes, options);
    return {
      output: saved ?? {},
      settle: (tx) =>
        drvmRepository.revise(tx, context.drvmId, { wantedState: 'stopped', suspendedAt: new Date() }),
    };
  }

  async #saveAtPrimary(context: OperationContext, memoryBytes: number | undefined, options: NodeJobOptions) {
    const { name, homeIndex } = await this.#drvm(context.drvmId);
    const primary = primarySliceOf({ name, homeIndex, slices: await this.#slicesNow(context) });
    const params = { ...ids(context), timeoutMs: saveWithinMs(memoryBytes) };
    const work = (own: NodeJobOptions) => this.#run(primary, 'drvm.suspend', params, own, null);
    const response = await whileUp(this.database, primary.nodeId, options, work, AWAY_GRACE_MS);
    return AgentMethods['drvm.suspend'].result.parse(response);
  }

  async #settleStopped(context: OperationContext): Promise<StepOutcome> {
    const { drvmId, kind, slices } = context;
    const { name, dvos } = await this.#drvm(drvmId);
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
      },
      result: {
        drvm: name,
        drvmId,
        ...(kind === 'drvm.create' && { nodes }),
        ...(warnings.length > 0 && { warnings }),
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

  async #delete(
    context: OperationContext,
    slice: PlannedSlice,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    await recordDeletion(this.database.unrestricted, context.drvmId);
    return this.#unlessDown(slice, options, LEFT_BEHIND, (o) =>
      this.#run(slice, 'drvm.delete', ids(context), o),
    );
  }

  async #deletePoolFolder(context: OperationContext): Promise<void> {
    const { drvmId, slices } = context;
    if (!capabilitiesOf(DvosKind.parse((await this.#drvm(drvmId)).dvos)).pooledFiles) return;
    const kept = await deletePoolFolder(this.database.unrestricted, this.links, drvmId, slices);
    if (kept !== null) context.log(kept);
  }

  async #release(context: OperationContext): Promise<StepOutcome> {
    const { drvmId } = context;
    const { name } = await this.#drvm(drvmId);
    await this.#deletePoolFolder(context);
    return {
      settle: (tx) => drvmRepository.remove(tx, drvmId),
      result: { drvm: name, drvmId },
      event: { kind: 'drvm.deleted', text: `${name} is deleted and its resources are free` },
    };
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

  /** @param about the node that an error is about, unless it is one of reaching `slice` */
  async #run<J extends AgentJob>(
    slice: PlannedSlice,
    job: J,
    data: AgentJobData<J>,
    options: NodeJobOptions,
    about: string | null = slice.nodeName,
  ): Promise<unknown> {
    try {
      return await this.jobs.nodes.run(slice.nodeId, job, data, options);
    } catch (error) {
      if (!(error instanceof DrvsError) || options.signal.aborted) throw error;
      const node = TRANSIENT_ERRORS.has(error.code) ? slice.nodeName : about;
      throw node === null ? error : reworded(error, msg`${node}: ${error.texts.message}`);
    }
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

  #drvm(drvmId: string) {
    return specifiedDrvm(this.database.unrestricted, drvmId);
  }
}

function startSpecOf(drvm: SpecifiedDrvm, index: number, params: OperationContext['params']): ContainerSpec {
  const spec = specOf(drvm, index);
  if (params.storageOnly) spec.storageOnly = true;
  if (spec.storage && params.reset) spec.storage.reset = StorageReset.parse(params.reset);
  return spec;
}

const ids = ({ operationId, drvmId }: OperationContext) => ({ operationId, drvmId });

export function stateColumns(state: ContainerState) {
  return {
    containerState: state.state,
    containerVersion: containerVersionOf(state),
    isolation: state.isolation,
    usedMemoryMiB: Math.round(state.residentBytes / 1_048_576),
    processes: state.processes,
  };
}
