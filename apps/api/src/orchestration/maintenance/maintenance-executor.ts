import { setTimeout as delay } from 'node:timers/promises';
import {
  DrvsError,
  type ErrorBody,
  joinMessages,
  type MaintenanceOutcome,
  msg,
  type OperationKind,
  type PlanOutcome,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { cordon } from '../../cluster/nodes/cordon.js';
import { nodeState, OCCUPYING } from '../../cluster/nodes/node-view.js';
import { PowerService } from '../../cluster/power/power.service.js';
import type { Operation, OperationStep, Prisma } from '../../gen/client.js';
import { operationRepository } from '../../operations/operation.repository.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import type { PlannedSlice } from '../../operations/operation-plan.js';
import type { OperationWithSteps } from '../../operations/operation-view.js';
import { type RetryPolicy, retry } from '../../operations/retry.js';
import { hasEnded } from '../../operations/state-machine.js';
import type {
  OperationClosing,
  OperationContext,
  StepExecutor,
  StepOutcome,
} from '../../operations/step-executor.js';
import type { Actor } from '../../platform/access/actor.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { LedgerSession } from '../../platform/jobs/ledger-session.js';
import type { NodeJobOptions } from '../../platform/jobs/node-jobs.js';
import { leftBusy } from '../plans/departures.js';
import { PlansService } from '../plans/plans.service.js';
import { DrainWaits } from './drain-waits.js';
import { awaitedOf } from './maintenance-awaits.js';
import {
  DEADLINE_MS,
  type MaintenanceAction,
  type MaintenanceStep,
  maintenanceSteps,
} from './maintenance-steps.js';
import {
  type MaintainedNode,
  type MaintenanceWork,
  maintenanceOf,
  measuresOf,
  WorkConfirmations,
} from './maintenance-work.js';
import { SavedJobsCheck } from './saved-jobs-check.js';
import { UpgradeSteps } from './upgrade-steps.js';

/** A plan or a node is polled this often, in case a notification is lost. */
const POLL_INTERVAL_MS = 1_000;
/** Another plan has what this one needs, or the cluster has just changed: asked for again after this. */
const ASK_AGAIN_MS = 2_000;
/** A DRVM that is being changed now keeps a node from being empty: drained again after this. */
const BUSY_PAUSE_MS = 5_000;
const TRANSIENT_RETRY_MS = 60_000;
/** For requeued jobs to end, after SIGTERM and then SIGKILL. */
const REQUEUE_MS = 90_000;
const HEALTHY_WITHIN_MS = 900_000;
const RESTORE_ATTEMPTS = 5;
/** An upgrade goes on without a DRVM that stays busy: its container outlives the agent. */
const UPGRADE_DRAIN_ATTEMPTS = 12;
/** An upgrade waits this long for a node that is down when its turn comes. */
const UPGRADE_AWAY_MS = 300_000;
/** For each restore on the way back of a maintenance that was cancelled. */
const WAY_BACK_MS = 1_200_000;
/** Longer than all tries of the power's own state machine together: it says what failed, not this. */
const SWITCH_MS = 3_600_000;

type Begin = () => Promise<{ id: string }>;
type Child = Pick<Operation, 'id' | 'state' | 'result' | 'error' | 'lostProcesses'>;

/**
 * Carries out `node.maintain`. Each drain and restore is an operation of its own, with its plan; it bears the step that
 * wanted it as its `cause`, in the transaction in which it is accepted, so that a step that is taken up after a crash
 * finds the one that is under way instead of beginning a second. What goes wrong with one node is reported at once, the
 * others of its group are finished, and no further group is begun; the node stays as it is, and a retry goes on there.
 */
@Injectable()
export class MaintenanceExecutor implements StepExecutor<MaintenanceStep> {
  readonly kinds = ['node.maintain'] as const;
  readonly #logger = new Logger('Maintenance');

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly power: PowerService,
    private readonly plans: PlansService,
    private readonly upgrades: UpgradeSteps,
    private readonly waits: DrainWaits,
    private readonly savedJobs: SavedJobsCheck,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(_kind: OperationKind, _slices: readonly PlannedSlice[], params: unknown): MaintenanceStep[] {
    const maintenance = maintenanceOf(params);
    return maintenance === null ? [] : maintenanceSteps(maintenance);
  }

  deadlineMs({ action, waitsMs = 0 }: MaintenanceStep): number {
    return DEADLINE_MS[action] + waitsMs;
  }

  mayFailAlone({ action }: MaintenanceStep): boolean {
    return action !== 'maintain-close' && action !== 'maintain-conclude';
  }

  awaitedNodes(operation: OperationWithSteps): string[] {
    return awaitedOf(operation).map(({ name }) => name);
  }

  async perform(
    step: MaintenanceStep,
    context: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    if (step.action === 'maintain-close') return this.#close(step, context);
    if (step.action === 'maintain-conclude') return this.#conclude(step, context);
    if (step.action === 'maintain-restart') return this.#restart(step, context, options);
    const [node] = step.nodes;
    if (!node) throw new DrvsError('Internal', `${step.name} names no node`);
    const failed = await this.#failedOf(node, step, context);
    if (failed !== null) return { skipped: `the step "${failed.name}" failed` };
    switch (step.action) {
      case 'maintain-drain':
        return step.waitsMs
          ? this.#drainWithin(node, step, context, options)
          : this.#drain(node, step, context, options);
      case 'maintain-work':
        return workOf(context).work.kind === 'wait'
          ? this.#await(node, step, context, options)
          : this.#cycle(node, context, options);
      case 'maintain-restore':
        return this.#restore(node, step, context, options);
      default:
        return this.#check(node, options);
    }
  }

  /**
   * The way back of one that was cancelled: what it closed is opened again, and what it moved away comes back. A node
   * that was closed before stays closed.
   */
  async undo(context: OperationContext, signal: AbortSignal): Promise<(tx: Transaction) => Promise<void>> {
    const { steps, rows } = await this.#walked(context);
    const undone: number[] = [];
    for (const close of steps.filter(({ action }) => action === 'maintain-close')) {
      for (const node of closedBy(rows[close.position], close)) {
        const own = steps.filter(({ nodes }) => nodes.some(({ id }) => id === node.id));
        const restore = own.find(({ action }) => action === 'maintain-restore');
        if (restore && rows[restore.position]?.state === 'succeeded') continue;
        for (const step of own) await this.#endChild(causeOf(context, step.position), context, signal);
        try {
          await this.#bringBack(node, context, signal);
          undone.push(...own.map(({ position }) => position));
        } catch (error) {
          if (signal.aborted) throw error;
          const { message } = DrvsError.from(error);
          this.#logger.warn(`${node.name}: ${message}`);
          context.log(`${node.name} stays as it is: ${message}`);
        }
      }
    }
    return async (tx) => {
      await operationRepository.compensateSteps(tx, {
        operationId: context.operationId,
        position: { in: undone },
        state: { in: ['succeeded', 'failed', 'running'] },
      });
    };
  }

  /** Of one that did not come to its end: how each node was left. */
  async close(context: OperationContext): Promise<OperationClosing> {
    const outcome = await this.#outcome(context);
    return { result: outcome as unknown as Prisma.InputJsonObject, settle: async () => undefined };
  }

  /** Nodes that are closed already are left so, and are not opened on the way back. */
  async #close({ nodes, position }: MaintenanceStep, context: OperationContext): Promise<StepOutcome> {
    await this.#requireNoneFailed(context, position);
    const rows = await this.database.unrestricted.node.findMany({
      where: { id: { in: nodes.map(({ id }) => id) } },
      select: { id: true, wantedState: true },
      orderBy: { id: 'asc' },
    });
    const gone = nodes.find(({ id }) => !rows.some((row) => row.id === id));
    if (gone) throw new DrvsError('NotFound', msg`${gone.name} was removed meanwhile`);
    const closed = rows.filter(({ wantedState }) => wantedState === 'active').map(({ id }) => id);
    return {
      output: { closed },
      settle: async (tx) => {
        for (const id of closed) await cordon(tx, id, context.requestedBy);
      },
    };
  }

  async #drain(
    node: MaintainedNode,
    { position }: MaintenanceStep,
    context: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const cause = causeOf(context, position);
    const deadline = new Deadline(options.withinMs);
    const { upgrade } = workOf(context);
    const begin = () => this.#beginDrain(node, cause, context, true);
    let id = await this.#childOf(cause, context.operationId);
    if (upgrade && id === null && !(await this.upgrades.needsDrain(node.id, upgrade.version)))
      return { skipped: 'it has no container that a drain can replace' };
    for (let attempt = 1; ; attempt++, id = null) {
      if (upgrade && id === null) await this.#untilUp(node, new Deadline(UPGRADE_AWAY_MS), options.signal);
      id ??= await this.#begin(begin, deadline, context, options.signal);
      const child = await this.#ended(id, options.signal);
      if (child.state !== 'succeeded' && !hasOnlyLeftSlices(child))
        throw notDone(`${node.name} could not be drained`, child);
      const { stays } = outcomeIn(child);
      if (stays.length === 0) return { output: childOutput(child) };
      // While one DRVM is busy, no other is saved or suspended.
      const hasMeasures = Object.values(measuresOf(workOf(context))).includes(true);
      const isBusy = ({ rule }: PlanOutcome['stays'][number]): boolean => rule === 'busy';
      const isTransient = hasMeasures ? stays.some(isBusy) : stays.every(isBusy);
      if (upgrade && (!isTransient || attempt === UPGRADE_DRAIN_ATTEMPTS))
        return { output: childOutput(child) };
      if (!isTransient || deadline.hasPassed) {
        const summary = stays.map(({ what, reason }) => `${what} (${reason})`).join(', ');
        throw new DrvsError('StateConflict', msg`${node.name} is not empty: ${summary}`, {
          hint: msg`See why: drvs plan drain ${node.name}. After fixing that: drvs op retry ${context.operationId}. To uncordon it: drvs node restore ${node.name}`,
          details: { stays },
        });
      }
      context.log(
        `${stays.map(({ what }) => what).join(', ')}: another change is in progress; retrying the drain`,
      );
      await delay(BUSY_PAUSE_MS, undefined, { signal: options.signal });
    }
  }

  async #beginDrain(
    node: MaintainedNode,
    cause: string,
    context: OperationContext,
    isAtLimit: boolean,
  ): Promise<{ id: string }> {
    const work = workOf(context);
    const allowed = isAtLimit ? measuresOf(work) : {};
    // An upgrade gains from each DRVM that leaves, even if another stays.
    const measures = work.upgrade ? allowed : await this.waits.usefulMeasures(node, allowed);
    const leavesGpus = work.drainWithinSeconds !== undefined || allowed.saveJobs || allowed.suspend;
    return this.plans.drain(actorOf(context), node.id, false, cause, work.allowUnprotected, {
      ...measures,
      leavesGpus,
    });
  }

  /** Moves what it can, and tries again as the rest becomes movable. An upgrade goes on at the limit, and all else fails. */
  async #drainWithin(
    node: MaintainedNode,
    { position, waitsMs = 0 }: MaintenanceStep,
    context: OperationContext,
    { signal }: NodeJobOptions,
  ): Promise<StepOutcome> {
    const { operationId, log } = context;
    const cause = causeOf(context, position);
    const work = workOf(context);
    const { upgrade, atLimit } = work;
    const measures = measuresOf(work);
    const limitMs = (await this.#begunAt(operationId, position)) + waitsMs;
    let untilMs = limitMs;
    let isAtLimit = false;
    const begin = (): Promise<{ id: string }> => {
      isAtLimit = Date.now() >= limitMs;
      return this.#beginDrain(node, cause, context, isAtLimit);
    };
    let mayRequeue = atLimit === 'requeue';
    let id = await this.#childOf(cause, operationId);
    if (upgrade && id === null && !(await this.upgrades.needsDrain(node.id, upgrade.version)))
      return { skipped: 'it has no container that a drain can replace' };
    for (let logged = ''; ; id = null) {
      const deadline = new Deadline(Math.max(untilMs - Date.now(), UPGRADE_AWAY_MS));
      if (id === null) await this.#untilUp(node, deadline, signal);
      const before = await this.waits.observe(node);
      const child = await this.#ended(id ?? (await this.#begin(begin, deadline, context, signal)), signal);
      if (child.state === 'succeeded') return { output: childOutput(child) };
      if (child.state !== 'failed' || child.result === null || (child.lostProcesses as unknown[]).length > 0)
        throw notDone(`${node.name} could not be drained`, child);
      await this.waits.requireCordoned(node);
      const { stays, notDone: failed } = outcomeIn(child);
      const summary = [
        ...stays.map(({ what, reason }) => `${what} (${reason})`),
        ...failed.map(({ reason }) => reason),
      ].join(', ');
      if (Date.now() < untilMs) {
        if (summary !== logged) log(`waits for ${summary}`);
        logged = summary;
        await this.waits.tellOwners(node, operationId, new Date(untilMs), work);
        // A slice that was busy, or a move that failed, shows in no check.
        const isTransient = failed.length > 0 || stays.some(({ rule }) => rule === 'busy');
        await this.waits.untilChanged(
          node,
          before,
          isTransient ? Math.min(untilMs, Date.now() + TRANSIENT_RETRY_MS) : untilMs,
          signal,
        );
        continue;
      }
      // The limit has passed during this attempt.
      if (!isAtLimit && (measures.saveJobs || measures.suspend)) continue;
      if (mayRequeue && !(await this.waits.wouldRequeueHelp(node, measures))) {
        log(`no job is requeued, since ${node.name} could not be emptied even then`);
        mayRequeue = false;
      }
      const requeued = mayRequeue ? await this.waits.requeue(node) : [];
      for (const line of requeued) log(line);
      mayRequeue = false;
      if (requeued.length > 0) untilMs = Date.now() + REQUEUE_MS;
      else if (upgrade) return { output: childOutput(child) };
      else
        throw new DrvsError('StateConflict', msg`${node.name} is not empty: ${summary}`, {
          hint: msg`See why: drvs plan drain ${node.name}. After fixing that: drvs op retry ${context.operationId}. To uncordon it: drvs node restore ${node.name}`,
          details: { stays },
        });
    }
  }

  async #await(
    node: MaintainedNode,
    { position, name }: MaintenanceStep,
    { operationId, log, params }: OperationContext,
    { signal }: NodeJobOptions,
  ): Promise<StepOutcome> {
    const { work, upgrade } = workOf({ params });
    const withinMs = work.kind === 'wait' ? work.withinSeconds * 1_000 : 0;
    const until = (await this.#begunAt(operationId, position)) + withinMs;
    await this.database.system(async (tx) => {
      const text = upgrade
        ? `${node.name} is ready: install ${upgrade.version} on it and restart its agent`
        : `${node.name} is empty: the work on it may begin. Then: drvs op continue ${operationId} ${node.name}`;
      await recordEvent(tx, {
        kind: 'maintenance.waiting',
        nodeId: node.id,
        node: node.name,
        text,
        data: { operation: operationId },
      });
    });
    for (;;) {
      const changed = this.session.next('drvs_operation', operationId, POLL_INTERVAL_MS, signal);
      changed.catch(() => undefined);
      const row = await this.database.unrestricted.operation.findUniqueOrThrow({
        where: { id: operationId },
        select: { answers: true },
      });
      const confirmation = WorkConfirmations.parse(row.answers)[node.id];
      if (confirmation?.failure !== undefined) {
        // It has been heard: when this is tried again, somebody is waited for again.
        await this.#forgetResponse(operationId, node.id);
        throw new DrvsError('StateConflict', msg`the work on ${node.name} failed: ${confirmation.failure}`, {
          hint: upgrade
            ? 'It stays cordoned. To continue: drvs upgrade --apply'
            : msg`${node.name} stays drained, and no other group is started. When it is healthy: drvs op retry ${operationId}, or drvs node restore ${node.name}`,
        });
      }
      if (upgrade) {
        const isConfirmed = confirmation !== undefined || !upgrade.confirmEach;
        if (isConfirmed && (await this.upgrades.hasNewAgent(node.id, upgrade.version))) return {};
        if (Date.now() >= until) {
          await this.#forgetResponse(operationId, node.id);
          throw new DrvsError(
            'StateConflict',
            msg`${node.name} was not upgraded to ${upgrade.version} within ${withinMs / 1_000} s`,
            { hint: 'It stays cordoned. To continue: drvs upgrade --apply' },
          );
        }
      } else if (confirmation) {
        log(`${confirmation.by} confirmed that the work on ${node.name} is done`);
        return { output: { by: confirmation.by, at: confirmation.at } };
      } else if (Date.now() >= until) {
        throw new DrvsError(
          'StateConflict',
          msg`nobody confirmed within ${withinMs / 1_000} s that the work on ${node.name} is done`,
          {
            hint: msg`It stays drained: the work may still be in progress. To keep waiting: drvs op retry ${operationId}. To uncordon it: drvs node restore ${node.name}`,
            details: { step: name },
          },
        );
      }
      await changed;
    }
  }

  /** It stays closed to what is new until it is restored. */
  async #cycle(
    { id }: MaintainedNode,
    { operationId, requestedBy, log }: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const all = { ...options, withinMs: SWITCH_MS, operationId, by: requestedBy, reopens: false, log };
    await this.power.switchOff(id, all);
    await this.power.switchOn(id, all);
    return {};
  }

  async #restore(
    node: MaintainedNode,
    { position }: MaintenanceStep,
    context: OperationContext,
    { withinMs, signal }: NodeJobOptions,
  ): Promise<StepOutcome> {
    if (workOf(context).upgrade && !(await this.#hasCordoned(node, context)))
      return { skipped: 'it was cordoned before the upgrade' };
    const child = await this.#restored(
      node,
      causeOf(context, position),
      new Deadline(withinMs),
      context,
      signal,
    );
    return { output: childOutput(child) };
  }

  async #hasCordoned({ id }: MaintainedNode, context: OperationContext): Promise<boolean> {
    const { steps, rows } = await this.#walked(context);
    return steps.some(
      (step) =>
        step.action === 'maintain-close' &&
        closedBy(rows[step.position], step).some((node) => node.id === id),
    );
  }

  async #restart(
    { position, name, drvmId = '' }: MaintenanceStep,
    context: OperationContext,
    { withinMs, signal }: NodeJobOptions,
  ): Promise<StepOutcome> {
    const cause = causeOf(context, position);
    let id = await this.#childOf(cause, context.operationId);
    if (id === null) {
      const skipped = await this.upgrades.whyNoRestart(drvmId, workOf(context).upgrade!.version);
      if (skipped !== null) return { skipped };
      const begin = () => this.upgrades.restart(actorOf(context), drvmId, cause);
      id = await this.#begin(begin, new Deadline(withinMs), context, signal);
    }
    const child = await this.#ended(id, signal);
    if (child.state !== 'succeeded') throw notDone(`the step "${name}" failed`, child);
    return { output: { operation: id } };
  }

  /** Repeats the restore a few times while a DRVM that should come back is busy. */
  async #restored(
    node: MaintainedNode,
    cause: string,
    deadline: Deadline,
    context: OperationContext,
    signal: AbortSignal,
  ): Promise<Child> {
    const begin = () => this.plans.restore(actorOf(context), node.id, workOf(context).mode, cause);
    let id = await this.#childOf(cause, context.operationId);
    for (let attempt = 1; ; attempt++, id = null) {
      if (id === null) await this.#untilUp(node, deadline, signal);
      const child = await this.#ended(id ?? (await this.#begin(begin, deadline, context, signal)), signal);
      if (child.state !== 'succeeded') throw notDone(`${node.name} could not be restored`, child);
      const busy = leftBusy(outcomeIn(child));
      if (busy.length === 0 || attempt === RESTORE_ATTEMPTS) return child;
      context.log(`${busy.join(', ')}: another change is in progress; retrying the restore`);
      await delay(BUSY_PAUSE_MS, undefined, { signal });
    }
  }

  /** It is well when it is heard, and every container that is to run on it does. */
  async #check(node: MaintainedNode, { withinMs, signal }: NodeJobOptions): Promise<StepOutcome> {
    const deadline = new Deadline(Math.min(withinMs, HEALTHY_WITHIN_MS));
    await this.#untilUp(node, deadline, signal);
    for (;;) {
      const waiting = await this.database.unrestricted.slice.findMany({
        where: {
          nodeId: node.id,
          drvm: { wantedState: 'running' },
          containerState: { not: 'running' },
          OR: [{ parking: null }, { node: { wantedState: 'active' } }],
        },
        select: { containerState: true, drvm: { select: { name: true } } },
      });
      if (waiting.length === 0) return this.savedJobs.requireResumed(node.id, signal).then(() => ({}));
      if (deadline.hasPassed) {
        const summary = waiting.map(({ drvm, containerState }) => msg`${drvm.name} is ${containerState}`);
        throw new DrvsError(
          'ContainerUnreachable',
          msg`${node.name} is not healthy: ${joinMessages(summary, ', ')}`,
          {
            hint: 'Look at the log of its agent.',
          },
        );
      }
      await delay(POLL_INTERVAL_MS, undefined, { signal });
    }
  }

  /** @throws DrvsError NodeUnreachable when its agent has not come back by then */
  async #untilUp({ id, name }: MaintainedNode, deadline: Deadline, signal: AbortSignal): Promise<void> {
    for (;;) {
      const node = await this.database.unrestricted.node.findUnique({ where: { id } });
      if (!node) throw new DrvsError('NotFound', msg`${name} was removed meanwhile`);
      const state = nodeState(node, 0, Date.now());
      if (state !== 'down' && state !== 'off') return;
      if (deadline.hasPassed) {
        throw new DrvsError('NodeUnreachable', msg`${name} is ${state}`, {
          hint: msg`Start its agent, or switch it on: drvs node power on ${name}`,
        });
      }
      await delay(POLL_INTERVAL_MS, undefined, { signal });
    }
  }

  async #conclude({ position }: MaintenanceStep, context: OperationContext): Promise<StepOutcome> {
    await this.#requireNoneFailed(context, position);
    const outcome = await this.#outcome(context);
    const { upgrade, staysDrained } = workOf(context);
    const names = outcome.nodes.map(({ node }) => node).join(', ');
    return {
      result: outcome as unknown as Prisma.InputJsonObject,
      event: staysDrained
        ? undefined
        : {
            kind: 'maintenance.done',
            text: upgrade
              ? `the upgrade to ${upgrade.version} is done`
              : `the maintenance of ${names} is done`,
            data: { nodes: names },
          },
    };
  }

  async #requireNoneFailed(context: OperationContext, position: number): Promise<void> {
    const { operationId } = context;
    const isUpgrade = workOf(context).upgrade !== undefined;
    const failed = await this.database.unrestricted.operationStep.findMany({
      where: { operationId, position: { lt: position }, state: 'failed' },
      orderBy: { position: 'asc' },
    });
    if (failed.length === 0) return;
    throw new DrvsError('StateConflict', failed.map(({ error, name }) => error ?? name).join('; '), {
      hint: isUpgrade
        ? 'No other node is touched. When the cause is fixed, run the upgrade again to resume it.'
        : msg`No other node is touched. See \`drvs op show ${operationId}\`; when it is fixed: drvs op retry ${operationId}`,
      details: { steps: failed.map(({ name }) => name) },
    });
  }

  async #failedOf(
    node: MaintainedNode,
    { position }: MaintenanceStep,
    context: OperationContext,
  ): Promise<OperationStep | null> {
    const { steps, rows } = await this.#walked(context);
    const own = steps.filter(
      (step) => step.position < position && step.nodes.some(({ id }) => id === node.id),
    );
    return own.map((step) => rows[step.position]).find((row) => row?.state === 'failed') ?? null;
  }

  /** Its plan, and by position what became of each step. */
  async #walked(context: OperationContext): Promise<{ steps: MaintenanceStep[]; rows: OperationStep[] }> {
    const rows = await this.database.unrestricted.operationStep.findMany({
      where: { operationId: context.operationId },
      orderBy: { position: 'asc' },
    });
    return { steps: maintenanceSteps(workOf(context)), rows };
  }

  async #outcome(context: OperationContext): Promise<MaintenanceOutcome> {
    const { steps, rows } = await this.#walked(context);
    const { nodes } = workOf(context);
    const now = await this.database.unrestricted.node.findMany({
      where: { id: { in: nodes.map(({ id }) => id) } },
      select: { id: true, wantedState: true, _count: { select: { slices: { where: OCCUPYING } } } },
    });
    return {
      nodes: nodes.map((node) => {
        const own = (action: MaintenanceAction): OperationStep | undefined => {
          const step = steps.find(
            (one) => one.action === action && (one.nodes ?? []).some(({ id }) => id === node.id),
          );
          return step && rows[step.position];
        };
        const about = (['maintain-drain', 'maintain-work', 'maintain-restore', 'maintain-check'] as const)
          .map(own)
          .filter((row) => row !== undefined);
        const row = now.find(({ id }) => id === node.id);
        const isDone = own('maintain-check')?.state === 'succeeded';
        const isClosed = row !== undefined && row.wantedState !== 'active';
        const hasBegun = ['succeeded', 'compensated'].includes(own('maintain-close')?.state ?? 'pending');
        const left = isClosed ? (row._count.slices === 0 ? 'drained' : 'closed') : 'opened';
        return {
          node: node.name,
          state: isDone ? ('done' as const) : hasBegun ? (left as 'drained') : ('untouched' as const),
          reason: about.find(({ state }) => state === 'failed')?.error ?? null,
          drained: outcomeOfStep(own('maintain-drain')),
          restored: outcomeOfStep(own('maintain-restore')),
        };
      }),
    };
  }

  /** The child that a step has begun in this run of the operation, or before a crash in it; null when there is none. */
  async #childOf(cause: string, operationId: string): Promise<string | null> {
    const { startedAt } = await this.database.unrestricted.operation.findUniqueOrThrow({
      where: { id: operationId },
      select: { startedAt: true },
    });
    const child = await this.database.unrestricted.operation.findFirst({
      where: {
        // Ids rise with time: older operations need not be searched.
        id: { gt: operationId },
        kind: { in: ['plan.apply', 'drvm.start'] },
        params: { path: ['cause'], equals: cause },
        OR: [{ endedAt: null }, { endedAt: { gte: startedAt ?? new Date(0) } }],
      },
      orderBy: { id: 'desc' },
      select: { id: true },
    });
    return child?.id ?? null;
  }

  /** Waits while another plan has what this one needs. */
  async #begin(
    begin: Begin,
    deadline: Deadline,
    { log }: Pick<OperationContext, 'log'>,
    signal: AbortSignal,
  ): Promise<string> {
    let logged = '';
    const policy: RetryPolicy = {
      pauseMs: ASK_AGAIN_MS,
      isRetryable: ({ code }) => code === 'OperationUnderWay' || code === 'StaleGeneration',
      onRetry({ message }) {
        if (message !== logged) log(`waits: ${message}`);
        logged = message;
      },
    };
    signal.throwIfAborted();
    return (await retry(policy, { withinMs: deadline.remainingMs, signal }, () => begin())).id;
  }

  async #ended(id: string, signal: AbortSignal): Promise<Child> {
    for (;;) {
      const changed = this.session.next('drvs_operation', id, POLL_INTERVAL_MS, signal);
      changed.catch(() => undefined);
      const child = await this.database.unrestricted.operation.findUnique({
        where: { id },
        select: { id: true, state: true, result: true, error: true, lostProcesses: true },
      });
      if (!child) throw new DrvsError('NotFound', msg`The operation ${id} no longer exists`);
      if (hasEnded(child.state)) return child;
      await changed;
    }
  }

  /** A plan under way ends between two of its moves. */
  async #endChild(cause: string, { operationId }: OperationContext, signal: AbortSignal): Promise<void> {
    const id = await this.#childOf(cause, operationId);
    if (id === null) return;
    await operationRepository.requestCancel(
      this.database.unrestricted,
      { id, cancelRequestedAt: null },
      new Date(),
    );
    await this.#ended(id, signal);
  }

  async #bringBack(node: MaintainedNode, context: OperationContext, signal: AbortSignal): Promise<void> {
    const deadline = new Deadline(WAY_BACK_MS);
    const cause = `${context.operationId}.undo.${node.id}`;
    context.log(`${node.name} is restored`);
    const row = await this.database.unrestricted.node.findUnique({ where: { id: node.id } });
    if (!row) throw new DrvsError('NotFound', msg`${node.name} was removed meanwhile`);
    if ((await this.power.state(node.id)) !== 'on') {
      await this.power.switchOn(node.id, {
        key: cause,
        operationId: context.operationId,
        by: context.requestedBy,
        reopens: false,
        withinMs: WAY_BACK_MS,
        signal,
        log: context.log,
      });
    }
    await this.#restored(node, cause, deadline, context, signal);
  }

  async #forgetResponse(operationId: string, nodeId: string): Promise<void> {
    await operationRepository.removeConfirmation(this.database.unrestricted, operationId, nodeId);
  }

  /** When this run of the step began, in milliseconds: a retry gives the whole time again, a crash does not. */
  async #begunAt(operationId: string, position: number): Promise<number> {
    const step = await this.database.unrestricted.operationStep.findUniqueOrThrow({
      where: { operationId_position: { operationId, position } },
      select: { startedAt: true, operation: { select: { startedAt: true } } },
    });
    return Math.max(step.startedAt?.getTime() ?? 0, step.operation.startedAt?.getTime() ?? 0);
  }
}

