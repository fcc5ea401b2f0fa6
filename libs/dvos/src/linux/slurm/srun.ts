/** `srun` runs a step of the job that it is in. Outside a job it asks for one first, as `salloc` does. */

import { basename } from 'node:path/posix';
import { logFailure } from '../../driver/log-failure.js';
import { jobLauncherEnvironment } from '../../supervisor/init/settings.js';
import { JobError } from '../jobs/job-error.js';
import { elapsedMsOf, hostOf, type Job, type Step } from '../jobs/records/job-record.js';
import { type Actions, forkAll, setAll } from '../jobs/running/actions.js';
import { jobEnvironment } from '../jobs/running/job-environment.js';
import { memoryKillsOf } from '../jobs/running/job-tasks.js';
import {
  allotmentOf,
  freeMemoryTag,
  MPI_LAUNCHER,
  placeStep,
  roomsOf,
  runningSteps,
  type StepRoom,
} from '../jobs/running/steps.js';
import { useHostFile } from './host-file.js';
import { optionsOfVariables, override, readWithVariables } from './input-variables.js';
import { type GuestInvocation, type SlurmCommand, type SlurmDeps, SUCCESS } from './invocation.js';
import {
  JOB_OPTIONS,
  newJobOf,
  noticeLines,
  optionEnvironment,
  parseLimit,
  REFUSED_JOB_OPTIONS,
  requireUnicode,
  STREAM_OPTIONS,
  textOf,
} from './job-options.js';
import { readPrograms } from './multi-prog.js';
import { OptionReader, type Options, parsed } from './options.js';
import { askAboutStep } from './step-follow.js';
import { launchStep } from './step-launch.js';
import { requireHardwareOfStep, stepRequestOf } from './step-request.js';

const SRUN = new OptionReader(
  'srun [OPTION...] COMMAND [ARGUMENT...]',
  `label|l unbuffered|u pty mpi= kill-on-bad-exit|K? wait|W= overlap overcommit|O exact relative|r= jobid= cpu-bind|cpu_bind= preserve-env|E
   disable-status|X quit-on-interrupt external-launcher multi-prog ${STREAM_OPTIONS} ${JOB_OPTIONS}`,
  {
    refused: `${REFUSED_JOB_OPTIONS} bcast? immediate|I? prolog= epilog= task-prolog= task-epilog= het-group= test-only`,
    endsAtOperand: true,
    exitCode: 255,
  },
);
const SALLOC = new OptionReader('salloc [OPTION...] [COMMAND [ARGUMENT...]]', `no-shell ${JOB_OPTIONS}`, {
  refused: `${REFUSED_JOB_OPTIONS} immediate|I? overcommit|O kill-command|K?`,
  endsAtOperand: true,
  exitCode: 255,
});
/** When `srun` asks for a job of its own, these describe that job, and its step has all of it. */
const OF_ALLOCATION = ['exclusive', 'gres', 'gpus', 'gpus-per-node', 'mem', 'mem-per-cpu'];
const MAX_RUNNING_STEPS = 256;
const ANNOUNCE_WAIT_MS = 500;

export const srun: SlurmCommand = async (deps, invocation) => {
  const { options: own, operands: command } = readWithVariables(SRUN, invocation, 'srun', 'srunOwn');
  const id = own.get('jobid') ?? invocation.env.SLURM_JOB_ID;
  const options =
    id === undefined ? override(optionsOfVariables(SRUN, invocation.env, 'srunOutsideJob'), own) : own;
  if (options.get('mpi') === 'list')
    return { lines: ['MPI plugin types are...', '\tnone', '\tpmi2', '\tpmix'] };
  if (command.length === 0)
    throw new JobError('No command given to execute.', { prefix: 'NAME: fatal: ', exitCode: 1 });
  requireUnicode(invocation.args);
  const isMpi = servesMpi(options, invocation);
  const hosts = await useHostFile(options, invocation);
  if (hosts && !options.has('ntasks')) options.set('ntasks', String(hosts.length));
  const programs = options.has('multi-prog') ? await readPrograms(invocation, command) : undefined;
  if (
    programs?.count &&
    !options.has('ntasks') &&
    !options.has('ntasks-per-node') &&
    !invocation.env.SLURM_NTASKS
  )
    options.set('ntasks', String(programs.count));
  const { job, env } =
    id === undefined
      ? await allocate(deps, options, invocation, basename(command[0]!))
      : ownJob(deps, id, invocation);
  try {
    if (id !== undefined) requireHardwareOfStep(deps, job, options);
    const inJob = { ...invocation, env: { ...invocation.env, ...env } };
    const step = await stepOf(
      deps,
      job,
      id === undefined ? new Map([...options].filter(([name]) => !OF_ALLOCATION.includes(name))) : options,
      inJob,
      textOf(options, 'job-name') ??
        basename(command[0]!)
          .slice(0, 100)
          .replace(/\p{Cc}/gu, '?'),
      hosts,
    );
    const actions = launchStep(deps, job, step, options, inJob, programs ?? command, isMpi);
    await storeStep(deps, job, step, invocation);
    return [...enter(env, invocation), ...actions];
  } catch (error) {
    if (!(error instanceof JobError)) throw error;
    if (job.run) job.run.steps = job.run.steps.filter(({ token }) => token !== invocation.token);
    if (id === undefined) deps.runs.stop(job, 'FAILED', error.message);
    throw error;
  }
};

