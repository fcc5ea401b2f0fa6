import type { JobPart } from '@drvs/policy';
import type { Task } from '../../../supervisor/primary/task.js';
import type { TaskTable } from '../../../supervisor/primary/task-table.js';
import { recordMove, recordUse } from '../accounting/job-profile.js';
import type { JobDeps } from '../job-deps.js';
import { elapsedMsOf, type Job, sizeOf } from '../records/job-record.js';

/** By part. A failover may have lost a task that had not started. */
export const tasksOf = (table: TaskTable, { id, run }: Job): (Task | undefined)[] =>
  (run?.parts ?? []).map(({ pid }) => {
    const task = table.find(pid);
    return task?.record.job === id ? task : undefined;
  });

/** As last measured. The count of a task begins again after a move. */
export const memoryKillsOf = (table: TaskTable, job: Job): number =>
  tasksOf(table, job).reduce((sum, task) => sum + (task?.usage?.memoryKills ?? 0), 0);

/** A task, its containers, and theirs. */
export const withContainers = (deps: { table: TaskTable }, task: Task): Task[] => [
  task,
  ...deps.table.containersOf(task.pid).flatMap((container) => withContainers(deps, container)),
];

/** With their containers. The script's task is first. */
export const allTasksOf = (deps: { table: TaskTable }, job: Job): Task[] =>
  tasksOf(deps.table, job).flatMap((task) => (task ? withContainers(deps, task) : []));

/** What a job that has started needs on each node. Each container has a scratch disk of its own. */
export function heldPartsOf({ jobs, table }: JobDeps<'table'>, job: Job): (JobPart & { pid: number })[] {
  const { scratchMiB } = jobs.table.submissionOf(job).request;
  return job.run!.parts.map((part) => {
    const task = table.find(part.pid);
    return {
      ...part,
      node: task?.record.node ?? part.node,
      scratchMiB: scratchMiB && scratchMiB * (task ? withContainers({ table }, task).length : 1),
    };
  });
}

/** Notes where a job is and what it uses, and stops its clock while it cannot run. */
export function measure({ jobs, table, files }: JobDeps<'table' | 'files'>, job: Job): void {
  const run = job.run!;
  const tasks = tasksOf(table, job).filter((task) => task !== undefined);
  const charged = tasks.flatMap((task) => [task, ...table.containersOf(task.pid)]);
  const sum = (of: (task: Task) => number): number => charged.reduce((all, task) => all + of(task), 0);
  for (const part of run.parts) {
    const node = tasks.find(({ pid }) => pid === part.pid)?.record.node ?? part.node;
    if (node !== part.node) recordMove(run, elapsedMsOf(job), part.node, node);
    part.node = node;
  }
  if (job.state === 'RUNNING' && tasks.some(({ usage }) => usage)) {
    const used = {
      cpus: sum(({ cpus }) => cpus ?? 0),
      memoryMiB: sum(({ memoryBytes }) => memoryBytes) / 2 ** 20,
    };
    if (recordUse(run, elapsedMsOf(job), used, sizeOf(job, jobs.table.submissionOf(job))))
      jobs.table.saveLater(job);
  }
  run.cpuMs = Math.max(run.cpuMs, Math.round(sum(({ record, usage }) => record.cpuMs + (usage?.cpuMs ?? 0))));
  run.peakBytes = Math.max(
    run.peakBytes,
    sum(({ memoryBytes }) => memoryBytes),
  );
  run.kernelPeakBytes = Math.max(
    run.kernelPeakBytes ?? 0,
    sum(({ peakBytes }) => peakBytes),
  );
  run.isBraked = charged.some(({ record }) => record.isBraked) || undefined;
  run.isHalted = charged.some(({ record }) => record.isHalted) || undefined;
  // With its clock stopped, the job of whoever filled the disk would keep its room from colleagues for ever.
  const isInTheWay = (): boolean =>
    jobs.isContended && files.usage.isOverLimit(jobs.table.submissionOf(job).owner?.uid);
  const isPaused =
    run.isHalted ||
    (run.isBraked && !isInTheWay()) ||
    charged.some(
      ({ state, record }) => state === 'migrating' || record.suspended || record.queued?.checkpoint,
    );
  if (isPaused === (run.pausedAt !== undefined)) return;
  run.pausedMs += Date.now() - (run.pausedAt ?? Date.now());
  run.pausedAt = isPaused ? Date.now() : undefined;
  jobs.table.saveLater(job);
}
