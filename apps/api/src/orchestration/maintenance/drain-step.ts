import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, joinMessages, type Localizable, msg, type PlanOutcome } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import type { OperationContext, StepOutcome } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { DrainsService } from '../plans/drains.service.js';
import { nameStay, reasonIn } from '../plans/stay-texts.js';
import { DrainWaits } from './drain-waits.js';
import { HealthGate } from './health-gate.js';
import { type MaintenanceStep } from './maintenance-steps.js';
import { earlyMeasuresOf, type MaintainedNode, measuresOf, needsTimeLimit } from './maintenance-work.js';
import type { Turn } from './ready-order.js';
import {
  actorOf,
  BUSY_PAUSE_MS,
  type Child,
  causeOf,
  childOutput,
  notDone,
  outcomeIn,
  StepSupport,
  workOf,
} from './step-support.js';
import { UpgradeSteps } from './upgrade-steps.js';

const MAX_RECHECKS = 2;
/** Only a move shows whether some obstacles have gone, and it pauses the task. So the pause between two attempts doubles. */
const RETRY = { leastMs: 60_000, mostMs: 600_000 };
/** For requeued jobs and ended tasks to exit, after SIGTERM and then SIGKILL. */
const REQUEUE_MS = 90_000;
/** An upgrade goes on without a DRVM that stays busy: its container outlives the agent. */
const UPGRADE_DRAIN_ATTEMPTS = 12;
/** An upgrade waits this long for a node that is down when its turn comes. */
const UPGRADE_AWAY_MS = 300_000;

/** The step of a maintenance that empties one node, by as many drain plans as that takes. */
@Injectable()
export class DrainStep {
  constructor(
    private readonly drains: DrainsService,
    private readonly upgrades: UpgradeSteps,
    private readonly waits: DrainWaits,
    private readonly support: StepSupport,
    private readonly gate: HealthGate,
  ) {}

  /** @param turn is given up while the node waits. @throws the reason of its `stopped` */
  perform(
    node: MaintainedNode,
    step: MaintenanceStep,
    context: OperationContext,
    options: NodeJobOptions,
    turn?: Turn,
  ): Promise<StepOutcome> {
    return step.waitsMs
      ? this.#drainWithin(node, step, context, options, turn)
      : this.#drain(node, step, context, options);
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
    let id = await this.support.childOf(cause, context.operationId);
    if (upgrade && id === null && !(await this.upgrades.needsDrain(node.id, upgrade.version)))
      return { skipped: 'it has no container that a drain can replace' };
    for (let attempt = 1, rechecks = 0; ; attempt++, id = null) {
      if (upgrade && id === null)
        await this.support.untilUp(node, new Deadline(UPGRADE_AWAY_MS), options.signal);
      id ??= await this.support.begin(begin, deadline, context, options.signal);
      const child = await this.support.ended(id, options.signal);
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
        const blockers = await this.#blockersAfter(child, node, context);
        if (blockers?.length === 0 && ++rechecks <= MAX_RECHECKS) continue;
        const left = blockers?.length ? blockers : stays.map(nameStay);
        throw notEmpty(node, context, joinMessages(left, ', '), stays);
      }
      context.log(
        msg`${stays.map(({ what }) => what).join(', ')}: another change is in progress; retrying the drain`,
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
    const allowed = isAtLimit ? measuresOf(work) : earlyMeasuresOf(work);
    // Nobody waits for a node that cannot be emptied anyway. An upgrade gains from each DRVM that leaves.
    const measures =
      work.upgrade || (await this.waits.blockersOf(node, allowed))?.length === 0 ? allowed : {};
    const leavesGpus =
      work.drainWithinSeconds !== undefined || work.whenReady || allowed.saveJobs || allowed.suspend;
    return this.drains.drain(actorOf(context), node.id, false, cause, work.allowUnprotected, {
      ...measures,
      leavesGpus,
    });
  }

  /** After an attempt that saved and suspended nothing: what still stands in the way. A job that was just ending no longer does. */
  async #blockersAfter(
    attempt: Child,
    node: MaintainedNode,
    context: OperationContext,
  ): Promise<Localizable[] | null> {
    const hasTried = outcomeIn(attempt).parked?.some(
      ({ action }) => action === 'save' || action === 'suspend',
    );
    return hasTried ? null : this.waits.blockersOf(node, measuresOf(workOf(context)));
  }

