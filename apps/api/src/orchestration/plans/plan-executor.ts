import {
  type ClusterPlanStep,
  DrvsError,
  joinMessages,
  type Localizable,
  messageOf,
  msg,
  type OperationKind,
  type PlanOutcome,
  reviveMessage,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { cordon, uncordon } from '../../cluster/nodes/cordon.js';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import { PowerService } from '../../cluster/power/power.service.js';
import { Mover } from '../../drvms/drain/mover.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import type { PlannedSlice } from '../../operations/operation-plan.js';
import { cancellable } from '../../operations/retry.js';
import type {
  OperationClosing,
  OperationContext,
  StepExecutor,
  StepOutcome,
} from '../../operations/step-executor.js';
import { transferTimeMs, vacateTimeMs } from '../../operations/transfer-time.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { forgetDepartures, leftBusy } from './departures.js';
import { outcomeOf, summaryOf } from './plan-outcome.js';
import { PlanParking } from './plan-parking.js';
import { PlanSlices } from './plan-slices.js';
import { type ApplyStep, DEADLINE_MS, planSteps } from './plan-steps.js';
import { PlanWork, workOf } from './plan-work.js';
import { nameStay, reasonIn } from './stay-texts.js';
import { TaskMoves } from './task-moves.js';

type Move = Extract<ClusterPlanStep, { action: 'migrate-process' }>;
type Switch = Extract<ClusterPlanStep, { action: 'power-on' | 'power-off' }>;

/** What takes a moment and is under way when the plan is cancelled comes to its end, if it can: a process moves in milliseconds. */
export const CANCEL_GRACE_MS = 3_000;
/** A saved task's memory is written to the pool, read back, and restored in a trial. */
const SAVE_PASSES = 3;

/**
 * Carries out the steps of plans. The cluster goes on while a plan is carried out, so each step checks again whether it
 * is still wanted: a process that has ended or gone elsewhere is left alone, and a node is switched off only when it is
 * empty. What cannot move stays where it is and does not keep the others from moving; at the end the operation says so.
 */
@Injectable()
export class PlanExecutor implements StepExecutor<ApplyStep> {
  readonly kinds = ['plan.apply'] as const;

  constructor(
    private readonly database: Database,
    private readonly mover: Mover,
    private readonly slices: PlanSlices,
    private readonly tasks: TaskMoves,
    private readonly parking: PlanParking,
    private readonly power: PowerService,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(_kind: OperationKind, _slices: readonly PlannedSlice[], params: unknown): ApplyStep[] {
    return planSteps(workOf(params));
  }

  deadlineMs({ action, work }: ApplyStep): number {
    if (work?.action === 'parking')
      return DEADLINE_MS.park + transferTimeMs(SAVE_PASSES * work.memoryMiB * 2 ** 20);
    const isMove = work?.action === 'migrate-process' || work?.action === 'move-slice';
    const diskGiB = work?.action === 'move-slice' ? work.guaranteed.diskGiB : 0;
    return DEADLINE_MS[action] + (isMove ? transferTimeMs(work.bytes) : 0) + vacateTimeMs(diskGiB);
  }

  mayFailAlone({ action }: ApplyStep): boolean {
    return ['move', 'move-slice', 'change-slice', 'park', 'switch', 'remove-node'].includes(action);
  }

  nodeNames(params: unknown): string[] {
    return workOf(params).flatMap((step) => {
      const { node, from, to } = step as { node?: unknown; from?: unknown; to?: unknown };
      return [node, from, to].filter((name) => typeof name === 'string');
    });
  }

  async perform(step: ApplyStep, context: OperationContext, options: NodeJobOptions): Promise<StepOutcome> {
    const { work } = step;
    switch (work?.action) {
      case undefined:
        return this.#conclude(context, options);
      case 'cordon':
      case 'uncordon':
        return this.#setCordon(work.action, work.nodeId, context);
      case 'remove-node':
        return this.#remove(work.nodeId, context);
      case 'power-off':
      case 'power-on':
        return this.#switch(work, context, options);
      case 'migrate-process':
        return this.#move(work, context, cancellable(options, withGrace(options)));
      case 'parking': {
        const { operationId, log } = context;
        return this.parking.perform(work, { ...options, cancel: withGrace(options), operationId, log });
      }
      case 'resize-slice':
        return this.slices.resize(work, context, { ...options, cancel: withGrace(options) });
      case 'move-slice':
      case 'rebuild-slice':
        return this.slices.move(work, step.position, context, { ...options, cancel: withGrace(options) });
    }
  }

  /**
   * Of a plan that ended before its end: what was done, which stays done, and what was not. A node that was closed only
   * to be switched off, and was not, takes work again; one that was to be drained stays closed, and can be drained on.
   */
  async close({ operationId, params, requestedBy }: OperationContext): Promise<OperationClosing> {
    const work = PlanWork.parse(params);
    const outcome = outcomeOf(work, await this.#steps(operationId, work));
    if (work.kind === 'drain' && outcome.notDone.length === 0)
      outcome.stays = await this.#left(work, outcome);
    return { result: toJson(outcome), settle: (tx) => this.#reopen(tx, work, outcome, requestedBy) };
  }

  async #setCordon(
    action: 'cordon' | 'uncordon',
    nodeId: string,
    { requestedBy }: OperationContext,
  ): Promise<StepOutcome> {
    const node = await this.database.unrestricted.node.findUnique({ where: { id: nodeId } });
    if (!node) throw new DrvsError('NotFound', 'The node was removed meanwhile');
    if (action === 'cordon' && node.wantedState !== 'active')
      return { skipped: msg`${node.name} is already cordoned` };
    if (action === 'uncordon' && node.wantedState !== 'drained')
      return { skipped: msg`${node.name} is not cordoned` };
    return {
      settle: async (tx) => {
        await { cordon, uncordon }[action](tx, nodeId, requestedBy);
      },
    };
  }

  async #switch(
    { action, node, nodeId }: Switch,
    { operationId, requestedBy, log }: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const all = { ...options, operationId, by: requestedBy, log };
    if (action === 'power-on') {
      await this.power.switchOn(nodeId, { ...all, reopens: true });
      return {};
    }
    const names = await this.#drvmsOn(nodeId);
    if (names.length > 0) {
      return {
        skipped: msg`${node} is not empty: ${names.join(', ')} ${names.length === 1 ? 'is' : 'are'} there`,
      };
    }
    await this.power.switchOff(nodeId, { ...all, reopens: true });
    return {};
  }

  /** Its agent's credential ends with it. */
  async #remove(nodeId: string, { requestedBy }: OperationContext): Promise<StepOutcome> {
    const node = await this.database.unrestricted.node.findUnique({ where: { id: nodeId } });
    if (!node) return { skipped: 'the node is removed already' };
    const names = await this.#drvmsOn(nodeId);
    if (names.length > 0) {
      throw new DrvsError('StateConflict', msg`${node.name} still holds slices of ${names.join(', ')}`, {
        hint: msg`See what keeps them there: drvs plan drain ${node.name}`,
        details: { drvms: names },
      });
    }
    return {
      settle: async (tx) => {
        await forgetDepartures(tx, nodeId);
        await nodeRepository.remove(tx, nodeId);
        await recordEvent(tx, {
          kind: 'node.removed',
          nodeId,
          node: node.name,
          text: `${requestedBy} removed the node ${node.name} after it was drained`,
          data: { by: requestedBy },
        });
      },
    };
  }

  async #move(
    move: Move,
    { operationId, log }: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const drvm = await this.database.unrestricted.drvm.findUnique({
      where: { id: move.drvmId },
      include: {
        slices: { include: { node: { select: { name: true, wantedState: true } } } },
      },
    });
    if (!drvm) return { skipped: msg`${move.drvm} was deleted meanwhile` };
    if (drvm.state === 'stopped') return { skipped: msg`${drvm.name} was stopped meanwhile` };
    const target = drvm.slices.find(({ node }) => node.name === move.to)?.node;
    if (!target) return { skipped: msg`${drvm.name} is no longer on ${move.to}` };
    if (target.wantedState !== 'active') return { skipped: msg`${move.to} was cordoned meanwhile` };
    const outcome = await this.mover.moveIfNeeded(drvm.id, move, { ...options, operationId, log });
    // The container reports the move itself.
    return 'skipped' in outcome ? outcome : { output: { ...outcome, drvm: drvm.name, drvmId: drvm.id } };
  }

  /** Of the slices that a drain leaves on the node, the primaries move off, and so do the tasks that no step has dealt with. */
  async #moveRestOff(
    nodeId: string,
    { work, rejected }: PlanWork,
    { operationId, log }: OperationContext,
    options: NodeJobOptions,
  ): Promise<void> {
    const slices = await this.database.unrestricted.slice.findMany({
      where: { nodeId },
      select: { drvmId: true, parking: true, drvm: { select: { name: true } } },
    });
    const own = { ...options, operationId, withinMs: options.withinMs / 2 };
    const logFailure = (what: Localizable) => (error: unknown) => {
      options.signal.throwIfAborted();
      log(msg`${what}: ${messageOf(error)}`);
    };
    const moves = slices.map(async ({ drvmId, parking, drvm: { name } }) => {
      await this.tasks
        .movePrimaryOff(drvmId, nodeId, own)
        .catch(logFailure(msg`the primary of ${name} stays`));
      const hasStep = work.some((step) => ('from' in step || 'parking' in step) && step.drvmId === drvmId);
      const isBusy = rejected.some(({ what, rule }) => rule === 'busy' && what.split('@', 1)[0] === name);
      if (hasStep || isBusy || parking !== null) return;
      const count = await this.tasks
        .moveUnpinnedOff(drvmId, nodeId, cancellable(own, withGrace(options)))
        .catch(logFailure(msg`the tasks of ${name} stay`));
      if (count) log(msg`moved ${count} of the tasks of ${name} to its other slices`);
    });
    await Promise.all(moves);
  }

  async #conclude(context: OperationContext, options: NodeJobOptions): Promise<StepOutcome> {
    const { operationId, params, requestedBy } = context;
    const work = PlanWork.parse(params);
    if (work.kind === 'drain' && work.nodeId !== null)
      await this.#moveRestOff(work.nodeId, work, context, options);
    const rows = await this.#steps(operationId, work);
    const failed = rows.filter(({ state }) => state === 'failed');
    if (failed.length > 0) {
      const first = failed[0]!;
      throw new DrvsError(
        'MigrationFailed',
        msg`${failed.length} of ${work.work.length} steps could not be done; the first: ${reviveMessage(first.name, first.nameText)}: ${reviveMessage(first.error ?? '', first.errorText)}`,
        { hint: msg`See each with \`drvs op show ${operationId}\`; then plan again.` },
      );
    }
    const outcome = outcomeOf(work, rows);
    const stuck = outcome.stays.slice(work.rejected.length);
    if (work.kind !== 'drain' && stuck.length > 0) {
      throw new DrvsError(
        'MigrationFailed',
        joinMessages(
          stuck.map((stay) => msg`${stay.what}: ${reasonIn(stay)}`),
          '; ',
        ),
        {
          hint: msg`See each with \`drvs op show ${operationId}\`; then plan again.`,
        },
      );
    }
    if (work.kind === 'drain') {
      outcome.stays = await this.#left(work, outcome);
      if (outcome.stays.length > 0) {
        const summary = joinMessages(outcome.stays.map(nameStay), ', ');
        throw new DrvsError('NodeNotEmpty', msg`${work.node} is not empty: ${summary}`, {
          hint: msg`It stays cordoned. See what to change with \`drvs plan drain ${work.node}\`, or uncordon it with \`drvs node restore ${work.node}\`.`,
        });
      }
    }
    return {
      result: toJson(outcome),
      event: {
        kind: `plan.${work.kind}`,
        ...(work.nodeId === null ? {} : { nodeId: work.nodeId, node: work.node }),
        text: summaryOf(outcome),
        data: {
          moves: outcome.moved.length + outcome.slices.length + outcome.resized.length,
          notDone: outcome.notDone.length,
        },
      },
      settle: async (tx) => {
        await this.#reopen(tx, work, outcome, requestedBy);
        // What was busy may still come back, with the next restore. An automatic one only unparks.
        const isFinal = leftBusy(outcome).length === 0 && work.origin !== 'automatic';
        if (work.kind === 'restore' && work.nodeId !== null && isFinal)
          await forgetDepartures(tx, work.nodeId);
      },
    };
  }

  /** What is still on a drained node: with the plan's reason, or because it came, or was changed, meanwhile. */
  async #left({ node, nodeId }: PlanWork, { stays }: PlanOutcome): Promise<PlanOutcome['stays']> {
    if (nodeId === null) return [];
    const slices = await this.database.unrestricted.slice.findMany({
      where: { nodeId, parking: null },
      select: { drvm: { select: { name: true } } },
      orderBy: { drvm: { name: 'asc' } },
    });
    // Of many rejections by one rule, a plan names the first and counts the rest.
    const unnamed = stays.find(({ what }) => /^\d+ more$/.test(what)) ?? {
      reason: 'it was changed while the node was being drained; drain the node again',
      rule: 'busy',
      when: 'not-now' as const,
    };
    return slices.flatMap(({ drvm }) => {
      const what = `${drvm.name}@${node}`;
      const reasons = stays.filter((each) => each.what === what || each.what.startsWith(`${drvm.name}/`));
      return reasons.length > 0 ? reasons : { ...unnamed, what };
    });
  }

  /** Of the nodes that a consolidation closed, those that it did not switch off in the end. */
  async #reopen(
    tx: Transaction,
    { kind, work }: PlanWork,
    { nodes }: PlanOutcome,
    by: string,
  ): Promise<void> {
    if (kind !== 'consolidate') return;
    const off = new Set(nodes.filter(({ change }) => change === 'off').map(({ node }) => node));
    const closed = new Set(nodes.filter(({ change }) => change === 'closed').map(({ node }) => node));
    for (const step of work) {
      if (step.action !== 'cordon' || !closed.has(step.node) || off.has(step.node)) continue;
      // One that is on its way off goes there, though nobody waits for it any more: the step ran out of time.
      const power = await tx.nodePower.findUnique({
        where: { nodeId: step.nodeId },
        select: { state: true },
      });
      if (power?.state !== 'powering-off') await uncordon(tx, step.nodeId, by);
    }
  }

  #steps(operationId: string, { work }: PlanWork) {
    return this.database.unrestricted.operationStep.findMany({
      where: { operationId, position: { lt: work.length } },
      orderBy: { position: 'asc' },
    });
  }

  /** The names of the DRVMs that have a slice on a node. */
  async #drvmsOn(nodeId: string): Promise<string[]> {
    const where = { slices: { some: { nodeId } } };
    const drvms = await this.database.unrestricted.drvm.findMany({ where, select: { name: true } });
    return [...new Set(drvms.map(({ name }) => name))];
  }
}

/** The cancellation, so much later. */
function withGrace({ cancel }: NodeJobOptions): AbortSignal | undefined {
  if (!cancel) return undefined;
  const end = new AbortController();
  const later = (): void => void setTimeout(() => end.abort(cancel.reason), CANCEL_GRACE_MS).unref();
  cancel.addEventListener('abort', later, { once: true });
  return end.signal;
}
