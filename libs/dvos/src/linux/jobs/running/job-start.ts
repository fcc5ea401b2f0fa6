/** Starts a job's tasks. None gets its command before the job is stored as running, so no later primary starts it again unknowingly. */
import { randomUUID } from 'node:crypto';
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import type { JobPart } from '@drvs/policy';
import { logFailure } from '../../../driver/log-failure.js';
import type { Command } from '../../../supervisor/init/command.js';
import { jobLauncherEnvironment } from '../../../supervisor/init/settings.js';
import type { Task } from '../../../supervisor/primary/task.js';
import { requireInherited } from '../../activated-environments.js';
import { shellOfScript } from '../../environment-commands.js';
import type { JobDeps } from '../job-deps.js';
import { setDetail } from '../records/job-detail.js';
import type { Payload } from '../records/job-payloads.js';
import { holdForOwner, hostOf, type Job, repeats } from '../records/job-record.js';
import { type CapacityDeps, jobSlices, misfitOf } from '../scheduling/capacity.js';
import { gpuTypeOf } from '../scheduling/gpu-types.js';
import { NodeRules } from '../scheduling/node-rules.js';
import { kindOf } from '../scheduling/quick-failures.js';
import type { StartFailures } from '../scheduling/start-failures.js';
import { ACTIONS_PROGRAM, createFile } from './actions.js';
import { endJob } from './job-end.js';
import {
  definedOf,
  earlierRunSuffix,
  filesOf,
  jobEnvironment,
  partEnvironment,
  slotsOfParts,
} from './job-environment.js';
import { type MailDeps, mailAbout } from './job-mail.js';

/** In the task's own memory. Scripts often empty /tmp. */
const SCRIPT = '/dev/shm/slurm_script';
const HOST_FILE = '/dev/shm/slurm_hosts';
const notStarted = ({ texts }: DrvsError): Localizable => msg`it could not be started: ${texts.message}`;
/** The job's script is unusable, which waiting does not change. */
const LASTING_CODES = ['Internal', 'StorageDamaged', 'MigrationFailed', 'PayloadTooLarge', 'InvalidInput'];

export type StartDeps = MailDeps &
  CapacityDeps &
  JobDeps<'tasks' | 'launcher' | 'files' | 'signal' | 'people' | 'slice'>;

/** Blames one node for the error that is its cause. */
class NodeRefusal extends Error {
  constructor(
    readonly node: string,
    cause: unknown,
  ) {
    super(`${node} did not start a task`, { cause });
  }
}

/** Checks what a start needs on any node, before room is kept for the job. A failure counts as that of a start. */
export async function checkStart(deps: StartDeps, job: Job, failures: StartFailures): Promise<void> {
  const { owner } = deps.jobs.table.submissionOf(job);
  try {
    await deps.files.requireRoom();
    if (owner && deps.people.hasSiteAccounts) await deps.slice.agent('account.resolve', { name: owner.name });
  } catch (error) {
    if (job.state === 'PENDING')
      failures.note(job, allNodesOf(deps), notStarted(DrvsError.from(error)), false);
  }
}

const allNodesOf = ({ peers }: StartDeps): string[] => peers.all().map(({ nodeName }) => nodeName);

export function startJob(
  deps: StartDeps,
  job: Job,
  { parts, partition }: { parts: readonly JobPart[]; partition?: string },
  failures: StartFailures,
): void {
  const tasks = parts.map((part) => taskFor(deps, job, part));
  const placed = parts.map((part, position) => ({ ...part, pid: tasks[position]!.pid }));
  job.run = {
    key: randomUUID(),
    partition,
    startedAt: Date.now(),
    pausedMs: 0,
    steps: [],
    nextStep: 0,
    servesSteps: true,
    cpuMs: 0,
    peakBytes: 0,
    parts: placed,
  };
  job.state = 'RUNNING';
  if (job.notBefore !== undefined || job.detailCode === 'not-started') {
    job.notBefore = undefined;
    setDetail(job, undefined);
  }
  const starting = (): Promise<void> =>
    launch(deps, job, tasks).then(
      () =>
        failures.clear(
          job,
          parts.map(({ node }) => node),
        ),
      (error: unknown) => putBack(deps, job, tasks, error, failures),
    );
  deps.jobs.whileBusy([job], starting).catch(logFailure(`starting job ${job.id}`));
}

/** The keys of free GPUs, of the types that the scheduler has chosen. */
function gpuKeysFor(deps: StartDeps, { node, gpus, gpuTypes = {} }: JobPart): string[] {
  if (gpus === 0) return [];
  const { freeGpus } = jobSlices(deps).find(({ size }) => size.node === node)!;
  return Object.entries(gpuTypes).flatMap(([type, count]) =>
    freeGpus.filter((key) => gpuTypeOf(deps.spec().linux, node, key) === type).slice(0, count),
  );
}

