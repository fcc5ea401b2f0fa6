import { setTimeout as delay } from 'node:timers/promises';
import {
  capabilitiesOf,
  DrvsError,
  MigrationResult,
  type ProcessRow,
  RESOURCE_CLASSES,
  type ResourceAmounts,
} from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { z } from 'zod';
import { isFenced } from '../../cluster/nodes/fenced.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { SliceChange } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { CAPACITY_EXCEEDED, EXCLUSIVITY_VIOLATED, sqlState } from '../../platform/database/sql-state.js';
import { eachAtMost } from '../../platform/jobs/each-at-most.js';
import { TRANSIENT_ERRORS } from '../../platform/jobs/transient-errors.js';
import { eachClass } from '../../platform/resources/amounts.js';
import {
  isEvicted,
  type SliceTerms,
  type SpecifiedDrvm,
  specifiedDrvm,
  termColumns,
  termsOf,
} from '../state/container-spec.js';
import { drvmRepository } from '../state/drvm.repository.js';
import { requireImageNode } from '../state/image-node.js';
import { isHeard, notFenced, replaceFencedPrimary, successorOf } from '../state/pool-failover.js';
import { primarySliceOf } from '../state/primary-slice.js';
import { isReplicated } from '../state/protection.js';
import { ChangeRecords, type SliceChangeKind } from './change-records.js';
import { ContainerWork, type SliceChangeOptions } from './container-work.js';
import { ExtentHandover } from './extent-handover.js';
import { roomsOf, spreadProcesses } from './process-moves.js';
import { ReplicaHandover } from './replica-handover.js';
import { StoppedContainers } from './stopped-containers.js';

export interface SliceResize {
  drvmId: string;
  nodeId: string;
  guaranteed?: ResourceAmounts;
  ceiling?: ResourceAmounts;
  /** Without it: what is guaranteed; what was borrowed or lent ends. */
  held?: ResourceAmounts;
  /** What the slice had before its growth was taken in the ledger, when somebody has taken it already. */
  before?: SliceTerms;
  /** What shrinks stays in the ledger, for whoever asked for the change to give it back or to release it. */
  keepsLedger?: boolean;
}

export interface SliceAddition {
  drvmId: string;
  nodeId: string;
  guaranteed: ResourceAmounts;
  ceiling: ResourceAmounts;
}

export interface SliceExchange {
  drvmId: string;
  from: string;
  to: string;
  /** Of a released DRVM: the new slice is charged at once, so that nobody takes its room during the move. */
  claims?: boolean;
  /** Called once the new slice runs. If it returns a `part`, the move ends there, and the slice is divided. */
  moveTasks?: (options: SliceChangeOptions) => Promise<SliceMove>;
}

export interface SliceRemoval {
  drvmId: string;
  nodeId: string;
  /** Where everything goes; by default to all nodes that it stays on. */
  heirNodeId?: string;
  /** The ledger keeps the slice, for whoever asked for the change to give it back or to release it. */
  keepsLedger?: boolean;
}

/** Migrations of one slice's processes at once. */
export const MIGRATIONS_AT_ONCE = 4;
/** Rounds in which the processes of a slice are moved away: those that were born meanwhile go in the next. */
const DRAIN_ROUNDS = 20;
const DRAIN_PAUSE_MS = 200;
/** A migration is also rolled back when a slow node runs out of time, or its target restarts. */
export const MIGRATION_ATTEMPTS = 3;
/** Of the time for a change, this is kept for giving it back. */
const GIVE_BACK_MS = 30_000;
const RETRY_FIRST_MS = 300;
const RETRY_LONGEST_MS = 4_000;
/** Indexes of slices; see ContainerPeer. */
const MAX_INDEX = 1_023;

const Terms: z.ZodType<SliceTerms> = z.object({
  guaranteed: z.custom<ResourceAmounts>(),
  ceiling: z.custom<ResourceAmounts>(),
  held: z.custom<ResourceAmounts>(),
});
const SliceMove = z.object({
  processes: z.int(),
  bytes: z.number(),
  /** The longest that a process stood still. */
  pauseMs: z.number(),
  /** The DRVM's servers and files moved too. */
  home: z.boolean(),
  /** Names the tasks that could not leave. Their slice stays, less the part that went with the others. */
  stayed: z.string().optional(),
  part: z
    .object({ guaranteed: z.custom<ResourceAmounts>(), ceiling: z.custom<ResourceAmounts>() })
    .optional(),
});
export type SliceMove = z.infer<typeof SliceMove>;
/** What a change must know when it is taken up again. */
const Details = z.object({
  /** Of the slice that stays, comes, or goes. */
  sliceId: z.string(),
  nodeId: z.string(),
  /** Of a move: the slice that goes. */
  sourceId: z.string().optional(),
  sourceNodeId: z.string().optional(),
  /** Of a removal: the slice that everything goes to; by default to all that stay. */
  heirId: z.string().optional(),
  before: Terms.optional(),
  after: Terms.optional(),
  keepsLedger: z.boolean().optional(),
  moved: SliceMove.optional(),
  /** Of a stopped DRVM: the slices whose containers run for the length of the change. */
  starts: z.array(z.string()).optional(),
  /** Of a replicated DRVM: its in-sync replicas when the change began. */
  hadReplicas: z.int().optional(),
});
type Details = z.infer<typeof Details>;

