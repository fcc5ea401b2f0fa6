/** The tasks and free room of slices, in the queue's terms. */
import { type NodeAmounts, occupy, type RunningJob, type TargetRoom, type TaskGroup } from '@drvs/policy';
import type { Task } from '../../../supervisor/primary/task.js';
import type { JobDeps } from '../job-deps.js';
import { type CapacityDeps, jobSlices } from './capacity.js';
import { NodeRules } from './node-rules.js';

const MIB = 1_048_576;

/** The tasks on a node, each with the containers that it has there. */
export function groupsOn(deps: JobDeps<'table' | 'spec' | 'peers'>, node: string): TaskGroup[] {
  const { table, jobs } = deps;
  const rules = new NodeRules(deps);
  const rootOf = (task: Task): Task => {
    const caller = table.find(task.record.container?.caller ?? 0);
    return caller ? rootOf(caller) : task;
  };
  const here = table.alive().filter(({ state, record }) => state !== 'lost' && record.node === node);
  return [...Map.groupBy(here, rootOf)].map(([root, tasks]) => {
    const job = jobs.table.find(root.record.job ?? 0);
    const { isExclusive, excludedNodes } =
      (job && rules.requestsOf(job, jobs.table.submissionOf(job))[0]) ?? {};
    const reservation = tasks.includes(root) ? root.record.reservation : undefined;
    const need: NodeAmounts = {
      node,
      cpus: reservation?.cpus ?? 0,
      memoryMiB:
        reservation?.memoryMiB ?? Math.ceil(tasks.reduce((sum, task) => sum + task.memoryBytes, 0) / MIB),
      gpus: reservation?.gpus.length ?? 0,
      scratchMiB: tasks.reduce((sum, { record }) => sum + (record.reservation?.scratchMiB ?? 0), 0),
    };
    const pids = tasks.map(({ pid }) => pid).sort((a, b) => a - b);
    return { pids, need, job: job?.id, isExclusive, excludedNodes };
  });
}

/** What the open slices have left beside these jobs, and beside the reservations that are active or about to be. */
export function freeRooms(
  deps: CapacityDeps & JobDeps,
  running: readonly RunningJob[],
  { includesClosed = false } = {},
): TargetRoom[] {
  const rooms = jobSlices(deps).flatMap(({ isOpen, offered, keptMiB }) =>
    isOpen || includesClosed
      ? { ...offered, keptMiB, scratchMiB: deps.jobs.scratch.offeredMiB(offered.node), parts: 0 }
      : [],
  );
  for (const { parts } of running) occupy(rooms, parts);
  occupy(rooms, deps.jobs.reservedRooms);
  return rooms;
}
