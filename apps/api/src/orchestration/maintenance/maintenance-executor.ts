import { setTimeout as delay } from 'node:timers/promises';
import {
  DrvsError,
  joinMessages,
  type MaintenanceOutcome,
  messageOf,
  msg,
  type OperationKind,
  type PlanOutcome,
  reviveMessage,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { cordon } from '../../cluster/nodes/cordon.js';
import { nodeState, OCCUPYING } from '../../cluster/nodes/node-view.js';
import { PowerService } from '../../cluster/power/power.service.js';
import type { OperationStep } from '../../gen/client.js';
import { operationRepository } from '../../operations/operation.repository.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import type { PlannedSlice } from '../../operations/operation-plan.js';
import type { OperationWithSteps } from '../../operations/operation-view.js';
import type {
  OperationClosing,
  OperationContext,
  StepExecutor,
  StepOutcome,
} from '../../operations/step-executor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { leftBusy } from '../plans/departures.js';
import { DrainsService } from '../plans/drains.service.js';
import { DrainStep, isNotEmpty } from './drain-step.js';
import { HealthGate } from './health-gate.js';
import { awaitedOf } from './maintenance-awaits.js';
import {
  DEADLINE_MS,
  type MaintenanceAction,
  type MaintenanceStep,
  maintenanceSteps,
} from './maintenance-steps.js';
import { type MaintainedNode, maintenanceOf, WorkConfirmations } from './maintenance-work.js';
import { ReadyNodes } from './ready-nodes.js';
import { RebootStep } from './reboot-step.js';
import { SavedJobsCheck } from './saved-jobs-check.js';
import {
  actorOf,
  BUSY_PAUSE_MS,
  type Child,
  causeOf,
  childOutput,
  notDone,
  outcomeIn,
  POLL_INTERVAL_MS,
  StepSupport,
  workOf,
} from './step-support.js';
import { UpgradeSteps } from './upgrade-steps.js';

const HEALTHY_WITHIN_MS = 900_000;
const RESTORE_ATTEMPTS = 5;
/** For each restore on the way back of a maintenance that was cancelled. */
const WAY_BACK_MS = 1_200_000;
/** Longer than all tries of the power's own state machine together: it says what failed, not this. */
const SWITCH_MS = 3_600_000;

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
    private readonly drains: DrainsService,
    private readonly upgrades: UpgradeSteps,
    private readonly drain: DrainStep,
    private readonly support: StepSupport,
    private readonly savedJobs: SavedJobsCheck,
    private readonly readyNodes: ReadyNodes,
    private readonly reboot: RebootStep,
    private readonly gate: HealthGate,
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

  mayFailAlone({ action, whenReady = false }: MaintenanceStep): boolean {
    return action === 'maintain-close' ? whenReady : action !== 'maintain-conclude';
  }

  runPhase(
    [first]: MaintenanceStep[],
    run: (step: MaintenanceStep) => Promise<void>,
    context: OperationContext,
    signal: AbortSignal,
  ): Promise<void> | undefined {
    return first?.whenReady ? this.readyNodes.runAll(run, context, signal) : undefined;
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
    if (failed !== null) return { skipped: msg`the step "${failed.name}" failed` };
    switch (step.action) {
      case 'maintain-drain':
        return this.#drain(node, step, context, options);
      case 'maintain-work':
        return this.#work(node, step, context, options);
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
        for (const step of own) await this.support.endChild(causeOf(context, step.position), context, signal);
        try {
          const work = own.find(({ action }) => action === 'maintain-work');
          if (work && (await this.reboot.awaitIfBegun(node, work.position, context, signal)))
            await this.gate.requireHealthy(node, context, signal);
          await this.#bringBack(node, context, signal);
          undone.push(...own.map(({ position }) => position));
        } catch (error) {
          if (signal.aborted) throw error;
          const { message } = DrvsError.from(error);
          this.#logger.warn(`${node.name}: ${message}`);
          context.log(msg`${node.name} stays as it is: ${messageOf(error)}`);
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
    return { result: toJson(outcome), settle: async () => undefined };
  }

  /** Nodes that are closed already are left so, and are not opened on the way back. */
  async #close({ nodes, position }: MaintenanceStep, context: OperationContext): Promise<StepOutcome> {
    const turn = this.readyNodes.turnOf(context, nodes[0]!);
    if (!turn) await this.#requireNoneFailed(context, position);
    const relapse = await this.gate.findRelapse(context);
    turn?.stopFor(relapse);
    if (relapse) throw relapse;
    const rows = await this.database.unrestricted.node.findMany({
      where: { id: { in: nodes.map(({ id }) => id) } },
      select: { id: true, wantedState: true, cordon: true, lastSeenAt: true },
      orderBy: { id: 'asc' },
    });
    const gone = nodes.find(({ id }) => !rows.some((row) => row.id === id));
    if (gone) throw new DrvsError('NotFound', msg`${gone.name} was removed meanwhile`);
    if (turn && nodeState(rows[0]!, 0, Date.now()) !== 'up')
      throw new DrvsError(
        'StateConflict',
        msg`${nodes[0]!.name} was passed over, since it is not in service`,
      );
    const closed = rows.filter(({ wantedState }) => wantedState === 'active').map(({ id }) => id);
    return {
      output: { closed },
      settle: async (tx) => {
        for (const { id, wantedState, cordon: reason } of rows)
          if (wantedState === 'active' || reason)
            await cordon(tx, id, context.requestedBy, turn && msg`maintenance`);
      },
    };
  }

  /** Where nodes are taken when they are ready, one that is given up before its work returns to service. */
  async #drain(
    node: MaintainedNode,
    step: MaintenanceStep,
    context: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const turn = this.readyNodes.turnOf(context, node);
    try {
      return await this.drain.perform(node, step, context, options, turn);
    } catch (error) {
      if (!turn || options.signal.aborted || !(turn.stopped.aborted || isNotEmpty(error))) throw error;
      await this.#bringBack(node, context, options.signal, `${causeOf(context, step.position)}.undo`);
      if (error instanceof DrvsError) throw error;
      return { skipped: msg`the maintenance has stopped` };
    }
  }

  async #work(
    node: MaintainedNode,
    step: MaintenanceStep,
    context: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const { work, upgrade } = workOf(context);
    try {
      if (work.kind === 'reboot')
        return await this.reboot.perform(node, step.position, context, options.signal);
      return await (work.kind === 'wait'
        ? this.#await(node, step, context, options)
        : this.#cycle(node, context, options));
    } catch (error) {
      const reason = work.kind === 'reboot' ? msg`its reboot failed` : msg`its maintenance failed`;
      if (!options.signal.aborted && !upgrade) await this.gate.keepCordoned(node, context, reason);
      throw error;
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
    const until = (await this.support.begunAt(operationId, position)) + withinMs;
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
        log(msg`${confirmation.by} confirmed that the work on ${node.name} is done`);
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
    const deadline = new Deadline(withinMs);
    await this.support.untilUp(node, deadline, signal);
    await this.gate.requireHealthy(node, context, signal);
    const child = await this.#restored(node, causeOf(context, position), deadline, context, signal);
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
    let id = await this.support.childOf(cause, context.operationId);
    if (id === null) {
      const skipped = await this.upgrades.whyNoRestart(drvmId, workOf(context).upgrade!.version);
      if (skipped !== null) return { skipped };
      const begin = () => this.upgrades.restart(actorOf(context), drvmId, cause);
      id = await this.support.begin(begin, new Deadline(withinMs), context, signal);
    }
    const child = await this.support.ended(id, signal);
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
    const begin = () => this.drains.restore(actorOf(context), node.id, workOf(context).mode, cause);
    let id = await this.support.childOf(cause, context.operationId);
    for (let attempt = 1; ; attempt++, id = null) {
      if (id === null) await this.support.untilUp(node, deadline, signal);
      const child = await this.support.ended(
        id ?? (await this.support.begin(begin, deadline, context, signal)),
        signal,
      );
      if (workOf(context).whenReady && hasOnlyLeftTasks(child)) {
        context.log(msg`${node.name} is in service, but a slice with a pinned task has not returned to it`);
        return child;
      }
      if (child.state !== 'succeeded') throw notDone(`${node.name} could not be restored`, child);
      const busy = leftBusy(outcomeIn(child));
      if (busy.length === 0 || attempt === RESTORE_ATTEMPTS) return child;
      context.log(msg`${busy.join(', ')}: another change is in progress; retrying the restore`);
      await delay(BUSY_PAUSE_MS, undefined, { signal });
    }
  }

  /** It is well when it is heard, and every container that is to run on it does. */
  async #check(node: MaintainedNode, { withinMs, signal }: NodeJobOptions): Promise<StepOutcome> {
    const deadline = new Deadline(Math.min(withinMs, HEALTHY_WITHIN_MS));
    await this.support.untilUp(node, deadline, signal);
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

  async #conclude({ position }: MaintenanceStep, context: OperationContext): Promise<StepOutcome> {
    await this.#requireNoneFailed(context, position);
    const outcome = await this.#outcome(context);
    const { upgrade, staysDrained } = workOf(context);
    const names = outcome.nodes.map(({ node }) => node).join(', ');
    return {
      result: toJson(outcome),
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
    const errors = failed.map(({ error, errorText, name }) => reviveMessage(error ?? name, errorText));
    throw new DrvsError('StateConflict', joinMessages(errors, '; '), {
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
    const { nodes, leftOut, whenReady } = workOf(context);
    const now = await this.database.unrestricted.node.findMany({
      where: { id: { in: nodes.map(({ id }) => id) } },
      select: { id: true, wantedState: true, _count: { select: { slices: { where: OCCUPYING } } } },
    });
    return {
      ...(leftOut?.length && { leftOut: leftOut.map(({ name, state }) => ({ node: name, state })) }),
      nodes: nodes.map((node) => {
        const own = (action: MaintenanceAction): OperationStep | undefined => {
          const step = steps.find(
            (one) => one.action === action && one.nodes.some(({ id }) => id === node.id),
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
          reason:
            [...(whenReady ? [own('maintain-close')!] : []), ...about].find(({ state }) => state === 'failed')
              ?.error ?? null,
          drained: outcomeOfStep(own('maintain-drain')),
          restored: outcomeOfStep(own('maintain-restore')),
        };
      }),
    };
  }

  async #bringBack(
    node: MaintainedNode,
    context: OperationContext,
    signal: AbortSignal,
    cause = `${context.operationId}.undo.${node.id}`,
  ): Promise<void> {
    const deadline = new Deadline(WAY_BACK_MS);
    context.log(msg`${node.name} is restored`);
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
}

/** Every step of the restore was done, but a task that has been pinned since the drain keeps its slice elsewhere. */
const hasOnlyLeftTasks = (child: Child): boolean =>
  child.state === 'failed' &&
  (child.error as { code?: string }).code === 'MigrationFailed' &&
  (child.lostProcesses as unknown[]).length === 0 &&
  outcomeIn(child)?.notDone.length === 0;

const closedBy = (row: OperationStep | undefined, { nodes }: MaintenanceStep): MaintainedNode[] => {
  const { closed = [] } = (row?.output ?? {}) as { closed?: string[] };
  return nodes.filter(({ id }) => closed.includes(id));
};

const outcomeOfStep = (row: OperationStep | undefined): PlanOutcome | null =>
  ((row?.output ?? null) as { outcome?: PlanOutcome } | null)?.outcome ?? null;