/** The one slice that takes everything, if there is one. */
const heirOf = ({ sourceId, sliceId, heirId }: Details): string | undefined =>
  sourceId === undefined ? heirId : sliceId;

export const NOTHING_MOVED: SliceMove = { processes: 0, bytes: 0, pauseMs: 0, home: false };

/**
 * Changes single slices of a DRVM as it runs: their size, and on which nodes they are. Each change is whole or given
 * back. How far it has come is in the ledger (ChangeRecords): asked for again by the same operation it goes on where it
 * was, and a change that was done answers the same again.
 *
 * ```
 * resize   taken ─▶ applied                                             what grows is in the ledger before the
 *                                                                       container gets it, what shrinks after
 * add      taken ─▶ joining                                             prepared, signed, started, made known to all
 * move     taken ─▶ joining ─▶ draining ─▶ leaving ─▶ deleting          the new slice as add; then as remove
 * remove   taken ─▶ draining ─▶ leaving ─▶ deleting
 * rebuild  taken ─▶ joining ─▶ leaving ─▶ deleting                      nothing can be moved off a node that is lost
 * ```
 *
 * Up to `leaving` it can be given back; once its peers know that a slice leaves, it only goes on.
 *
 * A slice with a replica or with extents retires while it is `draining` (ReplicaHandover, ExtentHandover). A stopped DRVM takes the same steps where its
 * files or its quorum are concerned (StoppedContainers).
 */
@Injectable()
export class SliceChanges {
  readonly #logger = new Logger('SliceChanges');
  readonly #handover: ReplicaHandover;
  readonly #extents: ExtentHandover;
  readonly #stopped: StoppedContainers;

  constructor(
    private readonly records: ChangeRecords,
    private readonly work: ContainerWork,
  ) {
    this.#handover = new ReplicaHandover(work);
    this.#extents = new ExtentHandover(work);
    this.#stopped = new StoppedContainers(work);
  }