  /** Moves what it can, and tries again as the rest becomes movable. An upgrade goes on at the limit, and all else fails. */
  async #drainWithin(
    node: MaintainedNode,
    { position, waitsMs = 0 }: MaintenanceStep,
    context: OperationContext,
    { signal }: NodeJobOptions,
    turn?: Turn,
  ): Promise<StepOutcome> {
    const { operationId, log } = context;
    const waiting = turn ? AbortSignal.any([signal, turn.stopped]) : signal;
    const cause = causeOf(context, position);
    const work = workOf(context);
    const { upgrade, atLimit } = work;
    const [measures, early] = [measuresOf(work), earlyMeasuresOf(work)];
    const limitMs = (await this.support.begunAt(operationId, position)) + waitsMs;
    let untilMs = limitMs;
    let isAtLimit = false;
    const begin = (): Promise<{ id: string }> => {
      isAtLimit = Date.now() >= limitMs;
      return this.#beginDrain(node, cause, context, isAtLimit);
    };
    let mayClear = needsTimeLimit(atLimit);
    let id = await this.support.childOf(cause, operationId);
    if (upgrade && id === null && !(await this.upgrades.needsDrain(node.id, upgrade.version)))
      return { skipped: 'it has no container that a drain can replace' };
    for (let logged = '', rechecks = 0, retryMs = RETRY.leastMs; ; id = null) {
      const deadline = new Deadline(Math.max(untilMs - Date.now(), UPGRADE_AWAY_MS));
      if (id === null) await this.support.untilUp(node, deadline, waiting);
      if (turn && id === null) await this.#takeTurn(node, turn, context, signal);
      const before = await this.waits.observe(node, early);
      const child = await this.support.ended(
        id ?? (await this.support.begin(begin, deadline, context, signal)),
        signal,
      );
      if (child.state === 'succeeded') {
        if (turn) await this.#takeTurn(node, turn, context, signal);
        return { output: childOutput(child) };
      }
      if (child.state !== 'failed' || child.result === null || (child.lostProcesses as unknown[]).length > 0)
        throw notDone(`${node.name} could not be drained`, child);
      await this.waits.requireCordoned(node);
      const { stays, notDone: failed } = outcomeIn(child);
      const summary = joinMessages([...stays.map(nameStay), ...failed.map(reasonIn)], ', ');
      if (Date.now() < untilMs) {
        if (String(summary) !== logged) log(msg`waits for ${summary}`);
        logged = String(summary);
        if (untilMs === limitMs) turn?.release();
        await this.waits.tellOwners(node, operationId, new Date(untilMs), work);
        // A slice that was busy, or a move that failed, shows in no check.
        const isTransient = failed.length > 0 || stays.some(({ rule }) => rule === 'busy');
        const retryAt = Math.min(untilMs, Date.now() + (isTransient ? RETRY.leastMs : retryMs));
        await this.waits.untilChanged(node, before, early, retryAt, waiting);
        retryMs = Math.min(RETRY.mostMs, 2 * retryMs);
        continue;
      }
      // The limit has passed during this attempt.
      if (!isAtLimit && (measures.saveJobs || measures.suspend)) continue;
      const blockers = await this.#blockersAfter(child, node, context);
      if (blockers?.length === 0 && ++rechecks <= MAX_RECHECKS) continue;
      const hasCleared = mayClear && (await this.#clear(node, context, new Date(limitMs), waiting));
      mayClear = false;
      if (hasCleared) untilMs = Date.now() + REQUEUE_MS;
      else if (upgrade) return { output: childOutput(child) };
      else throw notEmpty(node, context, joinMessages(blockers ?? [], ', ') || summary, stays);
    }
  }

  async #takeTurn(
    node: MaintainedNode,
    turn: Turn,
    context: OperationContext,
    signal: AbortSignal,
  ): Promise<void> {
    const hasWaited = !turn.isHeld;
    await turn.take(signal);
    if (hasWaited) await this.waits.requireCordoned(node);
    turn.stopFor(await this.gate.findRelapse(context));
  }

  /** Requeues or ends what is left at the limit, but only if that empties the node. @returns whether it has */
  async #clear(
    node: MaintainedNode,
    context: OperationContext,
    limit: Date,
    signal: AbortSignal,
  ): Promise<boolean> {
    const work = workOf(context);
    const measures = measuresOf(work);
    let lines: Localizable[] = [];
    if (work.atLimit === 'end') {
      await this.waits.tellOwners(node, context.operationId, limit, work);
      const tasks = await this.waits.tasksToEnd(node, measures);
      signal.throwIfAborted();
      if (tasks) lines = await this.waits.end(node, tasks);
      else context.log(msg`no task is ended, since ${node.name} could not be emptied even then`);
    } else if (await this.waits.wouldRequeueHelp(node, measures)) {
      signal.throwIfAborted();
      lines = await this.waits.requeue(node);
    } else context.log(msg`no job is requeued, since ${node.name} could not be emptied even then`);
    for (const line of lines) context.log(line);
    return lines.length > 0;
  }
}

/** Nothing has gone wrong on the node: it only could not be emptied. */
export const isNotEmpty = (error: unknown): boolean => DrvsError.from(error).details?.stays !== undefined;

const notEmpty = (
  node: MaintainedNode,
  context: OperationContext,
  summary: Localizable,
  stays: PlanOutcome['stays'],
): DrvsError =>
  new DrvsError('StateConflict', msg`${node.name} is not empty: ${summary}`, {
    hint: msg`See why: drvs plan drain ${node.name}. After fixing that: drvs op retry ${context.operationId}. To uncordon it: drvs node restore ${node.name}`,
    details: { stays },
  });

const hasOnlyLeftSlices = ({ error, lostProcesses }: Child): boolean =>
  (error as { code?: string } | null)?.code === 'NodeNotEmpty' && (lostProcesses as unknown[]).length === 0;
