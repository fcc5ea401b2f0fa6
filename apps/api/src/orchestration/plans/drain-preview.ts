/** What a drain would do to each DRVM and task of a node.  */

import {
  type ClusterPlanStep,
  type DrainPreviewView,
  type JobDrainPlan,
  type Localizable,
  localize,
  type MoveCheck,
  type UnfitJob,
} from '@drvs/contracts';
import { type DrainMeasures, migrationCost, modelFor, type PlannerPolicy } from '@drvs/policy';
import type { Emptying } from '../../drvms/drain/slice-emptier.js';
import { clusterPlan } from './cluster-plan.js';
import { type Observation, withoutPins } from './live-state.service.js';
import type { MeasuredProcess } from './measured-load.js';
import { parkingStepsOf, plansOwnDrain } from './parking-steps.js';

/** Written to the pool and read back, at 1 Gbit/s. */
const SAVED_BYTES_PER_SECOND = 60_000_000;
/** To move a DRVM's primary away, and to stop its slice. */
const PARKING_SECONDS = 5;

/** The rules by which a slice stays while its unpinned tasks leave. */
const PINNED_RULES: readonly string[] = ['pinned-task', 'pinned-process'];

const usedBytesOf = ({ usedBytes }: MeasuredProcess): number => usedBytes;

/** What the plan's steps leave out. A save dumps a task and tries a restore, which takes as long as a move, and then stores it. */
function parkingSeconds(
  moved: readonly number[],
  saved: readonly number[],
  model: PlannerPolicy['migration'],
): number {
  const savedBytes = saved.reduce((sum, bytes) => sum + bytes, 0);
  return (
    PARKING_SECONDS +
    migrationCost([...moved, ...saved], 0, 0, model).seconds +
    savedBytes / SAVED_BYTES_PER_SECOND
  );
}

/** By DRVM id, the checks that its primary has made. */
export type TaskChecks = ReadonlyMap<string, readonly (MoveCheck & { pid: number; user?: string })[]>;
export type Owners = ReadonlyMap<string, { tenant: string; owner: string | null }>;

/** A check that was just made replaces what an earlier move has found. */
function withChecks(seen: Observation, checks: TaskChecks, without: PreviewOptions['without']): Observation {
  const processes = [...seen.processes].map(([drvmId, all]) => {
    const checked = all
      .filter(({ pid }) => !without?.get(drvmId)?.includes(pid))
      .map((process) => {
        const check = checks.get(drvmId)?.find(({ pid }) => pid === process.pid);
        if (check === undefined) return process;
        return {
          ...process,
          pinned: check.obstacle === null ? undefined : localize(check.obstacle as Localizable),
        };
      });
    return [drvmId, checked] as const;
  });
  return { ...seen, processes: new Map(processes) };
}

/** What the nodes that take over a DRVM's slice gain. */
export type Gains = { node: string; cpuMilli: number; memoryMiB: number }[];

export interface PreviewOptions extends DrainMeasures {
  /** By DRVM id, the pids of tasks that are taken to have ended. */
  without?: ReadonlyMap<string, readonly number[]>;
}

interface PreviewInput extends PreviewOptions {
  checks: TaskChecks;
  owners: Owners;
  /** These ask the primary of a DRVM that would leave the node. */
  unfitJobsOf(drvmId: string, gains: Gains): Promise<UnfitJob[]>;
  queuePlanOf(slice: Emptying): Promise<JobDrainPlan | null>;
}