  /**
   * Changes what a slice is guaranteed, its ceiling, or what it holds of it now.
   * @throws DrvsError InsufficientResources; StateConflict with figures when more is in use; OperationUnderWay
   */
  async resize(change: SliceResize, options: SliceChangeOptions): Promise<void> {
    const { drvmId, nodeId } = change;
    const record = await this.records.begin({
      kind: 'resize',
      drvmId,
      operationId: options.operationId,
      fingerprint: `resize ${nodeId} ${JSON.stringify([change.guaranteed, change.ceiling, change.held])}`,
      take: (tx) =>
        told(async (): Promise<Details> => {
          const slice = sliceOn(await specifiedDrvm(tx, drvmId), nodeId);
          const before = change.before ?? termsOf(slice);
          const guaranteed = change.guaranteed ?? before.guaranteed;
          const ceiling = change.ceiling ?? shifted(before, guaranteed);
          const after = { guaranteed, ceiling, held: change.held ?? guaranteed };
          requireSound(after);
          await endLoansOn(tx, nodeId);
          await writeTerms(tx, slice.id, largest(termsOf(slice), after));
          return { sliceId: slice.id, nodeId, before, after };
        }),
    });
    if (record.outcome === 'done') return;
    await this.#through(record, options, async (own) => {
      const { sliceId, before, after } = Details.parse(record.details);
      // A slice that is rebuilt in parts shrinks although its node is off.
      const isOff = isFenced(sliceOn(await this.work.drvm(drvmId), nodeId).node);
      if (!isOff && (await this.#runs(drvmId))) {
        await this.work.update(drvmId, sliceId, own, after!.held);
        if (after!.held.diskGiB < before!.held.diskGiB)
          await this.#extents.requireWithinDisk(drvmId, sliceId, own);
      }
      await this.records.note(record, 'applied');
      await this.records.end(record, 'done', null, async (tx) => {
        if (!change.keepsLedger) await writeTerms(tx, sliceId, after!);
      });
    });
  }

  /** Brings the DRVM to one more node. The slice may be in the ledger already, without a container. */
  async add(change: SliceAddition, options: SliceChangeOptions): Promise<void> {
    const { drvmId, nodeId, guaranteed, ceiling } = change;
    const record = await this.records.begin({
      kind: 'add',
      drvmId,
      operationId: options.operationId,
      fingerprint: `add ${nodeId}`,
      take: (tx) =>
        told(async (): Promise<Details> => {
          const drvm = await specifiedDrvm(tx, drvmId);
          const taken = drvm.slices.find((slice) => slice.nodeId === nodeId);
          if (taken && taken.certificate !== null && !taken.leaving) {
            throw new DrvsError('StateConflict', `${drvm.name} is on ${taken.node.name} already`);
          }
          const sliceId = taken?.id ?? (await insertSlice(tx, drvm, nodeId, { guaranteed, ceiling }));
          await replaceFencedPrimary(tx, drvmId);
          return { sliceId, nodeId, ...needsOf(drvm, 'add') };
        }),
    });
    if (record.outcome === 'done') return;
    await this.#through(record, options, async (own) => {
      if (await this.#hasContainers(record, own)) {
        await this.#join(record, own);
        await this.#handover.settle(drvmId, own);
      }
      await this.#stopAgain(record, own);
      await this.records.end(record, 'done', null, async () => undefined);
    });
  }

  /** Takes a DRVM off a node: its processes go to the DRVM's other nodes first. */
  async remove(change: SliceRemoval, options: SliceChangeOptions): Promise<SliceMove> {
    const { drvmId, nodeId, heirNodeId, keepsLedger } = change;
    const isSpread = await this.#extents.isSpread(drvmId, nodeId);
    const record = await this.records.begin({
      kind: 'remove',
      drvmId,
      operationId: options.operationId,
      fingerprint: `remove ${nodeId}`,
      take: async (tx): Promise<Details> => {
        const drvm = await specifiedDrvm(tx, drvmId);
        const slice = sliceOn(drvm, nodeId);
        if (drvm.slices.filter(({ leaving }) => !leaving).length < 2) {
          throw new DrvsError('StateConflict', `${drvm.name} is on ${slice.node.name} only`, {
            hint: 'Add another node to it first, or delete it.',
          });
        }
        requireReachableOrFenced(drvm, slice);
        await replaceFencedPrimary(tx, drvmId);
        const heirId = heirNodeId && sliceOn(drvm, heirNodeId).id;
        return {
          sliceId: slice.id,
          nodeId,
          heirId,
          keepsLedger,
          ...needsOf(drvm, 'remove', slice.index, isSpread),
        };
      },
    });
    if (record.outcome === 'done') return SliceMove.parse(record.result);
    return this.#throughDeparture(record, options, (own) => this.#leave(record, own));
  }

  /** Moves what a DRVM has on one node to another that it is not on yet, with all that runs there. */
  async move(change: SliceExchange, options: SliceChangeOptions): Promise<SliceMove> {
    const record = await this.#beginExchange('move', change, options);
    if (record.outcome === 'done') return SliceMove.parse(record.result);
    return this.#throughDeparture(record, options, async (own) => {
      if (await this.#hasContainers(record, own)) await this.#join(record, own);
      if (change.moveTasks && record.stage === 'draining') {
        const moved = await change.moveTasks(own);
        if (moved.part) return this.#divide(record, moved, own);
        await this.records.note(record, record.stage, { ...Details.parse(record.details), moved });
      }
      return this.#leave(record, own);
    });
  }

  /** Ends a move with both slices, which share what the source had. */
  async #divide(record: SliceChange, moved: SliceMove, options: SliceChangeOptions): Promise<SliceMove> {
    const { drvmId } = record;
    const { sliceId, sourceId, sourceNodeId } = Details.parse(record.details);
    const whole = termsOf(sliceOn(await this.work.drvm(drvmId), sourceNodeId!));
    const part = moved.part!;
    const rest = {
      guaranteed: eachClass((name) => whole.guaranteed[name] - part.guaranteed[name]),
      ceiling: eachClass((name) => whole.ceiling[name] - part.ceiling[name]),
    };
    await this.work.update(drvmId, sliceId, options, part.guaranteed);
    await this.work.update(drvmId, sourceId!, options, rest.guaranteed);
    await this.records.end(record, 'done', moved, async (tx) => {
      await writeTerms(tx, sliceId, { ...part, held: part.guaranteed });
      await writeTerms(tx, sourceId!, { ...rest, held: rest.guaranteed });
      await sliceRepository.renewSpecsOfDrvm(tx, drvmId);
    });
    return moved;
  }

  /** Gives a DRVM on another node what it had on one that is lost. What ran there is gone: the DVOS has said so. */
  async rebuild(
    change: { drvmId: string; from: string; to: string },
    options: SliceChangeOptions,
  ): Promise<void> {
    const record = await this.#beginExchange('rebuild', change, options);
    if (record.outcome === 'done') return;
    await this.#throughDeparture(record, options, async (own) => {
      if (await this.#hasContainers(record, own)) await this.#join(record, own);
      return this.#leave(record, own);
    });
  }

  /**
   * Gives back what an operation's changes have half done; what is past giving back is finished. What was done whole
   * stays: its opposite is a change of its own.
   */
  async giveBack(operationId: string, options: Omit<SliceChangeOptions, 'operationId'>): Promise<void> {
    for (const record of await this.records.open(operationId))
      await this.#endSomehow(record, { ...options, operationId });
  }

  /** Changes whose operation has ended without them. */
  async endOrphans(options: Omit<SliceChangeOptions, 'operationId'>): Promise<void> {
    for (const record of await this.records.orphans()) {
      this.#logger.warn(`a ${record.kind} of a slice was left unfinished; rolling it back`);
      const { operationId } = record;
      await this.#endSomehow(record, { ...options, operationId });
    }
  }

  async #endSomehow(record: SliceChange, options: SliceChangeOptions): Promise<void> {
    if (!(await this.records.isOpen(record))) return;
    try {
      const hasTakenOver = await this.#hasTakenOver(record);
      if (hasTakenOver && record.kind === 'add')
        await this.records.end(record, 'done', null, async () => undefined);
      else if (hasTakenOver || record.stage === 'leaving' || record.stage === 'deleting')
        await this.#leave(record, options);
      else await this.#giveBack(record, options);
    } catch (error) {
      if (DrvsError.from(error).code !== 'StorageLost') throw error;
      await this.#abandon(record);
    }
  }

  /** The new slice has become the primary of a DRVM whose other nodes are fenced: there is no way back. */
  async #hasTakenOver({ drvmId, kind, details }: SliceChange): Promise<boolean> {
    if (kind === 'resize' || kind === 'remove') return false;
    const drvm = await this.work.drvm(drvmId);
    const { sliceId, sourceId } = Details.parse(details);
    const isPrimary = drvm.slices.some(({ id, index }) => id === sliceId && index === drvm.homeIndex);
    const isSourceFenced = drvm.slices.some(
      (slice) => slice.id === (sourceId ?? slice.id) && isEvicted(drvm, slice),
    );
    return isPrimary && isSourceFenced;
  }

  /** Nothing can move without storage, and an open change would block the restore. Both slices stay: either may hold remains. */
  async #abandon(record: SliceChange): Promise<void> {
    const { sliceId, sourceId = sliceId } = Details.parse(record.details);
    await this.records.end(record, 'given-back', null, async (tx) => {
      await sliceRepository.setDeparture(
        tx,
        { id: { in: [sliceId, sourceId] } },
        { leaving: false, retiring: false },
      );
    });
  }

  async #beginExchange(
    kind: 'move' | 'rebuild',
    { drvmId, from, to, claims }: SliceExchange,
    { operationId }: SliceChangeOptions,
  ): Promise<SliceChange> {
    const isSpread = await this.#extents.isSpread(drvmId, from);
    return this.records.begin({
      kind,
      drvmId,
      operationId,
      fingerprint: `${kind} ${from} ${to}`,
      take: (tx) =>
        told(async (): Promise<Details> => {
          const drvm = await specifiedDrvm(tx, drvmId);
          const source = sliceOn(drvm, from);
          if (drvm.slices.some(({ nodeId }) => nodeId === to)) {
            throw new DrvsError('StateConflict', `${drvm.name} has a slice on the target already`, {
              hint: 'Move its processes there, then take the node out of it.',
            });
          }
          requireReachableOrFenced(drvm, source);
          if (
            kind === 'rebuild' &&
            source.index === drvm.homeIndex &&
            !isReplicated(drvm) &&
            !isEvicted(drvm, source)
          ) {
            throw new DrvsError(
              'StateConflict',
              `the primary of ${drvm.name}, with its files, was on ${source.node.name}, which is lost`,
              { hint: 'Bring the node back, or restore a snapshot of the DRVM.' },
            );
          }
          const terms = termsOf(source);
          const sliceId = await insertSlice(tx, drvm, to, terms, source.exclusive);
          if (claims) await sliceRepository.claim(tx, sliceId);
          await replaceFencedPrimary(tx, drvmId);
          return {
            sliceId,
            nodeId: to,
            sourceId: source.id,
            sourceNodeId: from,
            ...needsOf(drvm, kind, source.index, isSpread),
          };
        }),
    });
  }

  /** Starts the container of the slice that comes, and makes it known to the others. */
  async #join(record: SliceChange, options: SliceChangeOptions): Promise<void> {
    if (record.stage !== 'taken' && record.stage !== 'joining') return;
    const { drvmId } = record;
    const { sliceId } = Details.parse(record.details);
    if (record.stage === 'taken') await this.records.note(record, 'joining');
    await this.work.start(drvmId, sliceId, options);
    await this.work.announce(drvmId, options);
    await this.work.awaitRunning(drvmId, sliceId, options);
    if (record.kind !== 'add') await this.records.note(record, 'draining');
  }

  /** Empties the slice that goes, and lets it go. */
  async #leave(record: SliceChange, options: SliceChangeOptions): Promise<SliceMove> {
    const { drvmId } = record;
    const details = Details.parse(record.details);
    const goes = { id: details.sourceId ?? details.sliceId, nodeId: details.sourceNodeId ?? details.nodeId };
    const runs = record.stage !== 'deleting' && (await this.#hasContainers(record, options));
    if (runs && record.kind !== 'rebuild' && record.stage !== 'leaving' && record.stage !== 'deleting')
      await this.#drain(record, goes.id, options);
    // Without a quorum the lost voter cannot be replaced, and only its return can bring one back.
    if (runs && record.kind === 'rebuild' && record.stage === 'draining') {
      await this.#handover.requireReplaced(drvmId, 0, options);
      await this.#vacate(record, goes.id, options);
    }
    if (record.stage !== 'deleting') {
      if (record.stage !== 'leaving' && !runs) await this.#handOverStopped(drvmId, goes.id, heirOf(details));
      if (record.stage !== 'leaving') requireFilesMoved(await this.work.drvm(drvmId), goes.id);
      await this.records.note(record, 'leaving');
      await this.records.setLeaving(goes.id, true);
      if (runs) await this.#announceLeaving(record, goes.id, options);
      if (runs) await this.#handover.settle(drvmId, options);
      await this.records.note(record, 'deleting');
    }
    await this.#stopAgain(record, options);
    await this.work.delete(drvmId, goes.nodeId, options);
    const result = Details.parse(record.details).moved ?? NOTHING_MOVED;
    await this.records.end(record, 'done', result, async (tx) => {
      if (details.keepsLedger) {
        await sliceRepository.setContainers(
          tx,
          { id: goes.id },
          { host: null, port: null, certificate: null, containerState: 'absent', processes: 0 },
        );
      } else await sliceRepository.remove(tx, { id: goes.id });
    });
    return result;
  }

  /** A stopped DRVM with pooled files changes its primary in the ledger alone. */
  async #handOverStopped(drvmId: string, sliceId: string, heirId: string | undefined): Promise<void> {
    const drvm = await this.work.drvm(drvmId);
    const isPrimary = drvm.slices.some(({ id, index }) => id === sliceId && index === drvm.homeIndex);
    if (!isPrimary || !capabilitiesOf(drvm.dvos).pooledFiles) return;
    const successor = drvm.slices.find(({ id }) => id === heirId) ?? successorOf(drvm);
    if (successor) await this.work.appointPrimary(drvm, successor);
  }

  /** A process that came to the slice at the last moment is moved away too. */
  async #announceLeaving(record: SliceChange, sliceId: string, options: SliceChangeOptions): Promise<void> {
    for (let round = 1; ; round++) {
      try {
        await this.work.announce(record.drvmId, options);
        return;
      } catch (error) {
        const isInUse = ['StateConflict', 'OperationUnderWay'].includes(DrvsError.from(error).code);
        if (!isInUse || round >= DRAIN_ROUNDS) throw error;
        await this.records.setLeaving(sliceId, false);
        await delay(DRAIN_PAUSE_MS, undefined, { signal: options.signal });
        await this.#drain(record, sliceId, options);
        await this.records.setLeaving(sliceId, true);
      }
    }
  }

  async #drain(record: SliceChange, sliceId: string, options: SliceChangeOptions): Promise<void> {
    const { drvmId } = record;
    if (record.stage === 'taken') await this.records.note(record, 'draining');
    await this.#setRetiring(record, sliceId, true, options);
    const moved: SliceMove = { ...NOTHING_MOVED, ...Details.parse(record.details).moved };
    for (let round = 1; ; round++) {
      const drvm = await this.work.drvm(drvmId);
      const source = drvm.slices.find(({ id }) => id === sliceId);
      if (!source || isEvicted(drvm, source)) return;
      const processes = await this.work.processes(drvmId, options);
      const leaving = processes.filter(({ node }) => node === source.node.name);
      const settled = leaving.filter(({ state }) => state !== 'migrating' && state !== 'starting');
      if (leaving.length === 0) break;
      requireNonePinned(leaving);
      if (round > DRAIN_ROUNDS) {
        throw new DrvsError(
          'MigrationFailed',
          `${leaving.length} processes remain on ${source.node.name} after ${DRAIN_ROUNDS} rounds of migration`,
          { hint: 'A process there keeps starting new ones; stop it, then try again.' },
        );
      }
      const details = Details.parse(record.details);
      const heirId = heirOf(details);
      const targets = drvm.slices.filter(
        ({ id, leaving: goes, certificate }) =>
          id !== sliceId && !goes && certificate !== null && (heirId === undefined || id === heirId),
      );
      const suited = await this.work.suitedTo(drvm, source.nodeId, targets);
      // Without any, the refusal of a target says why.
      const rooms = roomsOf(drvm, suited.length > 0 ? suited : targets, processes);
      const own = { ...options, key: `${options.key}.${round}` };
      await this.#migrate(drvm, spreadProcesses(settled, rooms), moved, own).catch((error: unknown) => {
        if (DrvsError.from(error).code !== 'MigrationFailed' || round >= MIGRATION_ATTEMPTS) throw error;
      });
      await this.records.note(record, record.stage, { ...details, moved });
      if (settled.length < leaving.length) await delay(DRAIN_PAUSE_MS, undefined, { signal: options.signal });
    }
    await this.#moveHome(record, sliceId, moved, options);
    await this.#handover.requireReplaced(drvmId, Details.parse(record.details).hadReplicas ?? 0, options);
    await this.#vacate(record, sliceId, options);
  }

  /** The extents of a slice that is to go move to those that stay. */
  async #vacate(record: SliceChange, sliceId: string, options: SliceChangeOptions): Promise<void> {
    const { drvmId } = record;
    const slice = (await this.work.drvm(drvmId)).slices.find(({ id }) => id === sliceId);
    if (!slice?.certificate || !(await this.#extents.isSpread(drvmId, slice.nodeId))) return;
    if (slice.leaving) await this.records.setLeaving(sliceId, false);
    await this.records.setRetiring(sliceId, true);
    await this.#hasContainers(record, options);
    await this.work.announce(drvmId, options);
    await this.#extents.requireVacated(drvmId, sliceId, options);
  }

  async #setRetiring(
    record: SliceChange,
    sliceId: string,
    retiring: boolean,
    options: SliceChangeOptions,
  ): Promise<void> {
    if (Details.parse(record.details).hadReplicas === undefined) {
      // Without replicas, a slice retires only for its extents.
      const { slices } = await this.work.drvm(record.drvmId);
      if (retiring || !slices.some((slice) => slice.id === sliceId && slice.retiring)) return;
    }
    await this.records.setRetiring(sliceId, retiring);
    await this.work.announce(record.drvmId, options);
  }

  async #migrate(
    drvm: SpecifiedDrvm,
    targets: ReadonlyMap<number, string>,
    moved: SliceMove,
    options: SliceChangeOptions,
  ): Promise<void> {
    const home = primarySliceOf(drvm);
    const failures: DrvsError[] = [];
    await eachAtMost(MIGRATIONS_AT_ONCE, targets, async ([pid, to]) => {
      const requestKey = `${options.key}.${pid}.${to}`;
      try {
        const answer = MigrationResult.parse(
          await this.work.call(home.nodeId, drvm.id, 'process.migrate', { pid, to, requestKey }, options),
        );
        moved.processes++;
        moved.bytes += answer.bytes;
        moved.pauseMs = Math.max(moved.pauseMs, answer.pauseMs);
      } catch (error) {
        options.signal.throwIfAborted();
        // One that has ended meanwhile, or that somebody else moves, is looked at again in the next round.
        const refusal = DrvsError.from(error);
        if (!['NotFound', 'MigrationUnderWay', 'StateConflict'].includes(refusal.code))
          failures.push(refusal);
      }
    });
    if (failures[0]) throw failures[0];
  }

  /** The servers and files go last, to the slice that comes, or to the one with the most memory. */
  async #moveHome(
    record: SliceChange,
    sliceId: string,
    moved: SliceMove,
    options: SliceChangeOptions,
  ): Promise<void> {
    const drvm = await this.work.drvm(record.drvmId);
    const source = drvm.slices.find(({ id }) => id === sliceId);
    if (source?.index !== drvm.homeIndex) return;
    const details = Details.parse(record.details);
    const others = drvm.slices.filter(
      ({ id, leaving, certificate }) => id !== sliceId && !leaving && certificate !== null,
    );
    const target =
      others.find(({ id }) => id === heirOf(details)) ??
      others.sort((a, b) => b.heldDiskGiB - a.heldDiskGiB || b.heldMemoryMiB - a.heldMemoryMiB)[0];
    if (!target) return;
    const { bytes, pauseMs } = await this.work.moveHome(drvm, target.index, record.id, options);
    if (!capabilitiesOf(drvm.dvos).switchover) await this.#hasContainers(record, options);
    moved.home = true;
    moved.bytes += bytes;
    moved.pauseMs = Math.max(moved.pauseMs, pauseMs);
    await this.records.note(record, record.stage, { ...details, moved });
  }

  /** A failure or cancellation that comes too late for a rollback finishes the departure, which then counts as a success. */
  async #throughDeparture(
    record: SliceChange,
    options: SliceChangeOptions,
    work: (options: SliceChangeOptions) => Promise<SliceMove>,
  ): Promise<SliceMove> {
    try {
      return await this.#through(record, options, work);
    } catch (error) {
      if (options.signal.aborted) throw error;
      const result = await this.records.resultIfDone(record);
      if (result === null) throw error;
      return SliceMove.parse(result);
    }
  }

  /** Does the work of a change until it is done or its time is over; then, or at an error that will not pass, gives it back. */
  async #through<T>(
    record: SliceChange,
    options: SliceChangeOptions,
    work: (options: SliceChangeOptions) => Promise<T>,
  ): Promise<T> {
    const { cancel } = options;
    const ended = cancel ? AbortSignal.any([options.signal, cancel]) : options.signal;
    const until = Date.now() + options.withinMs;
    const forwardUntil = until - Math.min(GIVE_BACK_MS, options.withinMs / 2);
    for (let pause = RETRY_FIRST_MS; ; pause = Math.min(2 * pause, RETRY_LONGEST_MS)) {
      try {
        return await work({ ...options, signal: ended, withinMs: Math.max(1, forwardUntil - Date.now()) });
      } catch (thrown) {
        // Going down, or undone as a whole: it is taken up again, or given back, by whoever deals with its operation.
        options.signal.throwIfAborted();
        const error = DrvsError.from(cancel?.aborted ? cancel.reason : thrown);
        const isPassing =
          !cancel?.aborted && TRANSIENT_ERRORS.has(error.code) && Date.now() + pause < forwardUntil;
        if (isPassing) {
          await delay(pause, undefined, { signal: ended }).catch(() => undefined);
          continue;
        }
        const left = cancel?.aborted ? 0 : until - Date.now();
        const own = { ...options, cancel: undefined, withinMs: Math.max(GIVE_BACK_MS, left) };
        await this.#endSomehow(record, own).catch((failure: unknown) => {
          options.signal.throwIfAborted();
          // It stays open, and is given back once its operation has ended.
          this.#logger.warn(`rolling back a ${record.kind}: ${(failure as Error).message}`);
        });
        throw error;
      }
    }
  }

  async #giveBack(record: SliceChange, options: SliceChangeOptions): Promise<void> {
    const { drvmId, kind } = record;
    const { sliceId, nodeId, sourceId, before, starts } = Details.parse(record.details);
    const runs = await this.#runs(drvmId);
    if (kind === 'resize') {
      if (runs && before) {
        const told = this.work.unlessDown(nodeId, options, (own) =>
          this.work.update(drvmId, sliceId, own, before.held),
        );
        await told.catch((error: unknown) => {
          options.signal.throwIfAborted();
          // The ledger is right all the same: with its next report the container is found to be behind.
          this.#logger.warn(`rolling back a resize: ${(error as Error).message}`);
        });
      }
      await this.records.end(record, 'given-back', null, async (tx) => {
        if (before) await writeTerms(tx, sliceId, before);
      });
      return;
    }
    const isEmptying =
      record.stage === 'draining' && kind !== 'rebuild' && (await this.#hasContainers(record, options));
    if (isEmptying) await this.#setRetiring(record, sourceId ?? sliceId, false, options);
    if (kind === 'rebuild') await this.records.setRetiring(sourceId!, false);
    if (kind === 'remove') {
      await this.#stopAgain(record, options);
      // What has gone to other nodes may stay there: the slice is as usable as before.
      await this.records.end(record, 'given-back', null, async () => undefined);
      return;
    }
    if (isEmptying) {
      await this.#setRetiring(record, sliceId, true, options);
      // Also recreates a container whose node was wiped meanwhile.
      await this.work.announce(drvmId, options);
      await this.#bringBack(record, options);
    }
    if ((runs || starts) && record.stage !== 'taken') await this.#vacate(record, sliceId, options);
    await this.records.setLeaving(sliceId, true);
    if ((runs || starts) && record.stage !== 'taken') await this.work.announce(drvmId, options);
    if (isEmptying) await this.#handover.settle(drvmId, options);
    await this.#stopAgain(record, options);
    await this.work.delete(drvmId, nodeId, options);
    await this.records.end(record, 'given-back', null, async (tx) => {
      await sliceRepository.remove(tx, { id: sliceId });
    });
  }

  /** What a move has taken to the new slice already goes back to the old one. */
  async #bringBack(record: SliceChange, options: SliceChangeOptions): Promise<void> {
    const { sliceId, sourceId } = Details.parse(record.details);
    for (let round = 0; round < DRAIN_ROUNDS; round++) {
      // The files may have moved although the response was lost.
      await this.work.primaryStatus(record.drvmId, options);
      const drvm = await this.work.drvm(record.drvmId);
      const from = drvm.slices.find(({ id }) => id === sliceId)?.node.name;
      const to = drvm.slices.find(({ id }) => id === sourceId)?.node.name;
      if (from === undefined || to === undefined) return;
      const source = drvm.slices.find(({ id }) => id === sourceId);
      const target = drvm.slices.find(({ id }) => id === sliceId);
      if (source && target?.index === drvm.homeIndex)
        await this.work.moveHome(drvm, source.index, `${record.id}.back`, options);
      if (!capabilitiesOf(drvm.dvos).switchover) await this.#hasContainers(record, options);
      const processes = await this.work.processes(record.drvmId, options);
      // One that was sent on its way before the change was ended arrives, or stays: only then is it known where it is.
      if (processes.some(({ state }) => state === 'migrating')) {
        await delay(DRAIN_PAUSE_MS, undefined, { signal: options.signal });
        continue;
      }
      const away = processes.filter(({ node }) => node === from);
      if (away.length === 0) return;
      const targets = new Map(away.map(({ pid }) => [pid, to]));
      await this.#migrate(drvm, targets, { ...NOTHING_MOVED }, options);
    }
    throw new DrvsError('MigrationUnderWay', 'processes are still migrating', {
      hint: 'The step is retried automatically.',
    });
  }

  /** Whether the change works on containers, and not in the ledger alone. Starts those of a stopped DRVM that it needs. */
  async #hasContainers(record: SliceChange, options: SliceChangeOptions): Promise<boolean> {
    const { starts, sliceId } = Details.parse(record.details);
    if (starts === undefined) return this.#runs(record.drvmId);
    await this.#stopped.start(
      record.drvmId,
      record.stage === 'taken' ? starts : [...starts, sliceId],
      options,
    );
    return true;
  }

  async #stopAgain(record: SliceChange, options: SliceChangeOptions): Promise<void> {
    if (Details.parse(record.details).starts) await this.work.stopAll(record.drvmId, options);
  }

  async #runs(drvmId: string): Promise<boolean> {
    const { wantedState, authorityCertificate, slices } = await this.work.drvm(drvmId);
    return (
      wantedState === 'running' &&
      authorityCertificate !== null &&
      slices.some(({ certificate }) => certificate !== null)
    );
  }
}

