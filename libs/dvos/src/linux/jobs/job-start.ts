/** Starts a job's tasks. None gets its command before the job is stored as running, so no later primary starts it again unknowingly. */
import { randomUUID } from 'node:crypto';
import { DrvsError } from '@drvs/contracts';
import type { JobPart } from '@drvs/policy';
import { logFailure } from '../../driver/log-failure.js';
import type { Command } from '../../supervisor/init/command.js';
import { jobLauncherEnvironment } from '../../supervisor/init/settings.js';
import type { Task } from '../../supervisor/primary/task.js';
import { ACTIONS_PROGRAM, createFile } from './actions.js';
import { type CapacityDeps, jobSlices } from './capacity.js';
import type { JobDeps } from './job-deps.js';
import { definedOf, filesOf, jobEnvironment, partEnvironment } from './job-environment.js';
import { type MailDeps, mailAbout } from './job-mail.js';
import type { Payload } from './job-payloads.js';
import { hostOf, type Job } from './job-record.js';

/** In the task's own memory. Scripts often empty /tmp. */
const SCRIPT = '/dev/shm/slurm_script';
const HOST_FILE = '/dev/shm/slurm_hosts';
/** After a start has failed. */
const RETRY_MS = 10_000;

export type StartDeps = MailDeps &
  CapacityDeps &
  JobDeps<'tasks' | 'launcher' | 'files' | 'signal' | 'resumeSaved'>;
/** Keeps jobs off a node until that time. */
type Avoid = (node: string, until: number) => void;

export function startJob(deps: StartDeps, job: Job, parts: readonly JobPart[], avoid: Avoid): void {
  const tasks = parts.map((part) => taskFor(deps, job, part));
  const placed = parts.map((part, position) => ({ ...part, pid: tasks[position]!.pid }));
  job.run = {
    key: randomUUID(),
    startedAt: Date.now(),
    pausedMs: 0,
    steps: [],
    nextStep: 0,
    servesSteps: true,
    cpuMs: 0,
    peakBytes: 0,
    ...job.run,
    parts: placed,
  };
  job.state = 'RUNNING';
  if (job.notBefore !== undefined) Object.assign(job, { notBefore: undefined, detail: undefined });
  const starting = (): Promise<void> =>
    launch(deps, job, tasks).catch((error: unknown) => putBack(deps, job, tasks, error, avoid));
  deps.jobs.whileBusy([job], starting).catch(logFailure(`starting job ${job.id}`));
}

function taskFor(deps: StartDeps, job: Job, { node, cpus, memoryMiB, gpus }: JobPart): Task {
  const { table, jobs, peers } = deps;
  const index = peers.indexOf(node);
  const free = gpus > 0 ? jobSlices(deps).find((slice) => slice.index === index)!.freeGpus : [];
  const { scratchMiB } = jobs.table.submissionOf(job).request;
  const place = {
    index,
    node,
    job: job.id,
    reservation: { cpus, memoryMiB, gpus: free.slice(0, gpus), scratchMiB },
  };
  if (job.pid === undefined) {
    const { user, personId, owner } = jobs.table.submissionOf(job);
    return table.add({
      ...place,
      user,
      personId,
      account: owner,
      ppid: 0,
      command: `job ${jobs.table.nameOf(job)}: ${job.name}`,
      startedAt: Date.now(),
      cpuMs: 0,
      isSilent: true,
    });
  }
  const task = table.known(job.pid);
  Object.assign(task.record, place);
  task.state = 'starting';
  return task;
}

async function launch(deps: StartDeps, job: Job, tasks: readonly Task[]): Promise<void> {
  const { jobs, launcher, files } = deps;
  const [head, ...others] = tasks as [Task, ...Task[]];
  const { kind, id } = jobs.table.submissionOf(job);
  await jobs.table.save(job);
  await files.requireRoom();
  if (head.record.queued?.checkpoint) return deps.resumeSaved(head);
  const payload = kind === 'interactive' ? undefined : await jobs.table.payloads.read(id);
  const server = {
    argv: [ACTIONS_PROGRAM, 'serve'],
    env: { DRVS_JOB_KEY: job.run!.key },
    cwd: '/',
    stdin: false,
  };
  const start = async (task: Task, command: Command): Promise<void> => {
    if (task.state === 'starting') await launcher.launch(task, command);
  };
  await Promise.all(others.map((task) => start(task, server)));
  head.record.queued = undefined;
  await start(head, payload ? commandOf(deps, job, payload) : server);
  mailAbout(deps, job, 'BEGIN');
}

