import { setTimeout as delay } from 'node:timers/promises';
import { capabilitiesOf, DrvsError, msg, type ProcessRow } from '@drvs/contracts';
import { isEvicted } from '../state/container-spec.js';
import {
  addMoves,
  type ChangeDetails,
  type ChangeRecord,
  type ChangeRecords,
  NOTHING_MOVED,
  type SliceMove,
} from './change-records.js';
import type { ContainerWork, SliceChangeOptions } from './container-work.js';
import type { ExtentHandover } from './extent-handover.js';
import { between, type Mover } from './mover.js';
import { roomsOf, spreadProcesses } from './process-moves.js';
import type { ReplicaHandover } from './replica-handover.js';
import type { StoppedContainers } from './stopped-containers.js';

/** Rounds in which the processes of a slice are moved away: those that were born meanwhile go in the next. */
const DRAIN_ROUNDS = 20;
const DRAIN_PAUSE_MS = 200;

/** The one slice that takes everything, if there is one. */
export const successorIdOf = ({ sourceId, sliceId, heirId }: ChangeDetails): string | undefined =>
  sourceId === undefined ? heirId : sliceId;

/** Moves the processes, the primary and the extents off a slice that is leaving, or back after a failed move. */
export class SliceDrain {
  constructor(
    private readonly records: ChangeRecords,
    private readonly work: ContainerWork,
    private readonly mover: Mover,
    private readonly handover: ReplicaHandover,
    private readonly extents: ExtentHandover,
    private readonly stopped: StoppedContainers,
  ) {}

  /** A process that came to the slice at the last moment is moved away too. */
  async announceLeaving(record: ChangeRecord, sliceId: string, options: SliceChangeOptions): Promise<void> {
    for (let round = 1; ; round++) {
      try {
        await this.work.announce(record.drvmId, options);
        return;
      } catch (error) {
        const isInUse = ['StateConflict', 'OperationUnderWay'].includes(DrvsError.from(error).code);
        if (!isInUse || round >= DRAIN_ROUNDS) throw error;
        await this.records.setLeaving(sliceId, false);
        await this.#close(record, sliceId, options);
        await delay(DRAIN_PAUSE_MS, undefined, { signal: options.signal });
        await this.empty(record, sliceId, options);
        await this.records.setLeaving(sliceId, true);
      }
    }
  }

  async empty(record: ChangeRecord, sliceId: string, options: SliceChangeOptions): Promise<void> {
    const { drvmId } = record;
    if (record.stage === 'taken') await this.records.note(record, 'draining');
    await this.setRetiring(record, sliceId, true, options);
    for (let round = 1; ; round++) {
      const drvm = await this.work.drvm(drvmId);
      const source = drvm.slices.find(({ id }) => id === sliceId);
      if (!source || isEvicted(drvm, source)) return;
      const processes = await this.work.processes(drvmId, options);
      const leaving = processes.filter(({ node }) => node === source.node.name);
      if (leaving.length === 0) break;
      requireNonePinned(leaving);
      if (round > DRAIN_ROUNDS) {
        throw new DrvsError(
          'MigrationFailed',
          msg`${leaving.length} processes remain on ${source.node.name} after ${DRAIN_ROUNDS} rounds of migration`,
          { hint: 'A process there keeps starting new ones; stop it, then try again.' },
        );
      }
      if (round > 1) await this.#close(record, sliceId, options);
      const heirId = successorIdOf(record.details);
      const targets = drvm.slices.filter(
        ({ id, leaving: goes, certificate }) =>
          id !== sliceId && !goes && certificate !== null && (heirId === undefined || id === heirId),
      );
      const suited = await this.work.suitedTo(drvm, source.nodeId, targets);
      const place = (rows: ProcessRow[]): Map<number, string> =>
        spreadProcesses(
          rows.filter(({ node, state }) => node === source.node.name && state !== 'starting'),
          // Without a suited target, the refusal of another says why.
          roomsOf(drvm, suited.length > 0 ? suited : targets, rows),
        );
      const own = { ...options, key: `${options.key}.${round}` };
      const { moved, stuck } = await this.mover.moveAll(drvmId, place, own);
      requireNonePinned(stuck);
      if (stuck[0]) throw stuck[0].error;
      await this.#noteMoved(record, moved);
      if (leaving.some(({ state }) => state === 'starting'))
        await delay(DRAIN_PAUSE_MS, undefined, { signal: options.signal });
    }
    await this.#movePrimary(record, sliceId, options);
    await this.handover.requireReplaced(drvmId, record.details.hadReplicas ?? 0, options);
    await this.vacate(record, sliceId, options);
  }