function sliceOn(drvm: SpecifiedDrvm, nodeId: string): SpecifiedDrvm['slices'][number] {
  const slice = drvm.slices.find((candidate) => candidate.nodeId === nodeId);
  if (slice) return slice;
  throw new DrvsError('NotFound', `${drvm.name} no longer has a slice on that node`, {
    hint: `See \`drvs drvm show ${drvm.name}\`.`,
  });
}

/**
 * What a change of a DRVM's nodes needs besides the ledger.
 * @param goes the index of the slice that leaves
 * @param isSpread that slice may have extents
 */
function needsOf(
  drvm: SpecifiedDrvm,
  kind: SliceChangeKind,
  goes?: number,
  isSpread = false,
): Pick<Details, 'starts' | 'hadReplicas'> {
  const movesFiles = (isSpread || goes === drvm.homeIndex) && !capabilitiesOf(drvm.dvos).pooledFiles;
  if (movesFiles && !capabilitiesOf(drvm.dvos).switchover && drvm.wantedState === 'running') {
    throw new DrvsError(
      'StateConflict',
      `the queue and files of the ${drvm.dvos} DRVM ${drvm.name} cannot move while it runs`,
      {
        hint: `Stop it first (\`drvs drvm stop ${drvm.name}\`); its jobs stay queued.`,
      },
    );
  }
  const hadReplicas = isReplicated(drvm) ? drvm.slices.filter(({ isInStep }) => isInStep).length : undefined;
  if (drvm.wantedState === 'running' || !(movesFiles || isReplicated(drvm))) return { hadReplicas };
  requireImageNode(drvm);
  // A slice that came while the DRVM was stopped has no container yet, and may be the one to take the files.
  const needed = drvm.slices.filter(
    ({ certificate }) => certificate !== null || (movesFiles && kind === 'remove'),
  );
  return { hadReplicas, starts: needed.map(({ id }) => id) };
}

