/** The actions with which `srun` starts the ranks of a step. */
import { resolve } from 'node:path/posix';
import { taskAddress } from '@drvs/contracts';
import { shareEnvironment, unchangedShareVariables } from '../../supervisor/primary/site-environment.js';
import { formatCounts, formatHosts } from '../jobs/commands/ranges.js';
import { JobError } from '../jobs/job-error.js';
import { hostOf, type Job, SSH_STEP, type Step } from '../jobs/records/job-record.js';
import { type Actions, type Child, forkAll, setAll } from '../jobs/running/actions.js';
import {
  earlierRunSuffix,
  expandPattern,
  partEnvironment,
  type RankPlace,
} from '../jobs/running/job-environment.js';
import { isLauncherVariable, mpiServerRequest, UNTIL_SERVED } from '../jobs/running/mpi-variables.js';
import { cpusOfStep, MPI_LAUNCHER, memoryLimitOfStep } from '../jobs/running/steps.js';
import type { GuestInvocation, SlurmDeps } from './invocation.js';
import { exported } from './job-options.js';
import { propagatedLimits } from './limits.js';
import type { Programs } from './multi-prog.js';
import { type Options, oneOf, parseCount, parsed } from './options.js';
import { askAboutStep } from './step-follow.js';

interface Rank extends RankPlace {
  /** Of the job. */
  part: number;
  /** Its position among the ranks there. */
  local: number;
}

/** @throws JobError */
export function launchStep(
  deps: SlurmDeps,
  job: Job,
  step: Step,
  options: Options,
  invocation: GuestInvocation,
  command: string[] | Programs,
  servesMpi: boolean,
): Actions {
  const submission = deps.jobs.table.submissionOf(job);
  const ranks = ranksOf(
    job,
    step,
    options.get('distribution') ?? invocation.env.SLURM_DISTRIBUTION ?? 'block',
  );
  const isRemote = ({ host }: Rank): boolean => host !== hostOf(invocation);
  if (
    submission.kind !== 'interactive' &&
    !(submission.kind === 'batch' && job.run!.servesSteps) &&
    ranks.some((rank) => rank.part === 0 && isRemote(rank))
  )
    throw new JobError('this job takes no steps from outside its first task');
  const isTerminal = options.has('pty');
  const mode = parsed(options, 'open-mode', oneOf('append', 'truncate')) ?? submission.openMode ?? 'truncate';
  const keeps = mode === 'truncate' && job.restarts ? `${job.run!.startedAt}${earlierRunSuffix(job)}` : '';
  const width = String(ranks.length - 1).length;
  const { env, user } = invocation;
  const kept = exported(options, env, { ...deps.launcher.defaultEnvironment(user), PATH: env.PATH ?? '' });
  const defaults = unchangedShareVariables({ ...env, ...kept });
  const idsByPart = new Map(
    [...Map.groupBy(ranks, ({ part }) => part)].map(([part, there]) => [
      part,
      there.map(({ rank }) => rank).join(),
    ]),
  );
  const folder = resolve(invocation.cwd, options.get('chdir') ?? '.');
  const run = (words: string[]): Actions => ['cd', folder, 'umask', `${invocation.umask}`, 'exec', ...words];
  const [ownRuns, commonRun] = Array.isArray(command)
    ? [[], run(command)]
    : [command.commandsOf(ranks.length).map(run), []];
  // The id of a task, in place of a file name, shows only that task's stream.
  const shownRanks = [options.get('output'), options.get('error') ?? options.get('output')].map((text) =>
    ranks.find(({ rank }) => `${rank}` === text),
  );
  const outputs = new Map(options);
  for (const [position, name] of ['output', 'error'].entries())
    if (shownRanks[position]) outputs.set(name, 'all');
  const children = ranks.map((rank): Child => {
    const expand = (pattern: string): string => expandPattern(pattern, job, submission, rank);
    const isShown = !isTerminal || rank.rank === 0;
    const label = options.has('label')
      ? `${String(rank.rank).padStart(width)}: `
      : ranks.length > 1
        ? ''
        : null;
    return {
      before: outputsOf(expand, outputs, invocation.cwd, mode[0] + keeps),
      label: isTerminal ? null : label,
      own: [
        ...(isShown
          ? inputOf(expand, rank, options.get('input'))
          : ['open', '0', 'r', '/dev/null', 'open', '1', 'a', '/dev/null', 'merge']),
        ...shownRanks.flatMap((shown, position) =>
          shown && shown !== rank ? ['open', `${position + 1}`, 'a', '/dev/null'] : [],
        ),
        ...setAll(shareOf(job, step, rank, defaults)),
        ...setAll(rankEnvironment(job, step, rank, submission.request.gpusPerRank)),
        ...setAll(memoryLimitOf(job, step, rank)),
        ...setAll({ SLURM_GTIDS: idsByPart.get(rank.part) }),
        ...(isRemote(rank) ? ['on', rank.host, isTerminal && isShown ? '1' : '0'] : []),
        ...(ownRuns[rank.rank] ?? []),
      ],
    };
  });
  const following = askAboutStep('srun', job.id, step.token, 0);
  const killsOnFailure =
    (options.get('kill-on-bad-exit') ?? invocation.env.SLURM_KILL_BAD_EXIT ?? '0') !== '0';
  const waitSeconds = parsed(options, 'wait', parseCount) ?? parseCount(env.SLURM_WAIT ?? '');
  const address = taskAddress(deps.table.known(invocation.pid).slot);
  const hosts = ranks.map(({ host }) => host);
  return [
    ...setAll(stepEnvironment(job, step, options, env, kept)),
    ...setAll({ SLURM_LAUNCH_NODE_IPADDR: address, SLURM_SRUN_COMM_HOST: address, SLURM_TASK_PID: '' }),
    ...Object.keys(env).flatMap((name) => (isLauncherVariable(name) ? ['unset', name] : [])),
    ...setAll(servesMpi ? mpiServerRequest(address, hosts) : {}),
    ...setAll(servesMpi && ranks.length > 1 && !MPI_LAUNCHER.test(step.name) ? UNTIL_SERVED : {}),
    ...(killsOnFailure ? ['kill-on-failure'] : []),
    ...(waitSeconds ? ['wait', `${waitSeconds}`] : []),
    ...(isTerminal && isRemote(ranks[0]!) ? ['raw'] : []),
    ...forkAll(children, following, commonRun),
  ];
}