function taskFor(deps: StartDeps, job: Job, part: JobPart): Task {
  const { node, cpus, memoryMiB, scratchMiB } = part;
  const { table, jobs, peers } = deps;
  const index = peers.indexOf(node);
  const preemptibleJob = jobs.table.submissionOf(job).isPreemptible ? job.id : undefined;
  const place = {
    index,
    node,
    job: job.id,
    reservation: { cpus, memoryMiB, gpus: gpuKeysFor(deps, part), scratchMiB, preemptibleJob },
  };
  if (job.pid === undefined) {
    const { user, personId, owner, service } = jobs.table.submissionOf(job);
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
      service: service?.name,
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
  requireInherited(deps.spec().linux, jobs.table.submissionOf(job));
  await files.requireRoom();
  const blame =
    ({ record }: Task) =>
    (error: unknown): never => {
      throw new NodeRefusal(record.node, error);
    };
  const payload = kind === 'interactive' ? undefined : await jobs.table.payloads.read(id);
  const server = {
    argv: [ACTIONS_PROGRAM, 'serve'],
    env: { DRVS_JOB_KEY: job.run!.key },
    cwd: '/',
    stdin: false,
  };
  const start = async (task: Task, command: Command): Promise<void> => {
    if (task.state === 'starting') await launcher.launch(task, command).catch(blame(task));
  };
  await Promise.all(others.map((task) => start(task, server)));
  head.record.queued = undefined;
  await start(head, payload ? commandOf(deps, job, payload) : server);
  if (kind === 'batch' && others.length === 0)
    jobs.quickFailures.noteStart(kindOf(job, jobs.table.submissionOf(job)), head.record.node);
  mailAbout(deps, job, 'BEGIN');
}

function commandOf(deps: StartDeps, job: Job, { script, umask = 0o022, ...command }: Payload): Command {
  const submission = deps.jobs.table.submissionOf(job);
  // Such a job outlives the version of the software environment with which it was submitted.
  if (repeats(submission))
    command.env = { ...deps.launcher.defaultEnvironment(submission.user), ...command.env };
  if (script === undefined) return command;
  const { stdin, stdout, stderr } = filesOf(job, submission)!;
  const mode = submission.openMode === 'append' ? 'a' : job.restarts ? `k${earlierRunSuffix(job)}` : 't';
  const stated = submission.isResized ? undefined : command.env;
  const slots = slotsOfParts(job, stated);
  const hosts = job.run!.parts.map((part, position) => `${hostOf(part)} slots=${slots[position]}\n`).join('');
  const actions = [
    createFile(SCRIPT, Buffer.from(script, 'base64')),
    createFile(HOST_FILE, Buffer.from(hosts)),
    ['umask', `${umask}`, 'cd', command.cwd, 'open', '0', 'r', stdin, 'open', '1', mode, stdout],
    stderr === stdout ? ['merge'] : ['open', '2', mode, stderr],
    ['exec', ...shellOfScript(Buffer.from(script, 'base64'), deps.spec().linux), SCRIPT, ...command.argv],
  ];
  const { ranks, cpusPerRank } = submission.request;
  const env = definedOf({
    ...command.env,
    ...jobLauncherEnvironment(command.env, HOST_FILE),
    ...jobEnvironment(deps, job, stated),
    ...(submission.isResized && {
      SLURM_NTASKS: ranks,
      SLURM_NPROCS: ranks,
      SLURM_CPUS_PER_TASK: cpusPerRank,
    }),
    ...partEnvironment(job, 0),
    SLURM_NODEID: 0,
    SLURM_PROCID: 0,
    SLURM_LOCALID: 0,
    SLURM_GTIDS: 0,
    SLURM_TASK_PID: '',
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
  failures: StartFailures,
): Promise<void> {
  deps.signal.throwIfAborted();
  const refusal = error instanceof NodeRefusal ? error : undefined;
  const failure = DrvsError.from(refusal?.cause ?? error);
  const { code } = failure;
  const detail = notStarted(failure);
  for (const task of tasks) {
    if (task.record.queued) deps.tasks.lose(task, String(detail));
    else deps.tasks.abort(task, String(detail));
  }
  if (job.run!.stop) return;
  // A node also fails to start a preemptible job if its loan is taken back meanwhile.
  const isLasting =
    LASTING_CODES.includes(code) && !(refusal && deps.jobs.table.submissionOf(job).isPreemptible);
  const isRefused = refusal !== undefined && !['NodeUnreachable', 'ContainerUnreachable'].includes(code);
  if (!isLasting) failures.note(job, refusal ? [refusal.node] : allNodesOf(deps), detail, isRefused);
  if (job.pid !== undefined && tasks[0]!.state === 'ended') return;
  const { table, scratch } = deps.jobs;
  const submission = table.submissionOf(job);
  Object.assign(job, { state: 'PENDING', run: undefined });
  setDetail(job, detail, 'not-started');
  const tried = failures.of(job).map(({ node }) => node);
  const hasNoNodeLeft =
    isRefused &&
    new NodeRules(deps)
      .requestsOf(job, submission)
      .every((request) =>
        misfitOf(deps, scratch, { ...request, excludedNodes: [...(request.excludedNodes ?? []), ...tried] }),
      );
  const givesUp = isLasting || (hasNoNodeLeft && failures.keepsFailing(job));
  // Somebody waits at a terminal, and would not see a hold.
  if (submission.kind === 'interactive' && (givesUp || (hasNoNodeLeft && code === 'NotAllowed')))
    return endJob(deps, job, 'FAILED');
  const alike = table.membersOf(job.submission).filter(({ state, run }) => state === 'PENDING' && !run);
  const held = givesUp ? alike : [];
  for (const each of held) holdForOwner(each, detail, 'not-started');
  await table.save(job, ...held);
}