/** With pooled files, the other slices restart the programs of one that is gone: it must not be merely cut off. */
function requireReachableOrFenced(drvm: SpecifiedDrvm, slice: SpecifiedDrvm['slices'][number]): void {
  const mayRun = capabilitiesOf(drvm.dvos).pooledFiles && slice.certificate !== null;
  if (mayRun && !isHeard(slice) && !isFenced(slice.node)) throw notFenced(drvm, slice);
}

function requireNonePinned(processes: readonly ProcessRow[]): void {
  const first = processes.find(({ pinned }) => pinned !== undefined);
  if (!first) return;
  throw new DrvsError('MigrationFailed', `process ${first.pid} cannot leave ${first.node}: ${first.pinned}`, {
    hint: 'Wait until it has exited, or stop it (`drvs kill`).',
  });
}

/** The last check before a slice is deleted: the node that was to take the files may be down. */
function requireFilesMoved({ name, homeIndex, slices }: SpecifiedDrvm, sliceId: string): void {
  const slice = slices.find(({ id }) => id === sliceId);
  if (slice?.index !== homeIndex) return;
  throw new DrvsError(
    'StateConflict',
    `no other node has taken the files of ${name} from ${slice.node.name}`,
    {
      hint: 'They stay where they are. See `drvs node list`, then try again.',
    },
  );
}

