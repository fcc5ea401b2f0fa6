import {
  messageOf,
  msg,
  type OperationKind,
  type ResizeChange,
  type ResourceAmounts,
  textsFields,
} from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import type { PlannedSlice } from '../../operations/operation-plan.js';
import type { OperationContext, StepExecutor, StepOutcome } from '../../operations/step-executor.js';
import { transferTimeMs, vacateTimeMs } from '../../operations/transfer-time.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { sumAmounts, toAmounts } from '../../platform/resources/amounts.js';
import { RoomClaims } from '../drain/room-claims.js';
import { changesOf } from '../model/resize-changes.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { ContainerWork, type SliceChangeOptions } from '../slice-changes/container-work.js';
import { SliceChanges } from '../slice-changes/slice-changes.js';
import { takeIndex, writeTerms } from '../slice-changes/slice-terms.js';
import { findSpecifiedDrvm, guaranteedOf, specifiedDrvm } from '../specs/container-spec.js';
import { GROW_TIMEOUT_MS, growGuestDisks, growGuests } from './guest-resize.js';
import { PrimaryLife, primaryLossSince } from './primary-loss.js';
import { DEADLINE_MS, type ResizeStep, resizeSteps } from './resize-steps.js';

/** Time for giving one change back. */
const UNDO_MS = 120_000;
const BETWEEN_STEPS_MS = 5_000;

/** Carries out the steps of `drvm.resize` and `drvm.reconfigure`: a change each, and one that makes them final. */
@Injectable()
export class ResizeExecutor implements StepExecutor<ResizeStep> {
  readonly kinds = ['drvm.resize', 'drvm.reconfigure'] as const;
  readonly #logger = new Logger('Operations');

  constructor(
    private readonly database: Database,
    private readonly slices: SliceChanges,
    private readonly claims: RoomClaims,
    private readonly work: ContainerWork,
    private readonly links: AgentLinks,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(_kind: OperationKind, _slices: readonly PlannedSlice[], params: unknown): ResizeStep[] {
    return resizeSteps(changesOf(params));
  }

  deadlineMs({ action, change }: ResizeStep): number {
    if (change === undefined) return DEADLINE_MS[action] + 2 * GROW_TIMEOUT_MS;
    const memoryMiB = change.kind === 'remove' ? change.before.held.memoryMiB : 0;
    const beforeGiB = change.kind === 'add' ? 0 : change.before.held.diskGiB;
    const afterGiB = change.kind === 'resize' ? change.after.held.diskGiB : 0;
    return DEADLINE_MS[action] + transferTimeMs(memoryMiB * 2 ** 20) + vacateTimeMs(beforeGiB - afterGiB);
  }

  async perform(
    { change }: ResizeStep,
    context: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    if (change === undefined) return this.#settle(context, options.signal);
    const { drvmId, operationId, log } = context;
    const changes = changesOf(context.params);
    const claim = {
      key: operationId,
      closed: changes.filter(takesRoomAway).map(({ node }) => node),
      arrivals: changes.flatMap(({ kind, node }) => (kind === 'remove' ? { from: node } : [])),
    };
    const apply = (): Promise<StepOutcome> => this.#apply(drvmId, change, { ...options, operationId, log });
    return this.claims.during(drvmId, claim, apply, BETWEEN_STEPS_MS);
  }

  async #apply(drvmId: string, change: ResizeChange, own: SliceChangeOptions): Promise<StepOutcome> {
    const { nodeId } = change;
    switch (change.kind) {
      case 'add': {
        const { guaranteed, ceiling } = change.after;
        await this.slices.add({ drvmId, nodeId, guaranteed, ceiling }, own);
        return {};
      }
      case 'resize': {
        const { guaranteed, ceiling } = change.after;
        const { before } = change;
        await this.slices.resize({ drvmId, nodeId, guaranteed, ceiling, before, keepsLedger: true }, own);
        return {};
      }
      case 'remove':
        return { output: { ...(await this.slices.remove({ drvmId, nodeId, keepsLedger: true }, own)) } };
    }
  }

