import { type ApplicationJob, builtInApplication, type JobRequest } from '@drvs/contracts';
import type { Command } from '../../../supervisor/init/command.js';
import type { Task, TaskRequest } from '../../../supervisor/primary/task.js';
import { JobError } from '../job-error.js';
import type { Jobs } from '../jobs.js';
import { type CapacityDeps, defaultMemoryPerCpuMiB } from '../scheduling/capacity.js';
import { isWithinShare } from '../scheduling/queue-room.js';
import { TASK_USER } from './job-environment.js';

/** Each holds one of the DRVM's addresses while it waits. */
const MAX_QUEUED_RUNS = 1_000;
const MAX_NAME_CHARACTERS = 100;

/** `drvs run --cpu --memory`, or an application as a job: makes a new task wait in the queue. It has its pid meanwhile, so a client can attach to it. */
export async function queueRun(
  deps: CapacityDeps & { jobs: Jobs },
  task: Task,
  { node, user = TASK_USER, application = '', applicationJob, ...asked }: TaskRequest,
  command: Command,
): Promise<void> {
  const { jobs, table } = deps;
  const { argv, env, cwd, stdin, terminals } = command;
  const { minutes, project, partition } = applicationJob ?? {};
  const queued = table.alive().filter(({ record }) => record.queued);
  const own = queued.filter(({ record }) => record.user === task.record.user).length;
  if (!isWithinShare(MAX_QUEUED_RUNS, own + 1, queued.length - own))
    throw new JobError(
      `${own} of your runs are waiting already, and ${queued.length} in all. Submit a job array instead.`,
      {
        code: 'InsufficientResources',
      },
    );
  task.state = 'lost';
  task.record.queued = {};
  await table.save(task);
  const builtIn = asked.siteApplication ? undefined : builtInApplication(application);
  const request = {
    ...runRequestOf(deps, applicationJob ?? asked, builtIn?.memoryMiB),
    nodes: node === null ? undefined : [node],
  };
  const { id } = await jobs.submit(
    {
      submission: {
        kind: 'run',
        user,
        personId: asked.personId,
        account: project,
        partitions: partition ? [partition] : undefined,
        request,
        cwd,
      },
      job: {
        name: task.command.slice(0, MAX_NAME_CHARACTERS).replace(/\p{Cc}/gu, ' '),
        pid: task.pid,
        limitSeconds: minutes && minutes * 60,
      },
      payload: { argv: [...argv], env, cwd, stdin, terminals: terminals && [...terminals] },
    },
    asked.signal,
  );
  task.record.job = id;
  await table.save(task);
}

/** The request of a job that is one command. @param leastMiB raises the default memory */
export const runRequestOf = (
  deps: CapacityDeps,
  { cpus = 1, memoryMiB, gpus, partition }: ApplicationJob,
  leastMiB = 0,
): JobRequest => ({
  ranks: 1,
  cpusPerRank: cpus,
  minParts: 1,
  maxParts: 1,
  memoryMiB: memoryMiB ?? Math.max(cpus * defaultMemoryPerCpuMiB(deps, partition), leastMiB),
  gpus: gpus || undefined,
});