/** @returns the id of the new slice */
export async function insertSlice(
  tx: Transaction,
  drvm: SpecifiedDrvm,
  nodeId: string,
  { guaranteed, ceiling }: Pick<SliceTerms, 'guaranteed' | 'ceiling'>,
  exclusive = drvm.slices.some((slice) => slice.exclusive),
): Promise<string> {
  const index = await takeIndex(tx, drvm);
  const { id } = await sliceRepository.create(tx, {
    drvmId: drvm.id,
    tenantId: drvm.tenantId,
    nodeId,
    index,
    ...termColumns({ guaranteed, ceiling, held: guaranteed }),
    exclusive,
  });
  return id;
}

/** Indexes are never given again while a DRVM lives: its containers tell each other apart by them. */
export async function takeIndex(tx: Transaction, drvm: SpecifiedDrvm): Promise<number> {
  const now = await tx.drvm.findUniqueOrThrow({
    where: { id: drvm.id },
    select: { nextSliceIndex: true, slices: { select: { index: true } } },
  });
  const index = Math.max(now.nextSliceIndex, ...now.slices.map((slice) => slice.index + 1));
  if (index > MAX_INDEX) {
    throw new DrvsError(
      'StateConflict',
      `${drvm.name} has had ${MAX_INDEX + 1} slices, and can get no more`,
      {
        hint: 'Create a new DRVM and copy its files.',
      },
    );
  }
  await drvmRepository.setNextSliceIndex(tx, drvm.id, index + 1);
  return index;
}

