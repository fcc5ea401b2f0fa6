/** Moves the native tasks of a slice one by one, so that one that cannot leave holds up no other. */

import {
  type ClusterPlanStep,
  capabilitiesOf,
  committedBytes,
  DrvsError,
  MigrationResult,
  msg,
  type ProcessRow,
} from '@drvs/contracts';
import { partForTasks } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import {
  NOTHING_MOVED,
  requireNothingUnderWay,
  type SliceMove,
} from '../../drvms/containers/change-records.js';
import { ContainerWork, type SliceChangeOptions } from '../../drvms/containers/container-work.js';
import { whileJobsPause } from '../../drvms/containers/job-pause.js';
import { roomsOf, spreadProcesses } from '../../drvms/containers/process-moves.js';
import { MIGRATION_ATTEMPTS, MIGRATIONS_AT_ONCE } from '../../drvms/containers/slice-drain.js';
import { type SliceSize, sizeFrom, termsFrom } from '../../drvms/containers/slice-terms.js';
import type { SpecifiedDrvm } from '../../drvms/state/container-spec.js';
import { isHeard } from '../../drvms/state/pool-failover.js';
import { primarySliceOf } from '../../drvms/state/primary-slice.js';
import { Database } from '../../platform/database/database.js';
import { forEachConcurrently } from '../../platform/jobs/for-each-concurrently.js';
import { eachClass } from '../../platform/resources/amounts.js';

type Step = Extract<ClusterPlanStep, { action: 'move-slice' | 'rebuild-slice' }>;

const MAX_TASKS_NAMED = 10;
const MAX_COMMAND_LENGTH = 60;

export const hasNativeTasks = ({ dvos }: { dvos: string }): boolean =>
  capabilitiesOf(dvos).migration?.unit === 'task';

@Injectable()
export class TaskMoves {
  constructor(
    private readonly database: Database,
    private readonly work: ContainerWork,
  ) {}

  /** @returns in `stayed`, the tasks that could not leave and why */
  move(step: Step, options: SliceChangeOptions): Promise<SliceMove> {
    return whileJobsPause(
      (durationMs) => this.work.pauseJobs(step.drvmId, durationMs),
      () => this.#move(step, options),
    );
  }

  async #move({ drvmId, from, to, pids, isPart }: Step, options: SliceChangeOptions): Promise<SliceMove> {
    const moved = { ...NOTHING_MOVED };
    const failures = new Map<number, string>();
    for (let attempt = 1; ; attempt++) {
      const rows = (await this.work.processes(drvmId, options)).filter(
        ({ pid, node }) => node === from && (!isPart || pids.includes(pid)),
      );
      const next = attempt === 1 ? rows : rows.filter(({ pid, pinned }) => failures.has(pid) && !pinned);
      if (next.length === 0 || attempt > MIGRATION_ATTEMPTS) {
        const stayed = rows.filter(({ pid }) => failures.has(pid));
        return stayed.length === 0 ? moved : { ...moved, stayed: named(stayed, failures) };
      }
      const targets = new Map(next.map(({ pid }) => [pid, to]));
      await this.#migrate(drvmId, targets, moved, failures, {
        ...options,
        key: `${options.key}.t${attempt}`,
      });
    }
  }

  /**
   * After a move that left tasks behind: the part of the source's size that belongs with those that arrived.
   * @returns null if none did, or if the slice is too small to become two; they then go on to the DRVM's other slices
   */
  async partFor(step: Step, whole: SliceSize, options: SliceChangeOptions): Promise<SliceSize | null> {
    const drvm = await this.work.drvm(step.drvmId);
    const rows = await this.work.processes(step.drvmId, options);
    const arrived = rows.filter(
      ({ pid, node }) => node === step.to && (!step.merges || step.pids.includes(pid)),
    );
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
      const rooms = roomsOf(drvm, await this.work.suitedTo(drvm, step.toId, others), rows);
      await this.#migrate(drvm.id, spreadProcesses(arrived, rooms), { ...NOTHING_MOVED }, new Map(), options);
      return null;
    }
    const guaranteed = { ...part, memoryMiB };
    const ceiling = eachClass((name) => {
      const share = guaranteed[name] / Math.max(1, whole.guaranteed[name]);
      return guaranteed[name] + Math.floor((whole.ceiling[name] - whole.guaranteed[name]) * share);
    });
    return sizeFrom({ guaranteed, ceiling, held: part });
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

  async #migrate(
    drvmId: string,
    targets: ReadonlyMap<number, string>,
    moved: SliceMove,
    failures: Map<number, string>,
    options: SliceChangeOptions,
  ): Promise<void> {
    const { nodeId } = primarySliceOf(await this.work.drvm(drvmId));
    await forEachConcurrently(MIGRATIONS_AT_ONCE, targets, async ([pid, to]) => {
      const params = { pid, to, requestKey: `${options.key}.${pid}.${to}` };
      failures.delete(pid);
      try {
        const reply = await this.work.call(nodeId, drvmId, 'process.migrate', params, options);
        const { bytes, pauseMs } = MigrationResult.parse(reply);
        moved.processes++;
        moved.bytes += bytes;
        moved.pauseMs = Math.max(moved.pauseMs, pauseMs);
      } catch (error) {
        options.signal.throwIfAborted();
        const { code, message } = DrvsError.from(error);
        if (code === 'MigrationFailed') failures.set(pid, message);
        // Otherwise it has ended, is starting, or is being moved by somebody else.
        else if (!['NotFound', 'MigrationUnderWay', 'StateConflict'].includes(code)) throw error;
      }
    });
  }
}

const openSlices = ({ slices }: SpecifiedDrvm): SpecifiedDrvm['slices'] =>
  slices.filter(
    (slice) =>
      !slice.leaving && slice.certificate !== null && slice.node.wantedState === 'active' && isHeard(slice),
  );

function named(rows: readonly ProcessRow[], failures: ReadonlyMap<number, string>): string {
  const names = rows
    .slice(0, MAX_TASKS_NAMED)
    .map(
      ({ pid, command, pinned }) =>
        `pid ${pid} (${command.slice(0, MAX_COMMAND_LENGTH)}: ${pinned ?? failures.get(pid)})`,
    );
  return names.join(', ') + (rows.length > names.length ? ` and ${rows.length - names.length} more` : '');
}

export const tasksStay = (from: string, stayed: string): DrvsError =>
  new DrvsError('MigrationFailed', msg`not every task can leave ${from}: ${stayed}`, {
    hint: 'Remove the cause, or try again later. A task can also be stopped with `drvs kill`.',
  });