function ranksOf(job: Job, step: Step, distribution: string): Rank[] {
  const method = step.layout ? 'arbitrary' : /^(\*|block|cyclic)(?:[:,]|$)/.exec(distribution)?.[1];
  if (method === undefined)
    throw new JobError(`--distribution=${distribution.slice(0, 60)} is not supported by DRVS`);
  const used = [...step.ranks.keys()].filter((part) => step.ranks[part]! > 0);
  const ranks = used.flatMap((part, node) =>
    Array.from({ length: step.ranks[part]! }, (_, local) => ({
      step: step.number!,
      part,
      node,
      local,
      host: hostOf(job.run!.parts[part]!),
    })),
  );
  if (step.layout) {
    const byPart = Map.groupBy(ranks, ({ part }) => part);
    const laidOut = step.layout.map((part) => byPart.get(part)!.shift()!);
    return laidOut.map((each, rank) => ({ ...each, rank }));
  }
  if (method === 'cyclic') ranks.sort((a, b) => a.local - b.local);
  return ranks.map((each, rank) => ({ ...each, rank }));
}

function outputsOf(
  expand: (pattern: string) => string,
  options: Options,
  cwd: string,
  mode: string,
): Actions {
  const [stdout, stderr = stdout] = ['output', 'error'].map((name) => {
    const pattern = options.get(name);
    if (pattern === undefined || pattern === 'all') return undefined;
    // In Slurm, srun itself opens a file that all tasks share.
    const folder = /%\d*[tnN]/.test(pattern) ? options.get('chdir') : undefined;
    return pattern === 'none' ? '/dev/null' : resolve(cwd, folder ?? '.', expand(pattern));
  });
  return [stdout, stderr].flatMap((path, position) =>
    path === undefined ? [] : ['open', `${position + 1}`, mode, path],
  );
}

/** `--input` is `all`, `none`, the one rank that gets it, or a file. */
function inputOf(expand: (pattern: string) => string, rank: Rank, input = 'all'): Actions {
  if (input === 'all' || input === String(rank.rank)) return [];
  return ['open', '0', 'r', /^(none|\d+)$/.test(input) ? '/dev/null' : expand(input)];
}