export async function writeTerms(tx: Transaction, sliceId: string, terms: SliceTerms): Promise<void> {
  await sliceRepository.setTerms(tx, sliceId, termColumns(terms));
  // Also where nothing grows: what the container is given next must count as newer than what it has.
  await sliceRepository.renewSpec(tx, sliceId);
}

/** What is lent of a node's CPU and network goes back: whoever needs it gets it again, from what is free then. */
export async function endLoansOn(tx: Transaction, nodeId: string): Promise<void> {
  await tx.$queryRaw`SELECT 1 FROM inventory WHERE node_id = ${nodeId}::uuid ORDER BY class FOR UPDATE`;
  await sliceRepository.recallLoans(tx, nodeId);
}

const larger = (a: ResourceAmounts, b: ResourceAmounts): ResourceAmounts =>
  eachClass((name) => Math.max(a[name], b[name]));

/** What both need: a change takes it before it begins, and gives back after it what is not needed any more. */
export const largest = (a: SliceTerms, b: SliceTerms): SliceTerms => ({
  guaranteed: larger(a.guaranteed, b.guaranteed),
  ceiling: larger(a.ceiling, b.ceiling),
  held: larger(
    larger(a.held, b.held),
    eachClass((name) =>
      name === 'memoryMiB' || name === 'diskGiB' ? larger(a.guaranteed, b.guaranteed)[name] : 0,
    ),
  ),
});

