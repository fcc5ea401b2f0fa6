/**
 * The loop that empties a slice into the other slices of its DRVM. Each round lists what is left, gets a plan for it, and
 * carries that out:
 *
 *     list the tasks ─▶ plan ─▶ claim the room ─▶ save jobs ─▶ move tasks ─▶ list again
 *
 * In a `linux` DRVM, the job queue makes the plan. The other kinds have no queue, and use `spreadProcesses`.
 */
import { setTimeout as delay } from 'node:timers/promises';
import {
  capabilitiesOf,
  compareReleases,
  DrvsError,
  type JobDrainPlan,
  type Localizable,
  msg,
  type ProcessRow,
  reviveMessage,
  textFields,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { TRANSIENT_ERRORS } from '../../platform/background-jobs/transient-errors.js';
import { fallback } from '../../platform/errors/fallback.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { isHeard } from '../pool/pool-failover.js';
import { isEvicted, type SpecifiedDrvm } from '../specs/container-spec.js';
import { DrvmAccess, type MoveOptions, type Slices } from './drvm-access.js';
import { Mover, whyStuck } from './mover.js';
import { RoomClaims } from './room-claims.js';
import { addMoves, NOTHING_MOVED, type SliceMove } from './slice-move.js';
import { roomsOf, spreadProcesses } from './spread-processes.js';

/** A plan is outdated when a task starts or grows before it is carried out. */
export const MAX_ROUNDS = 20;
/** After a round in which the remaining tasks were only starting or ending. */
export const ROUND_PAUSE_MS = 200;
/** Consecutive rounds in which tasks were refused and none left. */
const MAX_BLOCKED_ROUNDS = 3;
const BLOCKED_PAUSE_MS = 1_000;

export interface Emptying {
  drvmId: string;
  nodeId: string;
  node: string;
  /** The queue may save jobs to the pool. It saves none while any task has to stay. */
  saves?: boolean;
  /**
   * Returns the targets of a slice that leaves in any case. Tasks are then moved even if that overcommits CPUs, and the first
   * failed move ends the loop. Without it, tasks only go to free room in the slices that are in service.
   */
  forcedTo?(drvm: SpecifiedDrvm): Promise<Slices>;
  /** The tasks to move; by default all. */
  pids?: readonly number[];
  beforeRound?(left: readonly ProcessRow[], round: number): Promise<void>;
  afterRound?(moved: SliceMove): Promise<void>;
}

/** Why a task did not leave. */
interface Refusal {
  reason: Localizable;
  /** Set if its move has failed, unless it is pinned. */
  error?: DrvsError;
}

export interface Emptied {
  moved: SliceMove;
  savedJobs: number[];
  /** The tasks that were refused. If none was, it has those that were left after the last round. */
  stayed: (ProcessRow & Partial<Refusal>)[];
}

interface Round {
  moved: SliceMove;
  savedJobs: number[];
  /** By pid. */
  refusals: [number, Refusal][];
  hasFailedMove?: boolean;
}

export const openSlices = ({ slices }: SpecifiedDrvm): Slices =>
  slices.filter(
    (slice) =>
      !slice.leaving && slice.certificate !== null && slice.node.wantedState === 'active' && isHeard(slice),
  );

@Injectable()
export class SliceEmptier {
  constructor(
    private readonly access: DrvmAccess,
    private readonly mover: Mover,
    private readonly claims: RoomClaims,
  ) {}

  /** Without `forcedTo`, it does nothing unless the DRVM has a running queue. */
  async empty(slice: Emptying, options: MoveOptions): Promise<Emptied> {
    const { drvmId, nodeId, node, pids, forcedTo } = slice;
    const result: Emptied = { moved: NOTHING_MOVED, savedJobs: [], stayed: [] };
    const refusals = new Map<number, Refusal>();
    const stay = (left: ProcessRow[]): Emptied => {
      const refused = left.flatMap((row) =>
        refusals.has(row.pid) ? { ...row, ...refusals.get(row.pid) } : [],
      );
      return { ...result, stayed: refused.length > 0 ? refused : left };
    };
    for (let round = 1, blocked = 0, pauseMs = 0; ; round++) {
      const drvm = await this.access.drvm(drvmId);
      const source = drvm.slices.find((each) => each.nodeId === nodeId);
      const hasQueue = capabilitiesOf(drvm.dvos).slurmJobs && drvm.wantedState === 'running';
      if (!source || isEvicted(drvm, source) || !(forcedTo || hasQueue)) return result;
      const rows = await this.access.processes(drvmId, options);
      const left = rows.filter((row) => row.node === node && (pids?.includes(row.pid) ?? true));
      if (left.length === 0) return result;
      if (round > MAX_ROUNDS || blocked === MAX_BLOCKED_ROUNDS)
        return this.#undoSaves(slice, stay(left), options);
      await slice.beforeRound?.(left, round);
      if (pauseMs > 0) await delay(pauseMs, undefined, { signal: options.signal });

      const done = await this.#round(slice, drvm, rows, { ...options, key: `${options.key}.${round}` });
      result.moved = addMoves(result.moved, done.moved);
      result.savedJobs.push(...done.savedJobs);
      for (const [pid, refusal] of done.refusals) refusals.set(pid, refusal);
      await slice.afterRound?.(done.moved);
      if (forcedTo && done.hasFailedMove) return stay(left);
      const isIdle = done.moved.processes + done.savedJobs.length === 0;
      blocked = isIdle && done.refusals.length > 0 ? blocked + 1 : 0;
      pauseMs = blocked > 0 ? BLOCKED_PAUSE_MS : isIdle ? ROUND_PAUSE_MS : 0;
    }
  }

  /** Some obstacles show only in a move. The node may then wait for days, and its jobs must not. A queue of 0.5.0 lacks the method. */
  async #undoSaves({ drvmId }: Emptying, emptied: Emptied, options: MoveOptions): Promise<Emptied> {
    const { savedJobs: jobs } = emptied;
    if (jobs.length === 0) return emptied;
    const { nodeId } = primarySliceOf(await this.access.drvm(drvmId));
    const resumed: number[] = await this.access
      .call(nodeId, drvmId, 'job.resumeInPlace', { jobs }, options)
      .catch(fallback([], 'NotFound'));
    for (const job of resumed) options.log?.(msg`job ${job} continues, since the slice cannot be emptied`);
    return { ...emptied, savedJobs: jobs.filter((job) => !resumed.includes(job)) };
  }

  /** Asks the DRVM's queue how it would empty the slice into the free room of the slices in service. This changes nothing. */
  async plan(
    { drvmId, nodeId, node, saves = false }: Emptying,
    options: Pick<MoveOptions, 'signal' | 'withinMs'>,
  ): Promise<JobDrainPlan> {
    const drvm = await this.access.drvm(drvmId);
    const others = openSlices(drvm).filter((slice) => slice.nodeId !== nodeId);
    const targets = namesOf(await this.access.suitedTo(drvm, nodeId, others));
    const params = { node, saves, targets };
    return this.access.call(primarySliceOf(drvm).nodeId, drvmId, 'job.planDrain', params, options);
  }

  /** No job is saved while a task has to stay. A task that was refused before is tried first, since only that shows whether it stays. */
  async #planRound(slice: Emptying, rows: ProcessRow[], options: MoveOptions): Promise<JobDrainPlan> {
    const plan = await this.plan(slice, options);
    const pinned = new Set(rows.flatMap((row) => (row.pinned ? row.pid : [])));
    const movesPinned = ({ moves }: JobDrainPlan): boolean => moves.some(({ pid }) => pinned.has(pid));
    if (plan.saves.length > 0 && (plan.waits.length > 0 || movesPinned(plan))) {
      const withoutSaves = await this.plan({ ...slice, saves: false }, options);
      if (plan.waits.length > 0 || movesPinned(withoutSaves)) return { ...withoutSaves, waits: plan.waits };
    }
    const rankOf = ({ pids }: JobDrainPlan['saves'][number]): number =>
      pids.some((pid) => pinned.has(pid)) ? 0 : 1;
    return { ...plan, saves: plan.saves.toSorted((a, b) => rankOf(a) - rankOf(b)) };
  }

  async #round(
    slice: Emptying,
    drvm: SpecifiedDrvm,
    rows: ProcessRow[],
    options: MoveOptions,
  ): Promise<Round> {
    const targets = await slice.forcedTo?.(drvm);
    if (targets === undefined)
      return this.#follow(slice, await this.#planRound(slice, rows, options), options);
    if (!canForcePlan(drvm)) {
      const spread = (leaving: ProcessRow[], all: ProcessRow[]): Map<number, string> =>
        spreadProcesses(leaving, roomsOf(drvm, targets, all));
      return this.#move(slice, spread, options);
    }
    // With a single target there is nothing to choose.
    if (targets.length === 1)
      return this.#move(
        slice,
        (leaving) => new Map(leaving.map(({ pid }) => [pid, targets[0]!.node.name])),
        options,
      );
    const params = { node: slice.node, saves: false, targets: namesOf(targets), isForced: true };
    const plan = await this.access.call(
      primarySliceOf(drvm).nodeId,
      drvm.id,
      'job.planDrain',
      params,
      options,
    );
    return this.#follow(slice, plan, options);
  }

  /** Carries out the queue's plan, under a claim that keeps waiting jobs out of the room. */
  #follow(slice: Emptying, plan: JobDrainPlan, options: MoveOptions): Promise<Round> {
    const { drvmId, node, pids } = slice;
    const moves = plan.moves.filter(({ pid }) => pids?.includes(pid) ?? true);
    const arrivals = [...Map.groupBy(moves, ({ to }) => to)].map(([to, same]) => ({
      from: node,
      to,
      pids: same.map(({ pid }) => pid),
    }));
    const place = (leaving: ProcessRow[]): Map<number, string> => {
      const here = new Set(leaving.map(({ pid }) => pid));
      return new Map(moves.filter(({ pid }) => here.has(pid)).map(({ pid, to }) => [pid, to]));
    };
    const refusals: Round['refusals'] = plan.waits.map(({ pid, reason, reasonText }) => [
      pid,
      { reason: reviveMessage(reason, reasonText) },
    ]);
    const savedJobs: number[] = [];
    return this.claims.during(drvmId, { key: options.key, closed: [node], arrivals }, async () => {
      for (const save of plan.saves) {
        const reason = await this.#save(slice, save, options);
        if (reason !== undefined) {
          for (const pid of save.pids) refusals.push([pid, { reason }]);
          // The moves may need its room.
          return { moved: NOTHING_MOVED, savedJobs, refusals };
        }
        savedJobs.push(save.job);
      }
      const done = await this.#move(slice, place, options);
      return { ...done, savedJobs, refusals: [...refusals, ...done.refusals] };
    });
  }

  /** @param place returns the target node of each leaving task, by pid */
  async #move(
    { drvmId, node, pids }: Emptying,
    place: (leaving: ProcessRow[], all: ProcessRow[]) => Map<number, string>,
    options: MoveOptions,
  ): Promise<Round> {
    const isLeaving = (row: ProcessRow): boolean =>
      row.node === node && row.state !== 'starting' && (pids?.includes(row.pid) ?? true);
    const { moved, stuck } = await this.mover.moveAll(
      drvmId,
      (all) => place(all.filter(isLeaving), all),
      options,
    );
    return {
      moved,
      savedJobs: [],
      hasFailedMove: stuck.length > 0,
      refusals: stuck.map((row) => [
        row.pid,
        { reason: whyStuck(row), error: row.pinned ? undefined : row.error },
      ]),
    };
  }

  /** @returns why the job was not saved and runs on */
  async #save(
    { drvmId, node }: Emptying,
    { job, user }: JobDrainPlan['saves'][number],
    options: MoveOptions,
  ): Promise<Localizable | undefined> {
    options.log?.(msg`saving job ${job} of ${user}`);
    const { nodeId } = primarySliceOf(await this.access.drvm(drvmId));
    try {
      await this.access.call(
        nodeId,
        drvmId,
        'job.save',
        { job, ...textFields('reason', msg`the maintenance of ${node}`) },
        options,
      );
      return undefined;
    } catch (error) {
      options.signal.throwIfAborted();
      const { code, texts } = DrvsError.from(error);
      if (TRANSIENT_ERRORS.has(code)) throw error;
      options.log?.(texts.message);
      return texts.message;
    }
  }
}

/** A queue of 0.5.0 ignores `isForced`, and plans only the moves that have free room. The next release can drop that check. */
function canForcePlan({ dvos, slices, homeIndex }: SpecifiedDrvm): boolean {
  const version = slices.find(({ index }) => index === homeIndex)?.containerVersion;
  if (version && compareReleases(version, '0.6.0') < 0) return false;
  return capabilitiesOf(dvos).slurmJobs === true;
}

const namesOf = (slices: Slices): string[] => slices.map(({ node }) => node.name);
