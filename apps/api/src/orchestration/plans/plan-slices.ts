import {
  type ClusterPlanStep,
  DrvsError,
  hasNativeTasks,
  type IncomingMove,
  type Localizable,
  msg,
  RESOURCE_CLASSES,
  type ResourceAmounts,
  reviveMessage,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { between, Mover } from '../../drvms/drain/mover.js';
import { RoomClaims } from '../../drvms/drain/room-claims.js';
import { addMoves, type SliceMove as Moved, NOTHING_MOVED } from '../../drvms/drain/slice-move.js';
import { ChangeRecords } from '../../drvms/slice-changes/change-records.js';
import type { SliceChangeOptions } from '../../drvms/slice-changes/container-work.js';
import { SliceChanges } from '../../drvms/slice-changes/slice-changes.js';
import { addSizes, type SliceSize, sizeFrom } from '../../drvms/slice-changes/slice-terms.js';
import { guaranteedOf, heldOf, termsOf } from '../../drvms/specs/container-spec.js';
import { Prisma } from '../../gen/client.js';
import { operationRepository } from '../../operations/operation.repository.js';
import { cancellable, compensating, type RetryPolicy, retry } from '../../operations/retry.js';
import type { OperationContext, StepOutcome } from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { TRANSIENT_ERRORS } from '../../platform/background-jobs/transient-errors.js';
import { Database, toJson } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { eachClass, fromAmounts, toAmounts } from '../../platform/resources/amounts.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { noteMove } from './departures.js';
import { PlanWork } from './plan-work.js';
import { TaskMoves, tasksStay } from './task-moves.js';

type SliceMove = Extract<ClusterPlanStep, { action: 'move-slice' | 'rebuild-slice' }>;
type SliceResize = Extract<ClusterPlanStep, { action: 'resize-slice' }>;

const BUSY_RETRY: RetryPolicy = { pauseMs: 1_000, isRetryable: ({ code }) => code === 'OperationUnderWay' };
/** For shrinking the target again. */
const ROLLBACK_MS = 60_000;
/** What a step needs when it is taken up again after a crash: the sizes that it set out to reach. */
const Aims = z.object({
  target: z.custom<SliceSize>().nullable(),
  source: z.custom<SliceSize>().nullable(),
});
type Aims = z.infer<typeof Aims>;

/** What a move leaves behind. With `drvmId`, `toId` and `pids` the next plan knows what has moved lately. */
export const MovedSlice = z.object({
  drvm: z.string(),
  drvmId: z.string(),
  from: z.string(),
  to: z.string(),
  toId: z.string(),
  pids: z.array(z.int()),
  processes: z.int(),
  bytes: z.number(),
  pauseMs: z.number(),
  home: z.boolean(),
  stayed: z.string().optional(),
  stayedText: z.custom<Localizable>().optional(),
});
type MovedSlice = z.infer<typeof MovedSlice>;

/**
 * Carries out the steps of plans that change slices. A whole slice goes by SliceChanges alone. One that comes to where
 * its DRVM is already, or that goes in part, is made of such changes: first the target grows, then the processes go,
 * then the source shrinks or goes; so at no moment has the DRVM less than it is guaranteed, and what fails in between is
 * rolled back. Where a native task turns out to be unmovable, the others keep their new node and a part of the slice.
 */
@Injectable()
export class PlanSlices {
  constructor(
    private readonly database: Database,
    private readonly mover: Mover,
    private readonly changes: SliceChanges,
    private readonly settings: SettingsService,
    private readonly tasks: TaskMoves,
    private readonly claims: RoomClaims,
    private readonly records: ChangeRecords,
  ) {}

  /** What is held of CPU is not a plan's to change while lending is on, which gives it again after the change. */
  async resize(step: SliceResize, context: OperationContext, options: NodeJobOptions): Promise<StepOutcome> {
    const { drvmId, nodeId, drvm, node } = step;
    const slice = await this.database.unrestricted.slice.findFirst({ where: { drvmId, nodeId } });
    if (!slice) return { skipped: msg`${drvm} is no longer on ${node}` };
    const guaranteed = guaranteedOf(slice);
    const isLending = await this.settings.get('lending.enabled');
    const ours = (amounts: ResourceAmounts): ResourceAmounts => ({
      ...amounts,
      ...(isLending && { cpuMilli: guaranteed.cpuMilli }),
      // A plan counts no disk that is in a pool.
      ...(slice.pool !== null && { diskGiB: slice.heldDiskGiB }),
    });
    const now = ours(eachClass((name) => Math.max(guaranteed[name], heldOf(slice)[name])));
    const [before, after] = [ours(fromAmounts(step.before)), ours(fromAmounts(step.after))];
    if (same(before, after)) return { skipped: msg`lending controls the CPU limit of ${drvm} on ${node}` };
    if (same(now, after)) return { skipped: msg`${drvm} already has these limits on ${node}` };
    if (!same(now, before)) return { skipped: msg`the limits of ${drvm} on ${node} have changed meanwhile` };
    await this.claims.during(drvmId, { key: options.key, closed: [node], arrivals: [] }, () =>
      whenFree({ ...options, operationId: context.operationId }, (own) =>
        this.changes.resize({ drvmId, nodeId, held: after }, own),
      ),
    );
    return { output: { resized: { drvm, node, before: { ...step.before }, after: { ...step.after } } } };
  }

  async move(
    step: SliceMove,
    position: number,
    context: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const { drvmId, drvm, from, fromId, to, toId } = step;
    const { kind, nodeId } = PlanWork.parse(context.params);
    const row = await this.#drvm(drvmId);
    if (!row) return { skipped: msg`${drvm} was deleted meanwhile` };
    const source = row.slices.find((slice) => slice.nodeId === fromId);
    const target = row.slices.find((slice) => slice.nodeId === toId);
    const aims = await this.#aims(context.operationId, position);
    const isBegun = aims !== null || (await this.#hasBegun(context.operationId, step));
    if (!source && !isBegun) return { skipped: msg`${drvm} is no longer on ${from}` };
    const node = await this.database.unrestricted.node.findUnique({ where: { id: toId } });
    if (!isBegun && node?.wantedState !== 'active') return { skipped: msg`${to} was cordoned meanwhile` };
    if (!isBegun && (target !== undefined) !== step.merges)
      return { skipped: msg`${drvm} has gained or lost a slice on ${to} meanwhile` };
    if (!isBegun && step.isPart && source?.isReleased)
      return { skipped: msg`${drvm} has released its resources, and moves only as a whole` };
    const { operationId, log } = context;
    const hasTasks = step.action === 'move-slice' && hasNativeTasks(row) && row.wantedState === 'running';
    const moveTasks =
      source && hasTasks
        ? (own: SliceChangeOptions) => this.#moveTasks(step, sizeOf(source), own)
        : undefined;
    const arrivals = [{ from, to, pids: step.isPart ? step.pids : undefined }];
    const claim = { key: options.key, closed: [from], arrivals };
    const { part, ...moved } = await this.claims.during(drvmId, claim, () =>
      step.merges || step.isPart
        ? this.#exchange(step, position, { ...options, operationId, log }, aims, moveTasks)
        : whenFree({ ...options, operationId, log }, async (own) => {
            const { borrowedMiB } = plannedSize(step);
            const change = { drvmId, from: fromId, to: toId, borrowedMiB, moveTasks };
            if (step.action === 'move-slice') return this.changes.move(change, own);
            await this.changes.rebuild(change, own);
            return NOTHING_MOVED;
          }),
    );
    const output: MovedSlice = { drvm, drvmId, from, to, toId, pids: step.pids, ...moved };
    // It may run again by the time that it is brought back.
    const actual = part ?? (source?.isReleased ? sizeOf(source) : undefined);
    const size = actual && { guaranteed: toAmounts(actual.guaranteed), ceiling: toAmounts(actual.ceiling) };
    const isPart = step.isPart || part !== undefined;
    const drained = kind === 'drain' ? nodeId : null;
    return {
      output,
      settle: async (tx) => {
        await noteMove(tx, { ...step, ...size, isPart }, { drained, operationId, position });
        const text = `${isPart ? 'a part of ' : ''}the slice of ${drvm} moved from ${from} to ${to}: ${step.reason}`;
        await recordEvent(tx, {
          kind: step.action === 'move-slice' ? 'slice.moved' : 'slice.rebuilt',
          ...aboutDrvm(row),
          nodeId: toId,
          node: to,
          text,
          data: { from, why: step.why?.code ?? '' },
        });
      },
    };
  }

  /** @throws DrvsError MigrationFailed if a task stays and the slice cannot be divided */
  async #moveTasks(step: SliceMove, whole: SliceSize, options: SliceChangeOptions): Promise<Moved> {
    const moved = await this.tasks.move(step, options);
    if (moved.stayed === undefined) return moved;
    const part = await this.tasks.partFor(step, whole, options);
    if (part === null) throw tasksStay(step.from, reviveMessage(moved.stayed, moved.stayedText));
    // The target has room for what was planned, and no more.
    const least = (term: 'guaranteed' | 'ceiling') =>
      eachClass((name) => Math.min(part[term][name], fromAmounts(step[term])[name]));
    const borrowedMiB = Math.min(part.borrowedMiB ?? 0, plannedSize(step).borrowedMiB);
    return { ...moved, part: { guaranteed: least('guaranteed'), ceiling: least('ceiling'), borrowedMiB } };
  }

  /** Gives room at the target, brings the processes, and takes the room at the source back. */
  async #exchange(
    step: SliceMove,
    position: number,
    options: SliceChangeOptions,
    known: Aims | null,
    moveTasks?: (options: SliceChangeOptions) => Promise<Moved>,
  ): Promise<Moved> {
    const { drvmId, fromId, toId } = step;
    if (known === null)
      await whenFree(options, () => this.records.reserveForExchange(drvmId, options.operationId, position));
    const row = await this.#drvm(drvmId);
    if (!row) throw new DrvsError('NotFound', msg`${step.drvm} was deleted meanwhile`);
    const target = row.slices.find((slice) => slice.nodeId === toId);
    const source = row.slices.find((slice) => slice.nodeId === fromId);
    const planned = plannedSize(step);
    // A plan counts no CPU or memory for a released slice, but the DRVM keeps its size.
    const part = source && !step.isPart ? { ...sizeOf(source), borrowedMiB: planned.borrowedMiB } : planned;
    const aims = known ?? {
      target: target ? addSizes(sizeOf(target), part, 1) : null,
      source: step.isPart && source ? addSizes(sizeOf(source), part, -1) : null,
    };
    if (known === null) await this.#remember(drvmId, options.operationId, position, aims);
    const before = aims.target && addSizes(aims.target, part, -1);
    const incoming = source && {
      sourceIndex: source.index,
      sourceGuaranteed: guaranteedOf(source),
      ...(before && { merge: { guaranteed: before.guaranteed, ceiling: before.ceiling, pids: step.pids } }),
    };
    await whenFree(options, (own) =>
      aims.target === null
        ? this.changes.add({ drvmId, nodeId: toId, ...part, incoming }, own)
        : this.#grow(step, { ...aims.target, incoming }, own),
    );
    const transfer = async (own: SliceChangeOptions): Promise<Moved> => {
      const tasks = await moveTasks?.(cancellable(own));
      if (tasks?.part) {
        const back = addSizes(part, tasks.part, -1);
        const [gives, keeps] = [
          addSizes(aims.target ?? part, back, -1),
          aims.source ? addSizes(aims.source, back, 1) : back,
        ];
        await this.changes.resize({ drvmId, nodeId: toId, ...gives }, own);
        await this.changes.resize({ drvmId, nodeId: fromId, ...keeps }, own);
        return tasks;
      }
      if (!step.isPart) {
        const removal = { drvmId, nodeId: fromId, successorNodeId: toId };
        return addMoves(tasks ?? NOTHING_MOVED, await this.changes.remove(removal, own));
      }
      const moved = tasks ?? (await this.#processes(step, own));
      if (aims.source) await this.changes.resize({ drvmId, nodeId: fromId, ...aims.source }, own);
      return moved;
    };
    return compensating(
      options,
      ROLLBACK_MS,
      () => whenFree(options, transfer).catch(throwAsFinal),
      (own) => this.#shrinkBack(step, position, aims, part, { ...own, withinMs: ROLLBACK_MS }),
    );
  }

  async #grow(
    { drvmId, toId, to, drvm }: SliceMove,
    aim: SliceSize & { incoming?: IncomingMove },
    options: SliceChangeOptions,
  ): Promise<void> {
    await this.changes.resize({ drvmId, nodeId: toId, ...aim }, options);
    const slice = await this.database.unrestricted.slice.findFirst({ where: { drvmId, nodeId: toId } });
    if (slice && same(guaranteedOf(slice), aim.guaranteed)) return;
    throw new DrvsError('StateConflict', msg`the slice of ${drvm} on ${to} was changed meanwhile`, {
      hint: 'Plan again.',
    });
  }

  /** The source keeps what it has, so the target has no right to it. */
  async #shrinkBack(
    { action, drvmId, fromId, toId }: SliceMove,
    position: number,
    aims: Aims,
    part: SliceSize,
    options: SliceChangeOptions,
  ): Promise<void> {
    const { operationId } = options;
    // The tasks return to the source, unless its node is lost.
    const successorNodeId = action === 'move-slice' ? fromId : undefined;
    await whenFree(options, async (own) => {
      if (aims.target === null) await this.changes.remove({ drvmId, nodeId: toId, successorNodeId }, own);
      else await this.changes.resize({ drvmId, nodeId: toId, ...addSizes(aims.target, part, -1) }, own);
    });
    const output = Prisma.DbNull;
    await operationRepository.updateStep(this.database.unrestricted, operationId, position, { output });
  }

  async #processes({ drvmId, from, to, pids }: SliceMove, options: SliceChangeOptions): Promise<Moved> {
    // A stopped DRVM has no primary to ask.
    if (pids.length === 0) return NOTHING_MOVED;
    const { moved, stuck } = await this.mover.moveAll(drvmId, between(from, to, pids), options);
    if (stuck[0]) throw stuck[0].error;
    return moved;
  }

  async #aims(operationId: string, position: number): Promise<Aims | null> {
    const step = await this.database.unrestricted.operationStep.findUnique({
      where: { operationId_position: { operationId, position } },
      select: { output: true },
    });
    const kept = z.object({ aims: Aims }).safeParse(step?.output);
    if (!kept.success) return null;
    const { target, source } = kept.data.aims;
    return { target: target && ordered(target), source: source && ordered(source) };
  }

  async #remember(drvmId: string, operationId: string, position: number, aims: Aims): Promise<void> {
    const output = toJson({ aims, exchangedDrvmId: drvmId });
    await operationRepository.updateStep(this.database.unrestricted, operationId, position, { output });
  }

  /** A crash after the change and before the step was written down: the change itself remembers. */
  async #hasBegun(operationId: string, { drvmId, action, fromId, toId }: SliceMove): Promise<boolean> {
    const kind = action === 'move-slice' ? 'move' : 'rebuild';
    const change = await this.database.unrestricted.sliceChange.findFirst({
      where: { operationId, drvmId, fingerprint: `${kind} ${fromId} ${toId}` },
      select: { id: true },
    });
    return change !== null;
  }

  #drvm(id: string) {
    return this.database.unrestricted.drvm.findUnique({
      where: { id },
      include: {
        tenant: { select: { name: true } },
        slices: { include: { node: { select: { name: true } } }, orderBy: { index: 'asc' } },
      },
    });
  }
}

