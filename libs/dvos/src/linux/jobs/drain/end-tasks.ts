/** `job.endTasksOn`: ends what a drain could neither move nor save before its limit. */
import { msg } from '@drvs/contracts';
import type { Params } from '../../../driver/methods.js';
import { changeJobs } from '../commands/job-control.js';
import type { JobDeps } from '../job-deps.js';
import type { Runs } from '../running/runs.js';

/** Between SIGTERM and SIGKILL, for a task outside jobs. */
const GRACE_MS = 30_000;

/** Resolves when the tasks outside jobs have ended. One with `--restart` or a checkpoint continues on another node. */
export async function endTasksOn(
  deps: JobDeps<'table' | 'tasks'> & { runs: Pick<Runs, 'stop'> },
  { node, pids }: Params<'job.endTasksOn'>,
): Promise<void> {
  const { table, tasks, jobs, runs } = deps;
  const ending = table.alive().filter(({ pid, record }) => record.node === node && pids.includes(pid));
  const reason = msg`ended for the maintenance of ${node}`;
  const running = new Set(ending.flatMap(({ record }) => jobs.table.find(record.job ?? 0) ?? []));
  await changeJobs(
    deps,
    [...running].filter(({ run }) => run && !run.stop).map((job) => ({ job })),
    (job) =>
      jobs.table.submissionOf(job).mayRequeue
        ? runs.stop(job, 'PENDING', msg`requeued for the maintenance of ${node}`)
        : runs.stop(job, 'CANCELLED', reason),
  );
  const others = ending.filter(({ record }) => record.job === undefined);
  await Promise.all(others.map((task) => tasks.giveUp(task, String(reason), GRACE_MS)));
}