function workOf({ params }: Pick<OperationContext, 'params'>): MaintenanceWork {
  const work = maintenanceOf(params);
  if (work) return work;
  throw new DrvsError('Internal', 'the operation has no maintenance parameters');
}

const causeOf = ({ operationId }: OperationContext, position: number): string => `${operationId}.${position}`;

const actorOf = (context: OperationContext): Actor => ({
  ...workOf(context).by,
  role: 'supra-admin',
  tenantId: null,
});

const closedBy = (row: OperationStep | undefined, { nodes }: MaintenanceStep): MaintainedNode[] => {
  const { closed = [] } = (row?.output ?? {}) as { closed?: string[] };
  return nodes.filter(({ id }) => closed.includes(id));
};

const outcomeIn = ({ result }: Pick<Child, 'result'>): PlanOutcome => result as unknown as PlanOutcome;

const hasOnlyLeftSlices = ({ error, lostProcesses }: Child): boolean =>
  (error as { code?: string } | null)?.code === 'NodeNotEmpty' && (lostProcesses as unknown[]).length === 0;

const childOutput = (child: Child): Prisma.InputJsonObject => ({
  operation: child.id,
  outcome: child.result as Prisma.InputJsonValue,
});

const outcomeOfStep = (row: OperationStep | undefined): PlanOutcome | null =>
  ((row?.output ?? null) as { outcome?: PlanOutcome } | null)?.outcome ?? null;

function notDone(what: string, { id, state, error }: Child): DrvsError {
  const message = error
    ? DrvsError.fromBody(error as unknown as ErrorBody).texts.message
    : `its plan is ${state}`;
  return new DrvsError('StateConflict', msg`${what}: ${message}`, {
    hint: msg`See \`drvs op show ${id}\`.`,
    details: { operation: id },
  });
}