  /** Unless its node is cordoned, new programs would keep choosing the slice that has just been emptied. */
  async #close({ drvmId }: ChangeRecord, sliceId: string, options: SliceChangeOptions): Promise<void> {
    const slice = (await this.work.drvm(drvmId)).slices.find(({ id }) => id === sliceId);
    if (slice?.node.wantedState !== 'active' || slice.retiring) return;
    await this.records.setRetiring(sliceId, true);
    await this.work.announce(drvmId, options);
  }

  /** The extents of a slice that is to go move to those that stay. */
  async vacate(record: ChangeRecord, sliceId: string, options: SliceChangeOptions): Promise<void> {
    const { drvmId } = record;
    const slice = (await this.work.drvm(drvmId)).slices.find(({ id }) => id === sliceId);
    if (!slice?.certificate || !(await this.extents.isSpread(drvmId, slice.nodeId))) return;
    if (slice.leaving) await this.records.setLeaving(sliceId, false);
    await this.records.setRetiring(sliceId, true);
    await this.stopped.hasContainers(record, options);
    await this.work.announce(drvmId, options);
    await this.extents.requireVacated(drvmId, sliceId, options);
  }

  async setRetiring(
    record: ChangeRecord,
    sliceId: string,
    retiring: boolean,
    options: SliceChangeOptions,
  ): Promise<void> {
    if (record.details.hadReplicas === undefined) {
      // Without replicas, a slice retires only for its extents, or to be closed.
      const { slices } = await this.work.drvm(record.drvmId);
      if (retiring || !slices.some((slice) => slice.id === sliceId && slice.retiring)) return;
    }
    await this.records.setRetiring(sliceId, retiring);
    await this.work.announce(record.drvmId, options);
  }

  async #noteMoved(record: ChangeRecord, more: SliceMove): Promise<void> {
    const moved = addMoves(record.details.moved ?? NOTHING_MOVED, more);
    await this.records.note(record, record.stage, { ...record.details, moved });
  }

  /** The servers and files go last, to the slice that comes, or to the one with the most memory. */
  async #movePrimary(record: ChangeRecord, sliceId: string, options: SliceChangeOptions): Promise<void> {
    const drvm = await this.work.drvm(record.drvmId);
    const source = drvm.slices.find(({ id }) => id === sliceId);
    if (source?.index !== drvm.homeIndex) return;
    const details = record.details;
    const others = drvm.slices.filter(
      ({ id, leaving, certificate }) => id !== sliceId && !leaving && certificate !== null,
    );
    const target =
      others.find(({ id }) => id === successorIdOf(details)) ??
      others.sort((a, b) => b.heldDiskGiB - a.heldDiskGiB || b.heldMemoryMiB - a.heldMemoryMiB)[0];
    if (!target) return;
    const { bytes, pauseMs } = await this.work.movePrimary(drvm, target.index, record.id, options);
    if (!capabilitiesOf(drvm.dvos).switchover) await this.stopped.hasContainers(record, options);
    await this.#noteMoved(record, { processes: 0, bytes, pauseMs, home: true });
  }

  /** What a move has taken to the new slice already goes back to the old one. */
  async bringBack(record: ChangeRecord, options: SliceChangeOptions): Promise<void> {
    const { sliceId, sourceId } = record.details;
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
        await this.work.movePrimary(drvm, source.index, `${record.id}.back`, options);
      if (!capabilitiesOf(drvm.dvos).switchover) await this.stopped.hasContainers(record, options);
      const processes = await this.work.processes(record.drvmId, options);
      // One that was sent on its way before the change was ended arrives, or stays: only then is it known where it is.
      if (processes.some(({ state }) => state === 'migrating')) {
        await delay(DRAIN_PAUSE_MS, undefined, { signal: options.signal });
        continue;
      }
      if (!processes.some(({ node }) => node === from)) return;
      const { stuck } = await this.mover.moveAll(drvm.id, between(from, to), options);
      if (stuck[0]) throw stuck[0].error;
    }
    throw new DrvsError('MigrationUnderWay', 'processes are still migrating', {
      hint: 'The step is retried automatically.',
    });
  }
}

function requireNonePinned(processes: readonly ProcessRow[]): void {
  const first = processes.find(({ pinned }) => pinned !== undefined);
  if (!first) return;
  throw new DrvsError(
    'MigrationFailed',
    msg`process ${first.pid} cannot leave ${first.node}: ${first.pinned}`,
    {
      hint: 'Remove the cause, or try again later. A task can also be stopped with `drvs kill`.',
    },
  );
}
