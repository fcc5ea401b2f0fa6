/** Moves the native tasks of a slice one by one, so that one that cannot leave holds up no other. */

import {
  type ClusterPlanStep,
  capabilitiesOf,
  committedBytes,
  DrvsError,
  hasNativeTasks,
  type Localizable,
  msg,
  type ProcessRow,
  textFields,
} from '@drvs/contracts';
import { partForTasks } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { moveGroupsOf } from '../../drvms/drain/move-groups.js';
import { between, Mover, whyStuck } from '../../drvms/drain/mover.js';
import { openSlices, SliceEmptier } from '../../drvms/drain/slice-emptier.js';
import type { SliceMove } from '../../drvms/drain/slice-move.js';
import { primarySliceOf } from '../../drvms/model/primary-slice.js';
import { requireNothingUnderWay } from '../../drvms/slice-changes/change-records.js';
import { ContainerWork, type SliceChangeOptions } from '../../drvms/slice-changes/container-work.js';
import { type SliceSize, sizeFrom, termsFrom } from '../../drvms/slice-changes/slice-terms.js';
import { Database } from '../../platform/database/database.js';
import { eachClass } from '../../platform/resources/amounts.js';
import { nameTasks } from './stay-texts.js';

type Step = Extract<ClusterPlanStep, { action: 'move-slice' | 'rebuild-slice' }>;

@Injectable()
export class TaskMoves {
  constructor(
    private readonly database: Database,
    private readonly work: ContainerWork,
    private readonly mover: Mover,
    private readonly emptier: SliceEmptier,
  ) {}

  /** @returns in `stayed`, the tasks that could not leave and why */
  async move({ drvmId, from, to, pids, isPart }: Step, options: SliceChangeOptions): Promise<SliceMove> {
    const { moved, stuck } = await this.mover.moveAll(
      drvmId,
      between(from, to, isPart ? pids : undefined),
      options,
    );
    return stuck.length === 0 ? moved : { ...moved, ...textFields('stayed', nameTasks(stuck, whyStuck)) };
  }

  /**
   * After a move that left tasks behind: the part of the source's size that belongs with those that arrived.
   * @returns null if none did, or if the slice is too small to become two; they then go on to the DRVM's other slices
   */
  async partFor(step: Step, whole: SliceSize, options: SliceChangeOptions): Promise<SliceSize | null> {
    const drvm = await this.work.drvm(step.drvmId);
    const rows = await this.work.processes(step.drvmId, options);
    const hasArrived = ({ pid, node }: ProcessRow): boolean =>
      node === step.to && (!step.merges || step.pids.includes(pid));
    const arrived = rows.filter(hasArrived);
    if (arrived.length === 0) return null;
    const loadOf = (row: ProcessRow) => ({ imageBytes: committedBytes(row) });
    const overheadMiB = capabilitiesOf(drvm.dvos).memoryOverheadMiB;
    const { held } = termsFrom(whole);
    const part = partForTasks(
      held,
      { leaving: arrived.map(loadOf), staying: rows.filter(({ node }) => node === step.from).map(loadOf) },
      { overheadMiB, isNewSlice: !step.merges },
    );
    // Each gets a like share of the guarantee, which must be enough to start on.
    const memoryMiB = Math.ceil(((part?.memoryMiB ?? 0) * whole.guaranteed.memoryMiB) / held.memoryMiB);
    const smallestMiB = Math.min(whole.guaranteed.memoryMiB - memoryMiB, step.merges ? Infinity : memoryMiB);
    if (part === null || smallestMiB < overheadMiB) {
      const others = openSlices(drvm).filter(({ nodeId }) => nodeId !== step.toId && nodeId !== step.fromId);
      const suited = await this.work.suitedTo(drvm, step.toId, others);
      const arrivals = {
        drvmId: drvm.id,
        nodeId: step.toId,
        node: step.to,
        pids: arrived.map(({ pid }) => pid),
      };
      if (suited.length > 0) await this.emptier.empty({ ...arrivals, forcedTo: async () => suited }, options);
      return null;
    }
    const guaranteed = { ...part, memoryMiB };
    const ceiling = eachClass((name) => {
      const share = guaranteed[name] / Math.max(1, whole.guaranteed[name]);
      return guaranteed[name] + Math.floor((whole.ceiling[name] - whole.guaranteed[name]) * share);
    });
    return sizeFrom({ guaranteed, ceiling, held: part });
  }

  /** For a slice that stays on a drained node undivided: its unpinned tasks go to free room in the DRVM's other slices. */
  async moveUnpinnedOff(drvmId: string, nodeId: string, options: SliceChangeOptions): Promise<number> {
    const drvm = await this.work.drvm(drvmId);
    const node = drvm.slices.find((slice) => slice.nodeId === nodeId)?.node.name;
    const hasTargets = openSlices(drvm).some((slice) => slice.nodeId !== nodeId);
    if (!hasNativeTasks(drvm) || drvm.wantedState !== 'running' || node === undefined || !hasTargets)
      return 0;
    await this.database.system((tx) => requireNothingUnderWay(tx, drvmId, options.operationId));
    const groups = moveGroupsOf(await this.work.processes(drvmId, options));
    const pids = groups.flatMap((group) => (group.node === node && !group.pinned ? group.pids : []));
    return (await this.emptier.empty({ drvmId, nodeId, node, pids }, options)).moved.processes;
  }

  /** The primary does not stay on a drained node with a task that is pinned. */
  async movePrimaryOff(drvmId: string, nodeId: string, options: SliceChangeOptions): Promise<void> {
    const drvm = await this.work.drvm(drvmId);
    if (!hasNativeTasks(drvm) || drvm.wantedState !== 'running') return;
    if (primarySliceOf(drvm).nodeId !== nodeId) return;
    await this.database.system((tx) => requireNothingUnderWay(tx, drvmId, options.operationId));
    const target = openSlices(drvm).find((slice) => slice.nodeId !== nodeId);
    if (target) await this.work.movePrimary(drvm, target.index, `${options.key}.primary`, options);
  }
}

export const tasksStay = (from: string, stayed: Localizable): DrvsError =>
  new DrvsError('MigrationFailed', msg`not every task can leave ${from}: ${stayed}`, {
    hint: 'Remove the cause, or try again later. A task can also be stopped with `drvs kill`.',
  });
