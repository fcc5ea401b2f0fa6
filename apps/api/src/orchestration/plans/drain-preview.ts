/** What a drain would do to each DRVM and task of a node.  */
import {
  type DrainPreviewView,
  type Localizable,
  localize,
  type MoveCheck,
  type UnfitJob,
} from '@drvs/contracts';
import { migrationCost, modelFor, type PlannerPolicy } from '@drvs/policy';
import { clusterPlan } from './cluster-plan.js';
import type { Observation } from './live-state.service.js';

/** By DRVM id, the checks that its primary has made. */
export type TaskChecks = ReadonlyMap<string, readonly (MoveCheck & { pid: number; user?: string })[]>;
export type Owners = ReadonlyMap<string, { tenant: string; owner: string | null }>;

/** A check that was just made replaces what an earlier move has found. */
function withChecks(seen: Observation, checks: TaskChecks): Observation {
  const processes = [...seen.processes].map(([drvmId, all]) => {
    const checked = all.map((process) => {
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

/** @param unfitJobsOf asks the primary of a DRVM that would leave the node */
export async function previewDrain(
  observed: Observation,
  policy: PlannerPolicy,
  nodeId: string,
  checks: TaskChecks,
  owners: Owners,
  unfitJobsOf: (drvmId: string, gains: Gains) => Promise<UnfitJob[]>,
): Promise<DrainPreviewView> {
  const seen = withChecks(observed, checks);
  const { name: node, slices } = seen.nodes.find(({ id }) => id === nodeId)!;
  const { steps, rejected, cost } = clusterPlan(seen, policy, { kind: 'drain', nodeId, remove: false }, true);
  const here = new Set(slices.map(({ drvmId }) => drvmId));
  const describing = seen.drvms
    .filter(({ id }) => here.has(id))
    .map(async ({ id, name, state, dvos }) => {
      const moves = steps.flatMap((step) =>
        'to' in step && step.drvmId === id && step.from === node ? step : [],
      );
      const whole = moves.find((move) => 'isPart' in move && !move.isPart);
      const model = modelFor({ pauseCost: seen.pauseCosts?.get(dvos) }, policy.migration);
      const tasks = (seen.processes.get(id) ?? [])
        .filter((process) => process.node === node)
        .map(({ pid, command, memoryBytes, pinned }) => {
          const move =
            moves.find((each) => ('pid' in each ? each.pid === pid : each.pids.includes(pid))) ?? whole;
          const check = checks.get(id)?.find((each) => each.pid === pid);
          return {
            pid,
            command,
            user: check?.user ?? null,
            to: move?.to ?? null,
            pauseMs: move ? migrationCost([memoryBytes], 0, 0, model).pauseMs : null,
            isChecked: check !== undefined,
            obstacle: pinned ?? null,
            obstacleText: check?.obstacle ?? pinned ?? null,
          };
        });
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
        to: [...new Set(moves.map(({ to }) => to))],
        stays: whole === undefined,
        reasons: whole ? [] : rejected.filter(({ what }) => what.split(/[@/]/, 1)[0] === name),
        outages: moves.flatMap(({ outages = [] }) => outages),
        tasks,
        unfitJobs: checks.has(id) ? await unfitJobsOf(id, gains) : [],
      };
    });
  const drvms = (await Promise.all(describing)).sort(
    (a, b) => Number(b.stays) - Number(a.stays) || a.name.localeCompare(b.name),
  );
  return { node, isComplete: drvms.every(({ stays }) => !stays), seconds: cost.seconds, drvms };
}