export const salloc: SlurmCommand = async (deps, invocation) => {
  const { options, operands } = readWithVariables(SALLOC, invocation, 'salloc');
  requireUnicode(invocation.args);
  await useHostFile(options, invocation);
  const name = options.has('no-shell') ? 'no-shell' : 'interactive';
  const { job, env } = await allocate(deps, options, invocation, name);
  const granted = ['err', options.has('quiet') ? '' : `salloc: Granted job allocation ${job.id}\n`];
  if (options.has('no-shell')) {
    job.run!.isDetached = true;
    await deps.whileUnderWay(() => deps.jobs.table.save(job).catch(logFailure('storing an allocation')));
    return [...granted, ...SUCCESS];
  }
  const step = { ...newStep(invocation), isQuiet: options.has('quiet') || undefined };
  await storeStep(deps, job, step, invocation);
  const command = operands.length > 0 ? operands : [invocation.env.SHELL ?? '/bin/sh'];
  return [
    ...granted,
    ...enter(env, invocation),
    ...forkAll(
      [{ label: null, own: ['cd', options.get('chdir') ?? '.'] }],
      askAboutStep('salloc', job.id, step.token, 0),
      ['exec', ...command],
    ),
  ];
};

const enter = (env: Record<string, string>, invocation: GuestInvocation): Actions =>
  setAll({ ...jobLauncherEnvironment(invocation.env), ...env });

/** Every protocol is served at once, as nothing tells which library a rank will load. */
function servesMpi(options: Options, { env }: GuestInvocation): boolean {
  const given = new Map([['mpi', options.get('mpi') ?? env.SLURM_MPI_TYPE ?? '']]);
  const parseType = (text: string): string | null =>
    /^(|none|pmi2|pmix(_v\d)?|openmpi)$/.test(text) ? text : null;
  return parsed(given, 'mpi', parseType) !== 'none';
}

/** @returns also the variables that a caller outside the job lacks */
function ownJob(
  deps: SlurmDeps,
  id: string,
  { env, user }: GuestInvocation,
): { job: Job; env: Record<string, string> } {
  const { table } = deps.jobs;
  const job = /^\d+_\d+$/.test(id) ? table.select(id)[0]?.job : table.find(Number(id));
  if (!job?.run || job.endedAt) throw new JobError(`Slurm job ${id} has expired or does not exist`);
  if (job.run.key === env.DRVS_JOB_KEY) return { job, env: {} };
  if (table.submissionOf(job).user !== user)
    throw new JobError(`Access/permission denied: job ${id} is not yours`);
  if (job.state !== 'RUNNING' || deps.jobs.isBusy(job)) throw new JobError(`Slurm job ${id} is not running`);
  return { job, env: jobEnvironment(deps, job) };
}

/** Waits until the job runs. */
async function allocate(
  deps: SlurmDeps,
  options: Options,
  invocation: GuestInvocation,
  name: string,
): Promise<{ job: Job; env: Record<string, string> }> {
  const { jobs } = deps;
  const { token, signal } = invocation;
  const request = newJobOf(deps, options, invocation, name, 'interactive');
  request.submission.callerPid = invocation.pid;
  const say = (key: string, text: string): void => invocation.say(key, options.has('quiet') ? '' : text);
  say('notices', noticeLines(invocation.name, request.submission));
  const job = await deps.whileUnderWay(() => jobs.submit(request));
  const waitsSinceMs = performance.now();
  await deps.callers.wait(
    token,
    () => job.state !== 'PENDING' || performance.now() - waitsSinceMs > ANNOUNCE_WAIT_MS,
    signal,
  );
  if (job.state === 'PENDING')
    say('queued', `${invocation.name}: job ${job.id} queued and waiting for resources\n`);
  await deps.callers.wait(token, () => job.state !== 'PENDING' && !jobs.isBusy(job), signal);
  if (job.state !== 'RUNNING')
    throw new JobError(`Job allocation ${job.id} has been revoked${job.detail ? `: ${job.detail}` : ''}`);
  const stated = optionEnvironment(options, request.submission, invocation.cwd);
  return {
    job,
    env: {
      ...stated,
      ...jobEnvironment(deps, job, stated),
      SLURM_SUBMIT_HOST: hostOf(invocation),
    },
  };
}