/** The ceiling that leaves as much to borrow as before. */
const shifted = ({ guaranteed, ceiling }: SliceTerms, now: ResourceAmounts): ResourceAmounts =>
  eachClass((name) => now[name] + ceiling[name] - guaranteed[name]);

function requireSound({ guaranteed, ceiling, held }: SliceTerms): void {
  for (const name of RESOURCE_CLASSES) {
    const isLent = name === 'cpuMilli' || name === 'networkMbps';
    if (
      ceiling[name] >= guaranteed[name] &&
      held[name] <= ceiling[name] &&
      (isLent || held[name] >= guaranteed[name])
    )
      continue;
    throw new DrvsError(
      'InvalidInput',
      `${name}: guaranteed ${guaranteed[name]}, held ${held[name]}, ceiling ${ceiling[name]} are not in ascending order`,
      {
        field: name,
      },
    );
  }
}

/** What the database refuses is told as what it is. */
async function told<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const state = sqlState(error);
    if (state !== CAPACITY_EXCEEDED && state !== EXCLUSIVITY_VIOLATED) throw error;
    const what =
      state === CAPACITY_EXCEEDED
        ? 'the node no longer has the resources that the change needs'
        : 'the node is exclusive to another DRVM, or others are on it';
    throw new DrvsError('InsufficientResources', what, {
      hint: 'See `drvs node list`, then try again.',
      cause: error,
    });
  }
}