function stepEnvironment(
  job: Job,
  step: Step,
  options: Options,
  env: GuestInvocation['env'],
  kept: GuestInvocation['env'],
): Record<string, string | number | undefined> {
  const parts = job.run!.parts.filter((_, position) => step.ranks[position]! > 0);
  const ranks = step.ranks.reduce((sum, count) => sum + count, 0);
  const counts = formatCounts(step.ranks.filter((count) => count > 0));
  const changed = Object.keys({ ...env, ...kept }).filter(
    (name) => kept[name] !== env[name] && (name in kept || !/^(SLURM|DRVS)_/.test(name)),
  );
  return {
    ...Object.fromEntries(changed.map((name) => [name, kept[name]])),
    ...(!options.has('preserve-env') && {
      SLURM_NTASKS: ranks,
      SLURM_NPROCS: ranks,
      SLURM_NNODES: parts.length,
      // An MPI launcher takes this for the slots of the job.
      ...(!MPI_LAUNCHER.test(step.name) && step.name !== SSH_STEP && { SLURM_TASKS_PER_NODE: counts }),
    }),
    ...(options.has('ntasks-per-node') && { SLURM_NTASKS_PER_NODE: options.get('ntasks-per-node') }),
    ...(options.has('job-name') && step.name !== SSH_STEP && { SLURM_JOB_NAME: step.name }),
    ...propagatedLimits(options, env),
    TMPDIR: kept.TMPDIR ?? '/tmp',
    ...(options.has('cpus-per-task') && { SLURM_CPUS_PER_TASK: step.cpusPerRank }),
    ...(options.has('unbuffered') && { PYTHONUNBUFFERED: 1 }),
    SLURM_STEP_ID: step.number,
    SLURM_STEPID: step.number,
    SLURM_STEP_NODELIST: formatHosts(parts.map(hostOf)),
    SLURM_STEP_NUM_NODES: parts.length,
    SLURM_STEP_NUM_TASKS: ranks,
    SLURM_STEP_TASKS_PER_NODE: counts,
  };
}

/** For native/step-memory.c. */
function memoryLimitOf(job: Job, step: Step, { part }: Rank): Record<string, number> {
  const limitMiB = memoryLimitOfStep(job, step, part);
  return limitMiB && step.memoryTag ? { DRVS_STEP_MEMORY: limitMiB * 1_048_576 + step.memoryTag } : {};
}

/** @param names those that the user has not set */
function shareOf(job: Job, step: Step, { part }: Rank, names: string[]): Record<string, string | undefined> {
  const memoryMiB = memoryLimitOfStep(job, step, part) ?? job.run!.parts[part]!.memoryMiB;
  const share = shareEnvironment({
    cpuMilli: (step.threads?.[part] ?? step.cpusPerRank) * 1_000,
    memoryLimitBytes: Math.floor(memoryMiB / step.ranks[part]!) * 1_048_576,
  });
  return Object.fromEntries(names.map((name) => [name, share[name]]));
}

function rankEnvironment(
  job: Job,
  step: Step,
  { part, rank, local, node }: Rank,
  gpusOfJobRank = 0,
): Record<string, string | number> {
  const { gpus: count } = job.run!.parts[part]!;
  const gpus = step.gpus?.[part] ?? Array.from({ length: count }, (_, gpu) => gpu);
  const isLikeJob = !step.gpus && gpusOfJobRank * step.ranks[part]! === count;
  const each = step.gpusPerRank ?? (isLikeJob ? gpusOfJobRank : 0);
  return {
    ...partEnvironment(job, part),
    SLURM_CPUS_ON_NODE: cpusOfStep(job, step, part),
    ...(count > 0 && {
      SLURM_GPUS_ON_NODE: gpus.length,
      SLURM_STEP_GPUS: gpus.join(','),
      CUDA_VISIBLE_DEVICES: (each > 0 ? gpus.slice(local * each, (local + 1) * each) : gpus).join(','),
    }),
    SLURM_PROCID: rank,
    SLURM_LOCALID: local,
    SLURM_NODEID: node,
  };
}