const newStep = ({ token, pid }: GuestInvocation): Step => ({
  token,
  callerPid: pid,
  name: '',
  ranks: [],
  cpusPerRank: 0,
  isOverlapping: true,
  isMpi: false,
  startedAt: Date.now(),
  signals: [],
});

/** Waits until the job has CPUs, memory and GPUs for a step, and takes them. */
async function stepOf(
  deps: SlurmDeps,
  job: Job,
  options: Options,
  invocation: GuestInvocation,
  name: string,
  hosts: readonly string[] | undefined,
): Promise<Step> {
  const run = job.run!;
  const { token, signal, env } = invocation;
  const known = run.steps.find((step) => step.token === token);
  if (known) return known;
  const asked = stepRequestOf(job, options, env, hosts);
  // These daemons divide their threads among their ranks.
  if (MPI_LAUNCHER.test(name)) asked.usesAllCpus = ['orted', 'prted', 'hydra_pmi_proxy'].includes(name);
  else asked.isWhole = asked.usesAllCpus;
  const refuse = (cause: string): JobError =>
    new JobError(`Unable to create step for job ${job.id}: ${cause}`);
  const all = (): StepRoom[] =>
    roomsOf(job, true).map((room) =>
      options.has('overcommit') ? { ...room, cpus: asked.ranks * asked.cpusPerRank } : room,
    );
  const withoutGpus = { ...asked, gpusPerPart: undefined, gpusPerRank: undefined };
  if (placeStep({ ...withoutGpus, memoryMiB: undefined, memoryPerCpuMiB: undefined }, all()) === null)
    throw refuse('More processors requested than permitted');
  if (placeStep(withoutGpus, all()) === null)
    throw refuse(
      `Memory required by task is not available\nThe job has ${run.parts[0]!.memoryMiB}M on its first node. Ask for less in srun, or for more in the job.`,
    );
  if (placeStep(asked, all()) === null)
    throw refuse(
      'Invalid generic resource (gres) specification\nThe step asks for more GPUs than its job has.',
    );
  // A step within a step, such as the daemons of mpirun, would wait for its own parent.
  const isOverlapping =
    options.has('overlap') || options.has('overcommit') || 'SLURM_OVERLAP' in env || 'SLURM_STEP_ID' in env;
  const heir = { ...asked, gpusPerRank: deps.jobs.table.submissionOf(job).request.gpusPerRank };
  const inheritsGpus =
    (asked.gpusPerPart ?? asked.gpusPerRank) === undefined &&
    !isOverlapping &&
    !MPI_LAUNCHER.test(name) &&
    placeStep(heir, all()) !== null;
  const request = inheritsGpus ? heir : asked;
  const rooms = (): StepRoom[] => (isOverlapping ? all() : roomsOf(job, false));
  const limitSeconds = parsed(options, 'time', parseLimit);
  const isOver = (): boolean => job.run !== run || run.stop !== undefined;
  const place = (): number[] | null =>
    runningSteps(job).length < MAX_RUNNING_STEPS ? placeStep(request, rooms()) : null;
  const waitsForWhole =
    request.isWhole || runningSteps(job).some((step) => step.isWhole && !step.isOverlapping);
  if (!isOverlapping && waitsForWhole && !options.has('quiet') && !isOver() && place() === null)
    invocation.say(
      'busy',
      `srun: Job ${job.id} step creation temporarily disabled, retrying (Requested nodes are busy). Steps share a node only with --exact, -c or --overlap.\n`,
    );
  while (!isOver() && place() === null)
    await deps.callers.wait(token, () => isOver() || place() !== null, signal);
  if (isOver()) throw refuse('Job/step already completing or completed');
  const deadlineMs = limitSeconds ? elapsedMsOf(job) + limitSeconds * 1_000 : undefined;
  const step = {
    ...newStep(invocation),
    name,
    number: run.nextStep++,
    ...allotmentOf(request, rooms(), place()!),
    layout: request.layout && [...request.layout],
    memoryTag: request.memoryMiB || request.memoryPerCpuMiB ? freeMemoryTag(job) : undefined,
    earlierMemoryKills: memoryKillsOf(deps.table, job) || undefined,
    isOverlapping,
    deadlineMs,
  };
  run.steps.push(step);
  return step;
}

async function storeStep(deps: SlurmDeps, job: Job, step: Step, { signal }: GuestInvocation): Promise<void> {
  const { steps } = job.run!;
  if (!steps.some(({ token }) => token === step.token)) steps.push(step);
  await deps.callers.wait(step.token, () => true, signal);
  // A full pool must not fail a job that runs.
  await deps.whileUnderWay(() => deps.jobs.table.save(job).catch(logFailure('storing a job step')));
}
