/** `job.planDrain`: asks the nodes what keeps tasks from moving or being saved, and gives the planner its input. */
import { type JobDrainPlan, type Localizable, msg, revive, taskAddress, textFields } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { planEmptying, planForcedEmptying, type TaskGroup } from '@drvs/policy';
import { logFailure } from '../../../driver/log-failure.js';
import type { Params } from '../../../driver/methods.js';
import { callPeer, type Result } from '../../migration/peer-methods.js';
import { HOLDS_LOCK } from '../../migration/saved-tasks.js';
import { forEach } from '../../migration/several-tasks.js';
import type { JobDeps } from '../job-deps.js';
import type { Job } from '../records/job-record.js';
import { allTasksOf } from '../running/job-tasks.js';
import type { CapacityDeps } from '../scheduling/capacity.js';
import type { Scheduling } from '../scheduling/scheduling.js';
import { freeRooms, groupsOn } from '../scheduling/task-groups.js';
import { type JobSaves } from './job-save.js';

/** For all checks together. A task that was not checked counts as movable. */
const CHECK_TIMEOUT_MS = 15_000;

export type DrainDeps = CapacityDeps & JobDeps & { saves: JobSaves; scheduling: Scheduling };

/** By pid. */
type Checks = Map<number, Result<'migration.check'>>;

/** Only the tasks that a plan would touch are checked, so it plans again until all of those have been. */
export async function planDrain(deps: DrainDeps, params: Params<'job.planDrain'>): Promise<JobDrainPlan> {
  const { table, peers, jobs } = deps;
  const deadline = new Deadline(CHECK_TIMEOUT_MS);
  const checks: Checks = new Map();
  if (table.alive().some(({ record }) => record.reservation?.scratchMiB)) await jobs.scratch.refresh();
  for (;;) {
    const plan = planWith(deps, params, checks);
    if (params.isForced) return plan;
    const touched = [
      ...[...plan.moves, ...plan.waits].map(({ pid }) => pid),
      ...plan.saves.flatMap(({ pids }) => pids),
    ];
    const unchecked = touched.filter((pid) => !checks.has(pid)).map((pid) => table.known(pid));
    if (unchecked.length === 0 || deadline.hasPassed) return plan;
    await forEach(unchecked, async ({ pid, state, index, identity }) => {
      checks.set(pid, { obstacle: null });
      if (state !== 'running' || deadline.hasPassed) return;
      await callPeer(
        peers,
        index,
        'migration.check',
        { task: identity },
        { timeoutMs: deadline.remainingMs },
      ).then((check) => checks.set(pid, check), logFailure(`checking whether task ${pid} can move`));
    });
  }
}

function planWith(
  deps: DrainDeps,
  { node, saves, targets, isForced }: Params<'job.planDrain'>,
  checks: Checks,
): JobDrainPlan {
  const { jobs, scheduling } = deps;
  const running = scheduling.running();
  const rooms = freeRooms(deps, [...running, ...scheduling.claims.arrivals(running, node)]).filter(
    (room) => room.node !== node && (targets?.includes(room.node) ?? true),
  );
  // A job that is being saved moves nowhere, so the caller joins that save.
  const saving = running.flatMap(({ id }) => (deps.saves.isSaving(jobs.table.find(id)!) ? id : []));
  const groups = groupsOn(deps, node).map((group) => ({
    ...group,
    excludedNodes: saving.includes(group.job ?? 0) ? rooms.map((room) => room.node) : group.excludedNodes,
    obstacle: moveObstacleOf(deps, group, checks)?.toString(),
  }));
  const unsavable = new Map(
    saves ? running.map(({ id }) => [id, saveObstacleOf(deps, jobs.table.find(id)!, checks)]) : [],
  );
  const savable = running
    .filter(({ id }) => saves && !unsavable.get(id))
    .map(({ id, parts }) => ({
      id,
      parts,
      bytes: allTasksOf(deps, jobs.table.find(id)!).reduce((sum, { memoryBytes }) => sum + memoryBytes, 0),
    }));
  const plan = isForced
    ? planForcedEmptying(
        { groups, rooms },
        targets?.find((name) => !rooms.some((room) => room.node === name)),
      )
    : planEmptying({ groups, rooms, savable });
  const reasonOf = (group: TaskGroup): Localizable => {
    const isRestricted = rooms.some((room) => group.excludedNodes?.includes(room.node));
    const noRoom =
      targets?.length === 0
        ? 'no other node has a compatible CPU'
        : isRestricted
          ? msg`no other slice that its job may use has room for it`
          : 'no other slice has room for it';
    const cause = unsavable.get(group.job ?? 0);
    return (
      moveObstacleOf(deps, group, checks) ??
      (cause ? msg`${noRoom}, and its job cannot be saved: ${cause}` : noRoom)
    );
  };
  return {
    moves: plan.moves.flatMap(({ group, to }) => group.pids.map((pid) => ({ pid, to }))),
    saves: plan.saves.map(({ id, bytes }) => {
      const job = jobs.table.find(id)!;
      const pids = allTasksOf(deps, job).map(({ pid }) => pid);
      return { job: id, name: job.name, user: jobs.table.submissionOf(job).user, pids, bytes };
    }),
    waits: plan.waits.flatMap((group) =>
      group.pids.map((pid) => ({ pid, ...textFields('reason', reasonOf(group)) })),
    ),
  };
}

function moveObstacleOf(
  { table, jobs }: DrainDeps,
  group: TaskGroup,
  checks: Checks,
): Localizable | undefined {
  const job = jobs.table.find(group.job ?? 0);
  if (job && job.state !== 'RUNNING') return 'its job is ending';
  if (group.pids.some((pid) => table.known(pid).destination !== undefined)) return 'it is moving';
  return reportedObstacle(group.pids, checks);
}

function saveObstacleOf(deps: DrainDeps, job: Job, checks: Checks): Localizable | undefined {
  if (job.state !== 'RUNNING') return 'it is ending';
  const pids = allTasksOf(deps, job).map(({ pid }) => pid);
  if (pids.some((pid) => checks.get(pid)?.holdsLocks)) return HOLDS_LOCK;
  return (
    reportedObstacle(pids, checks) ?? deps.saves.obstacleOf(job) ?? connectionObstacle(deps, pids, checks)
  );
}

/** A scheduler such as Dask's drops a worker that is silent for minutes, and the worker then exits. */
function connectionObstacle(
  { table }: DrainDeps,
  pids: readonly number[],
  checks: Checks,
): Localizable | undefined {
  const addresses = new Set(pids.flatMap((pid) => checks.get(pid)?.tcpPeers ?? []));
  if (addresses.size === 0) return undefined;
  const peer = table.alive().find(({ pid, slot }) => addresses.has(taskAddress(slot)) && !pids.includes(pid));
  return peer && msg`it has a TCP connection to task ${peer.pid}, outside the job`;
}

function reportedObstacle(pids: readonly number[], checks: Checks): Localizable | undefined {
  const [obstacle] = pids.flatMap((pid) => checks.get(pid)?.obstacle ?? []);
  return obstacle && revive(obstacle);
}