function commandOf(deps: StartDeps, job: Job, { script, umask = 0o022, ...command }: Payload): Command {
  if (script === undefined) return command;
  const submission = deps.jobs.table.submissionOf(job);
  const { stdin, stdout, stderr } = filesOf(job, submission)!;
  // The output of the run that was cut off says why this one began.
  const mode = (submission.openMode ?? (job.restarts ? 'append' : 'truncate'))[0]!;
  const hosts = job.run!.parts.map((part) => `${hostOf(part)} slots=${part.ranks}\n`).join('');
  const actions = [
    createFile(SCRIPT, Buffer.from(script, 'base64')),
    createFile(HOST_FILE, Buffer.from(hosts)),
    ['umask', `${umask}`, 'cd', command.cwd, 'open', '0', 'r', stdin, 'open', '1', mode, stdout],
    stderr === stdout ? ['merge'] : ['open', '2', mode, stderr],
    ['exec', SCRIPT, ...command.argv],
  ];
  const { ranks, cpusPerRank } = submission.request;
  const env = definedOf({
    ...command.env,
    ...jobLauncherEnvironment(command.env, HOST_FILE),
    ...jobEnvironment(deps, job),
    ...(submission.isResized && {
      SLURM_NTASKS: ranks,
      SLURM_NPROCS: ranks,
      SLURM_CPUS_PER_TASK: cpusPerRank,
    }),
    ...partEnvironment(job, 0),
    SLURM_NODEID: 0,
    SLURM_PROCID: 0,
    SLURM_LOCALID: 0,
    ENVIRONMENT: 'BATCH',
    HOSTNAME: hostOf(job.run!.parts[0]!),
    TMPDIR: command.env.TMPDIR ?? '/tmp',
    DRVS_JOB_SERVES: 1,
    ...(command.env.PBS_O_WORKDIR && {
      PBS_JOBID: job.id,
      PBS_JOBNAME: job.name,
      PBS_ARRAYID: job.indexes?.[0],
      PBS_ARRAY_INDEX: job.indexes?.[0],
    }),
  });
  return { argv: [ACTIONS_PROGRAM, ...actions.flat()], env, cwd: '/', stdin: false };
}

/** Its command has not run, so this is no restart. */
async function putBack(
  deps: StartDeps,
  job: Job,
  tasks: readonly Task[],
  error: unknown,
  avoid: Avoid,
): Promise<void> {
  deps.signal.throwIfAborted();
  const { code, message } = DrvsError.from(error);
  const detail = `it could not be started: ${message}`;
  for (const task of tasks) {
    if (task.record.queued) deps.tasks.lose(task, detail);
    else deps.tasks.abort(task, detail);
  }
  if (job.run!.stop || (job.pid !== undefined && tasks[0]!.state === 'ended')) return;
  // Its script or its checkpoint is unusable, which waiting does not change.
  const isLasting = [
    'Internal',
    'StorageDamaged',
    'MigrationFailed',
    'PayloadTooLarge',
    'InvalidInput',
  ].includes(code);
  const { table } = deps.jobs;
  const notBefore = Date.now() + RETRY_MS;
  if (!isLasting) for (const { node } of job.run!.parts) avoid(node, notBefore);
  Object.assign(job, { state: 'PENDING', detail, notBefore });
  if (!tasks[0]!.record.queued?.checkpoint) job.run = undefined;
  const alike = job.run ? [job] : table.membersOf(job.submission).filter(({ state }) => state === 'PENDING');
  const held = isLasting ? alike.map((each) => Object.assign(each, { isHeld: true, detail })) : [];
  await table.save(job, ...held);
}