  /** What was shrunk, and what has gone, becomes free: only now, so that until here everything can be rolled back. */
  async #settle({ drvmId, params }: OperationContext, signal: AbortSignal): Promise<StepOutcome> {
    const { database, links } = this;
    const before = PrimaryLife.safeParse(params.primary).data;
    const loss = before && (await primaryLossSince(before, { database, links }, drvmId, signal));
    const changes = changesOf(params);
    const drvm = await specifiedDrvm(this.database.unrestricted, drvmId);
    const gone = new Set(changes.flatMap((change) => (change.kind === 'remove' ? [change.sliceId] : [])));
    const after = changes.flatMap((change) => (change.kind === 'remove' ? [] : [change.after.guaranteed]));
    const untouched = drvm.slices.filter(({ id }) => !changes.some((change) => change.sliceId === id));
    const total = toAmounts(sumAmounts([...after, ...untouched.map(guaranteedOf)]));
    const nodes = drvm.slices.filter(({ id }) => !gone.has(id)).map(({ node }) => node.name);
    const former = changes.flatMap((change) => (change.kind === 'add' ? [] : [change.before.guaranteed]));
    const hasMore = (name: keyof ResourceAmounts): boolean =>
      sumAmounts(after)[name] > sumAmounts(former)[name];
    const warnings = hasMore('diskGiB') ? await growGuestDisks(links, drvm, total.diskGiB) : [];
    if (hasMore('cpuMilli') || hasMore('memoryMiB')) {
      const sizeOf = (node: string, { cpuMilli, memoryMiB }: ResourceAmounts) => ({
        node,
        ...(hasMore('cpuMilli') && { cpuMilli }),
        ...(hasMore('memoryMiB') && { memoryMiB }),
      });
      const sizes = changes.flatMap((change) =>
        change.kind === 'remove' ? [] : sizeOf(change.node, change.after.guaranteed),
      );
      warnings.push(...(await growGuests(links, drvm, sizes)));
    }
    return {
      settle: async (tx) => {
        for (const change of changes) {
          if (change.kind === 'resize') await writeTerms(tx, change.sliceId, change.after);
          if (change.kind === 'remove') await sliceRepository.remove(tx, { id: change.sliceId });
        }
        await drvmRepository.revise(tx, drvmId);
        await sliceRepository.renewSpecsOfDrvm(tx, drvmId);
      },
      loss,
      result: {
        drvm: drvm.name,
        drvmId,
        ...total,
        nodes,
        ...(warnings.length > 0 && textsFields('warning', warnings)),
      },
      event: {
        kind: 'drvm.resized',
        text: `${drvm.name} has ${total.cpu} vCPU, ${total.memoryMiB} MiB, ${total.diskGiB} GiB of disk and ${total.networkMbps} Mbit/s on ${nodes.join(', ')}`,
        data: {
          cpu: total.cpu,
          memoryMiB: total.memoryMiB,
          diskGiB: total.diskGiB,
          nodes: nodes.join(', '),
        },
      },
    };
  }

  /** The opposite of each change that was done, the last first; the ledger is as it was before the request. */
  async undo(
    { drvmId, operationId, params, log }: OperationContext,
    signal: AbortSignal,
  ): Promise<(tx: Transaction) => Promise<void>> {
    const changes = changesOf(params);
    const own = (name: string): SliceChangeOptions => ({
      key: `${operationId}.undo.${name}`,
      withinMs: UNDO_MS,
      signal,
      operationId,
    });
    await this.slices.rollBackOpen(own('open')).catch((error: unknown) => {
      signal.throwIfAborted();
      // It stays open, and is rolled back once this operation has ended.
      this.#logger.warn(`rolling back: ${(error as Error).message}`);
    });
    const done = await this.#done(operationId);
    for (const change of [...changes].reverse()) {
      if (!done.has(`${change.kind} ${change.nodeId}`)) continue;
      try {
        await this.#reverse(change, drvmId, own(change.nodeId));
      } catch (error) {
        if (signal.aborted) throw error;
        // The ledger is right all the same; the container is updated at the node's next report.
        log(msg`the change on ${change.node} was not rolled back: ${messageOf(error)}`);
      }
    }
    return async (tx) => {
      for (const change of changes) {
        if (change.kind === 'resize') await writeTerms(tx, change.sliceId, change.before);
        if (change.kind === 'add')
          await sliceRepository.remove(tx, { id: change.sliceId, certificate: null });
      }
      await sliceRepository.renewSpecsOfDrvm(tx, drvmId);
    };
  }

  async #reverse(change: ResizeChange, drvmId: string, options: SliceChangeOptions): Promise<void> {
    const { nodeId, sliceId } = change;
    switch (change.kind) {
      case 'resize':
        await this.work.unlessDown(nodeId, options, (own) =>
          this.slices.resize({ drvmId, nodeId, ...change.before, keepsLedger: true }, own),
        );
        return;
      case 'add':
        await this.slices.remove({ drvmId, nodeId }, options);
        return;
      case 'remove':
        await this.#readmit(drvmId, sliceId);
        await this.work.unlessDown(nodeId, options, (own) =>
          this.slices.add({ drvmId, nodeId, ...change.before }, own),
        );
    }
  }

  /** The slice that has gone is still in the ledger; it comes back under a new index. */
  async #readmit(drvmId: string, sliceId: string): Promise<void> {
    await this.database.system(async (tx) => {
      const drvm = await findSpecifiedDrvm(tx, drvmId);
      const slice = drvm?.slices.find(({ id }) => id === sliceId);
      if (!drvm || !slice?.leaving) return;
      const index = await takeIndex(tx, drvm);
      await sliceRepository.readmit(tx, sliceId, index);
    });
  }

  async #done(operationId: string): Promise<ReadonlySet<string>> {
    const rows = await this.database.unrestricted.sliceChange.findMany({
      where: { operationId, outcome: 'done' },
      select: { fingerprint: true },
    });
    return new Set(rows.map(({ fingerprint }) => fingerprint.split(' ').slice(0, 2).join(' ')));
  }
}

function takesRoomAway(change: ResizeChange): boolean {
  if (change.kind !== 'resize') return change.kind === 'remove';
  const [before, after] = [change.before.held, change.after.held];
  return after.memoryMiB < before.memoryMiB || after.cpuMilli < before.cpuMilli;
}
