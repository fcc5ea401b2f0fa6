import { setTimeout as delay } from 'node:timers/promises';
import { capabilitiesOf, DrvsError, type JobDrainPlan, type ProcessRow } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { ContainerWork, type SliceChangeOptions } from '../../drvms/containers/container-work.js';
import { Mover } from '../../drvms/containers/mover.js';
import { QueueLeases } from '../../drvms/containers/queue-leases.js';
import { primarySliceOf } from '../../drvms/state/primary-slice.js';
import { TRANSIENT_ERRORS } from '../../platform/jobs/transient-errors.js';
import { nameTasks, openSlices } from './task-moves.js';

/** A plan is outdated when a job starts or a task grows before it is carried out. */
const MAX_ROUNDS = 10;
const MAX_ROUNDS_WITHOUT_PROGRESS = 3;
const ROUND_PAUSE_MS = 1_000;

interface DrainedSlice {
  drvmId: string;
  nodeId: string;
  node: string;
}

export interface QueueDrainResult {
  movedTasks: number;
  savedJobs: number[];
  /** Names the tasks that are left, and why. */
  stayed?: string;
}

/** Empties a slice into the other slices of its DRVM, as the DRVM's job queue plans it. */
@Injectable()
export class QueueDrain {
  constructor(
    private readonly work: ContainerWork,
    private readonly mover: Mover,
    private readonly leases: QueueLeases,
  ) {}

  async plan(
    { drvmId, nodeId, node }: DrainedSlice,
    saves: boolean,
    options: Pick<SliceChangeOptions, 'signal' | 'withinMs'>,
  ): Promise<JobDrainPlan> {
    const drvm = await this.work.drvm(drvmId);
    const others = openSlices(drvm).filter((slice) => slice.nodeId !== nodeId);
    const targets = (await this.work.suitedTo(drvm, nodeId, others)).map((slice) => slice.node.name);
    const params = { node, saves, targets };
    return this.work.call(primarySliceOf(drvm).nodeId, drvmId, 'job.planDrain', params, options);
  }

  /** Does nothing for a DRVM without such a queue. It saves no job while any task has to stay. */
  async empty(slice: DrainedSlice, saves: boolean, options: SliceChangeOptions): Promise<QueueDrainResult> {
    const result: QueueDrainResult = { movedTasks: 0, savedJobs: [] };
    const drvm = await this.work.drvm(slice.drvmId);
    const hasQueue = capabilitiesOf(drvm.dvos).slurmJobs && drvm.wantedState === 'running';
    if (!hasQueue) return result;
    const reasons = new Map<number, string>();
    for (let round = 0, idle = 0; ; round++) {
      const left = (await this.work.processes(drvm.id, options)).filter(({ node }) => node === slice.node);
      if (left.length === 0) return result;
      if (round === MAX_ROUNDS || idle === MAX_ROUNDS_WITHOUT_PROGRESS) {
        const blocking = left.filter(({ pid }) => reasons.has(pid));
        const reasonOf = ({ pid }: ProcessRow): string =>
          reasons.get(pid) ?? 'no other slice has room for it';
        return { ...result, stayed: nameTasks(blocking.length > 0 ? blocking : left, reasonOf) };
      }
      if (idle > 0) await delay(ROUND_PAUSE_MS, undefined, { signal: options.signal });
      let plan = await this.plan(slice, saves, options);
      for (const { pid, reason } of plan.waits) reasons.set(pid, reason);
      if (plan.waits.length > 0 && plan.saves.length > 0) plan = await this.plan(slice, false, options);
      const doneBefore = result.movedTasks + result.savedJobs.length;
      await this.#apply(slice, plan, result, reasons, { ...options, key: `${options.key}.${round}` });
      idle = result.movedTasks + result.savedJobs.length > doneBefore ? 0 : idle + 1;
    }
  }

  /** Adds what it has done to `result`, and each failure to `reasons`. */
  async #apply(
    { drvmId, node }: DrainedSlice,
    { moves, saves }: JobDrainPlan,
    result: QueueDrainResult,
    reasons: Map<number, string>,
    options: SliceChangeOptions,
  ): Promise<void> {
    const arrivals = [...Map.groupBy(moves, ({ to }) => to)].map(([to, same]) => ({
      from: node,
      to,
      pids: same.map(({ pid }) => pid),
    }));
    const place = (rows: ProcessRow[]): Map<number, string> => {
      const here = new Set(rows.flatMap((row) => (row.node === node ? row.pid : [])));
      return new Map(moves.filter(({ pid }) => here.has(pid)).map(({ pid, to }) => [pid, to]));
    };
    await this.leases.during(drvmId, { key: options.key, closed: [node], arrivals }, async () => {
      for (const { job, user, pids } of saves) {
        options.log?.(`saving job ${job} of ${user}`);
        const failure = await this.#save(drvmId, job, node, options);
        if (failure !== undefined) {
          options.log?.(failure);
          for (const pid of pids) reasons.set(pid, failure);
          // The moves may need its room.
          return;
        }
        result.savedJobs.push(job);
      }
      const { moved, stuck } = await this.mover.moveAll(drvmId, place, options);
      result.movedTasks += moved.processes;
      for (const { pid, pinned, error } of stuck) reasons.set(pid, pinned ?? error.message);
    });
  }

  /** @returns why the job was not saved and runs on */
  async #save(
    drvmId: string,
    job: number,
    node: string,
    options: SliceChangeOptions,
  ): Promise<string | undefined> {
    const { nodeId } = primarySliceOf(await this.work.drvm(drvmId));
    try {
      await this.work.call(
        nodeId,
        drvmId,
        'job.save',
        { job, reason: `the maintenance of ${node}` },
        options,
      );
      return undefined;
    } catch (error) {
      options.signal.throwIfAborted();
      const { code, message } = DrvsError.from(error);
      if (TRANSIENT_ERRORS.has(code)) throw error;
      return message;
    }
  }
}
