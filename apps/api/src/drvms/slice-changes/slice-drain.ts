import { setTimeout as delay } from 'node:timers/promises';
import {
  capabilitiesOf,
  DrvsError,
  type Localizable,
  msg,
  type ProcessRow,
  reviveMessage,
} from '@drvs/contracts';
import type { Slices } from '../drain/drvm-access.js';
import { between, type Mover } from '../drain/mover.js';
import { type Emptied, MAX_ROUNDS, ROUND_PAUSE_MS, type SliceEmptier } from '../drain/slice-emptier.js';
import { addMoves, NOTHING_MOVED, type SliceMove } from '../drain/slice-move.js';
import { isEvicted, type SpecifiedDrvm } from '../specs/container-spec.js';
import type { ChangeDetails, ChangeRecord, ChangeRecords } from './change-records.js';
import type { ContainerWork, SliceChangeOptions } from './container-work.js';
import type { ExtentHandover } from './extent-handover.js';
import type { ReplicaHandover } from './replica-handover.js';
import type { StoppedContainers } from './stopped-containers.js';

/** The one slice that takes everything, if there is one. */
export const successorIdOf = ({ sourceId, sliceId, heirId }: ChangeDetails): string | undefined =>
  sourceId === undefined ? heirId : sliceId;

/** Moves the processes, the primary and the extents off a slice that is leaving, or back after a failed move. */
export class SliceDrain {
  constructor(
    private readonly records: ChangeRecords,
    private readonly work: ContainerWork,
    private readonly mover: Mover,
    private readonly emptier: SliceEmptier,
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
        if (!isInUse || round >= MAX_ROUNDS) throw error;
        await this.records.setLeaving(sliceId, false);
        await this.#close(record, sliceId, options);
        await delay(ROUND_PAUSE_MS, undefined, { signal: options.signal });
        await this.empty(record, sliceId, options);
        await this.records.setLeaving(sliceId, true);
      }
    }
  }

  async empty(record: ChangeRecord, sliceId: string, options: SliceChangeOptions): Promise<void> {
    const { drvmId } = record;
    if (record.stage === 'taken') await this.records.note(record, 'draining');
    await this.setRetiring(record, sliceId, true, options);
    const source = await this.#unlessEvicted(drvmId, sliceId);
    if (!source) return;
    const { stayed } = await this.emptier.empty(
      {
        drvmId,
        nodeId: source.nodeId,
        node: source.node.name,
        forcedTo: (drvm) => this.#targets(drvm, source, successorIdOf(record.details)),
        beforeRound: async (left, round) => {
          const pinned = left.find((row) => row.pinned !== undefined);
          if (pinned) throw cannotLeave(pinned, reviveMessage(pinned.pinned!, pinned.pinnedText));
          if (round > 1) await this.#close(record, sliceId, options);
        },
        afterRound: (moved) => this.#noteMoved(record, moved),
      },
      options,
    );
    if (stayed.length > 0) throw notEmpty(stayed);
    if (!(await this.#unlessEvicted(drvmId, sliceId))) return;
    await this.#movePrimary(record, sliceId, options);
    await this.handover.requireReplaced(drvmId, record.details.hadReplicas ?? 0, options);
    await this.vacate(record, sliceId, options);
  }

  async #unlessEvicted(drvmId: string, sliceId: string): Promise<Slices[number] | undefined> {
    const drvm = await this.work.drvm(drvmId);
    return drvm.slices.find((slice) => slice.id === sliceId && !isEvicted(drvm, slice));
  }

  async #targets(drvm: SpecifiedDrvm, source: Slices[number], heirId: string | undefined): Promise<Slices> {
    const targets = receiversOf(drvm, source.id).filter(({ id }) => heirId === undefined || id === heirId);
    const suited = await this.work.suitedTo(drvm, source.nodeId, targets);
    // Without a suited target, the refusal of another says why.
    return suited.length > 0 ? suited : targets;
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
    const others = receiversOf(drvm, sliceId);
    const target =
      others.find(({ id }) => id === successorIdOf(details)) ??
      others.sort((a, b) => b.heldDiskGiB - a.heldDiskGiB || b.heldMemoryMiB - a.heldMemoryMiB)[0];
    if (!target) return;
    const { bytes, pauseMs } = await this.work.movePrimary(drvm, target.index, record.id, options);
    if (!capabilitiesOf(drvm.dvos).switchover) await this.stopped.hasContainers(record, options);
    await this.#noteMoved(record, { processes: 0, bytes, pauseMs, home: true });
  }

  /** What a move has taken to the new slice already goes back to the old one. After a merge, only its `pids` do. */
  async bringBack(record: ChangeRecord, options: SliceChangeOptions): Promise<void> {
    const { sliceId, sourceId, pids } = record.details;
    for (let round = 0; round < MAX_ROUNDS; round++) {
      // The files may have moved although the response was lost.
      await this.work.primaryStatus(record.drvmId, options);
      const drvm = await this.work.drvm(record.drvmId);
      const source = drvm.slices.find(({ id }) => id === sourceId);
      const target = drvm.slices.find(({ id }) => id === sliceId);
      if (!source || !target) return;
      if (!pids && target.index === drvm.homeIndex)
        await this.work.movePrimary(drvm, source.index, `${record.id}.back`, options);
      if (!capabilitiesOf(drvm.dvos).switchover) await this.stopped.hasContainers(record, options);
      const processes = await this.work.processes(record.drvmId, options);
      // One that was sent on its way before the change was ended arrives, or stays: only then is it known where it is.
      if (processes.some(({ state }) => state === 'migrating')) {
        await delay(ROUND_PAUSE_MS, undefined, { signal: options.signal });
        continue;
      }
      const back = between(target.node.name, source.node.name, pids);
      if (back(processes).size === 0) return;
      const { stuck } = await this.mover.moveAll(drvm.id, back, options);
      if (stuck[0]) throw stuck[0].error;
    }
    throw new DrvsError('MigrationUnderWay', 'processes are still migrating', {
      hint: 'The step is retried automatically.',
    });
  }
}

/** The slices that can take what leaves the slice `sourceId`. */
const receiversOf = (drvm: SpecifiedDrvm, sourceId: string): Slices =>
  drvm.slices.filter(
    (slice) =>
      slice.id !== sourceId && !slice.leaving && slice.certificate !== null && !isEvicted(drvm, slice),
  );

const cannotLeave = ({ pid, node }: ProcessRow, reason: Localizable): DrvsError =>
  new DrvsError('MigrationFailed', msg`process ${pid} cannot leave ${node}: ${reason}`, {
    hint: 'Remove the cause, or try again later. A task can also be stopped with `drvs kill`.',
  });

function notEmpty(stayed: Emptied['stayed']): DrvsError {
  const first = stayed.find(({ error }) => !error) ?? stayed[0]!;
  if (first.reason !== undefined) return first.error ?? cannotLeave(first, first.reason);
  return new DrvsError(
    'MigrationFailed',
    msg`${stayed.length} processes remain on ${first.node} after ${MAX_ROUNDS} rounds of migration`,
    { hint: 'A process there keeps starting new ones; stop it, then try again.' },
  );
}