/** Waits while another operation has the DRVM. */
export const whenFree = <T>(
  options: SliceChangeOptions,
  work: (options: SliceChangeOptions) => Promise<T>,
): Promise<T> => retry(BUSY_RETRY, cancellable(options), (withinMs) => work({ ...options, withinMs }));

/** The changes were retried for as long as there was time, so the step is not retried. */
function throwAsFinal(cause: unknown): never {
  const { code, details, texts } = DrvsError.from(cause);
  const finalCode = TRANSIENT_ERRORS.has(code) ? 'MigrationFailed' : code;
  throw new DrvsError(finalCode, texts.message, { hint: texts.hint, details, cause });
}

const sizeOf = (slice: Parameters<typeof termsOf>[0]): Required<SliceSize> => sizeFrom(termsOf(slice));

const plannedSize = ({ guaranteed, ceiling, held }: SliceMove): Required<SliceSize> =>
  sizeFrom({ guaranteed: fromAmounts(guaranteed), ceiling: fromAmounts(ceiling), held: fromAmounts(held) });

/** As it was before the database put its names into another order: a change is known again by how it is written. */
const ordered = ({ guaranteed, ceiling, borrowedMiB }: SliceSize): SliceSize => ({
  borrowedMiB,
  guaranteed: eachClass((name) => guaranteed[name]),
  ceiling: eachClass((name) => ceiling[name]),
});

const same = (a: ResourceAmounts, b: ResourceAmounts): boolean =>
  RESOURCE_CLASSES.every((name) => a[name] === b[name]);