export async function previewDrain(
  observed: Observation,
  policy: PlannerPolicy,
  nodeId: string,
  { checks, owners, unfitJobsOf, queuePlanOf, without, saveJobs, suspend }: PreviewInput,
): Promise<DrainPreviewView> {
  const seen = withChecks(observed, checks, without);
  const { name: node, slices } = seen.nodes.find(({ id }) => id === nodeId)!;
  const wish = { kind: 'drain', nodeId, remove: false, saveJobs, suspend } as const;
  const { steps, rejected } = clusterPlan(seen, policy, wish, true);
  // As in the drain itself, a pinned task does not change what becomes of a slice without room.
  const parkings = parkingStepsOf(clusterPlan(withoutPins(seen), policy, wish, true).steps);
  const here = new Set(slices.flatMap(({ drvmId, parking }) => (parking ? [] : drvmId)));
  /** The planner's moves that a DRVM's queue replaces with its own. */
  const replaced = new Set<ClusterPlanStep>();
  let seconds = 0;
  const describing = seen.drvms
    .filter(({ id }) => here.has(id))
    .map(async (drvm) => {
      const { id, name, state, dvos } = drvm;
      const parked = parkings.find(({ drvmId }) => drvmId === id);
      const isSuspended = parked?.parking === 'suspend';
      const asksQueue = parked !== undefined && !isSuspended && plansOwnDrain(seen, drvm);
      const planned = steps.flatMap((step) =>
        'to' in step && step.drvmId === id && step.from === node ? step : [],
      );
      const reasons = rejected.filter(({ what }) => what.split(/[@/]/, 1)[0] === name);
      const slice = { drvmId: id, nodeId, node, saves: parked?.parking === 'save' };
      const isUndivided =
        !parked && planned.length === 0 && reasons.some(({ rule = '' }) => PINNED_RULES.includes(rule));
      let queue = asksQueue || (isUndivided && plansOwnDrain(seen, drvm)) ? await queuePlanOf(slice) : null;
      // That slice stays for another reason than the tasks that the queue cannot place.
      if (queue && isUndivided) queue = { ...queue, waits: [] };
      const moves = asksQueue ? [] : planned;
      if (asksQueue) for (const move of planned) replaced.add(move);
      const whole = moves.find((move) => 'isPart' in move && !move.isPart);
      const model = modelFor({ pauseCost: seen.pauseCosts?.get(dvos) }, policy.migration);
      const processes = (seen.processes.get(id) ?? []).filter((process) => process.node === node);
      const isUnpinned = (pid: number): boolean => !processes.some((each) => each.pid === pid && each.pinned);
      const queueMoves = queue?.moves.filter(({ pid }) => isUnpinned(pid)) ?? [];
      const tasks = processes.map(({ pid, command, usedBytes, pinned }) => {
        const move =
          queueMoves.find((each) => each.pid === pid) ??
          moves.find((each) => ('pid' in each ? each.pid === pid : each.pids.includes(pid))) ??
          whole;
        const check = checks.get(id)?.find((each) => each.pid === pid);
        const wait = pinned === undefined ? queue?.waits.find((each) => each.pid === pid) : undefined;
        const obstacle = pinned ?? wait?.reason ?? null;
        return {
          pid,
          command,
          user: check?.user ?? null,
          to: move?.to ?? null,
          isSaved:
            obstacle === null &&
            (isSuspended || (queue?.saves.some(({ pids }) => pids.includes(pid)) ?? false)),
          pauseMs: move ? migrationCost([usedBytes], 0, 0, model).pauseMs : null,
          isChecked: check !== undefined,
          obstacle,
          obstacleText: check?.obstacle ?? wait?.reasonText ?? obstacle,
        };
      });
      const moved = processes.filter(({ pid }) => queueMoves.some((move) => move.pid === pid));
      if (isUndivided && moved.length > 0)
        seconds += migrationCost(moved.map(usedBytesOf), 0, 0, model).seconds;
      if (parked) {
        const saved = isSuspended
          ? processes.map(usedBytesOf)
          : (queue?.saves ?? []).flatMap(({ pids, bytes }) => pids.map(() => bytes / pids.length));
        seconds += parkingSeconds(moved.map(usedBytesOf), saved, model);
      }
      const isEmptied = parked && (queue || !asksQueue) && tasks.every(({ obstacle }) => obstacle === null);
      const stays = !whole && !isEmptied;
      const gains = moves.flatMap((move) =>
        'isPart' in move
          ? {
              node: move.to,
              cpuMilli: Math.round(move.ceiling.cpu * 1_000),
              memoryMiB: move.ceiling.memoryMiB,
            }
          : [],
      );
      return {
        id,
        name,
        tenant: '',
        owner: null,
        ...owners.get(id),
        state,
        to: [...new Set([...moves, ...queueMoves].map(({ to }) => to))],
        stays,
        parking: parked?.parking,
        savedJobs: (queue?.saves ?? []).map(({ pids: _, ...job }) => job),
        reasons: stays ? reasons : [],
        outages: [...moves, ...(parked ? [parked] : [])].flatMap(({ outages = [] }) => outages),
        tasks,
        unfitJobs: checks.has(id) ? await unfitJobsOf(id, gains) : [],
      };
    });
  const drvms = (await Promise.all(describing)).sort(
    (a, b) => Number(b.stays) - Number(a.stays) || a.name.localeCompare(b.name),
  );
  for (const step of steps) if ('seconds' in step && !replaced.has(step)) seconds += step.seconds;
  return { node, isComplete: drvms.every(({ stays }) => !stays), seconds, drvms };
}
