/** The variables and file names of a job. */

import { resolve } from 'node:path/posix';
import { TASK_UID, taskAddress } from '@drvs/contracts';
import { formatCounts, formatHosts } from '../commands/ranges.js';
import type { JobDeps } from '../job-deps.js';
import { hostOf, type Job, partitionNamesOf, qosOf, type Submission } from '../records/job-record.js';

/** The shared account. */
export const TASK_USER = 'user';
/** Slurm expects a job without a limit to end after a year. */
const UNLIMITED_SECONDS = 365 * 86_400;

export const definedOf = (
  variables: Readonly<Record<string, string | number | undefined>>,
): Record<string, string> =>
  Object.fromEntries(
    Object.entries(variables).flatMap(([name, value]) => (value === undefined ? [] : [[name, `${value}`]])),
  );

/**
 * By part, how many ranks `mpirun` starts by default. A job that has not stated a number gets as many as fit its CPUs.
 * @param stated the variables that repeat the job's options
 */
export function slotsOfParts(job: Job, stated: Readonly<Record<string, string>> | undefined): number[] {
  return job.run!.parts.map(({ ranks, cpus }) =>
    stated === undefined || 'SLURM_NTASKS' in stated
      ? ranks
      : Math.max(ranks, Math.floor(cpus / (Number(stated.SLURM_CPUS_PER_TASK) || 1))),
  );
}

/** Its nodes are the host names of its tasks, which stay valid when those move. */
export function jobEnvironment(
  { jobs, table, spec }: JobDeps<'table' | 'spec'>,
  job: Job,
  stated?: Readonly<Record<string, string>>,
): Record<string, string> {
  const submission = jobs.table.submissionOf(job);
  const { request, account, owner } = submission;
  const array = submission.array?.whole ?? submission.array;
  const { parts, key, startedAt } = job.run!;
  const startSeconds = Math.floor(startedAt / 1_000);
  const hosts = formatHosts(parts.map(hostOf));
  return definedOf({
    SLURM_JOB_ID: job.id,
    SLURM_JOBID: job.id,
    SLURM_JOB_NAME: job.submittedName ?? job.name,
    SLURM_JOB_USER: owner?.name ?? TASK_USER,
    SLURM_JOB_UID: owner?.uid ?? TASK_UID,
    SLURM_JOB_GID: owner?.gid ?? TASK_UID,
    SLURM_JOB_QOS: qosOf(submission),
    SLURM_JOB_PARTITION: partitionNamesOf(job, submission)[0],
    SLURM_JOB_ACCOUNT: account,
    SLURM_JOB_RESERVATION: job.reservation,
    SLURM_JOB_START_TIME: startSeconds,
    SLURM_JOB_END_TIME: startSeconds + (job.limitSeconds ?? UNLIMITED_SECONDS),
    SLURM_CLUSTER_NAME: spec().drvmName,
    SLURM_JOB_NODELIST: hosts,
    SLURM_NODELIST: hosts,
    SLURM_JOB_NUM_NODES: parts.length,
    SLURM_NNODES: parts.length,
    SLURM_JOB_CPUS_PER_NODE: formatCounts(parts.map(({ cpus }) => cpus)),
    SLURM_TASKS_PER_NODE: formatCounts(slotsOfParts(job, stated)),
    SLURM_MEM_PER_NODE: request.memoryPerCpuMiB ? undefined : parts[0]!.memoryMiB,
    SLURM_MEM_PER_CPU: request.memoryPerCpuMiB,
    SLURM_RESTART_COUNT: job.restarts,
    SLURM_ARRAY_JOB_ID: array && job.submission,
    SLURM_ARRAY_TASK_ID: job.indexes?.[0],
    SLURM_ARRAY_TASK_COUNT: array?.count,
    SLURM_ARRAY_TASK_MIN: array?.min,
    SLURM_ARRAY_TASK_MAX: array?.max,
    SLURM_ARRAY_TASK_STEP: array?.step,
    DRVS_JOB_KEY: key,
    DRVS_JOB_HOSTS: parts
      .map((part) => ` ${hostOf(part)}=${taskAddress(table.known(part.pid).slot)}`)
      .join(''),
  });
}

/** A task has only its own GPUs, so they are numbered from 0. */
export function partEnvironment(job: Job, position: number): Record<string, string> {
  const part = job.run!.parts[position]!;
  const gpus = Array.from({ length: part.gpus }, (_, number) => number).join(',') || undefined;
  return definedOf({
    SLURMD_NODENAME: hostOf(part),
    SLURM_CPUS_ON_NODE: part.cpus,
    SLURM_GPUS_ON_NODE: part.gpus || undefined,
    SLURM_JOB_GPUS: gpus,
    CUDA_VISIBLE_DEVICES: gpus,
  });
}

export interface RankPlace {
  step: number;
  rank: number;
  /** Its position among the step's nodes. */
  node: number;
  host: string;
}

/** Fills in the placeholders of `sbatch`'s file names. Those that are not known yet stay. */
export function expandPattern(
  pattern: string,
  job: Job,
  { owner }: Pick<Submission, 'owner'>,
  place?: RankPlace,
): string {
  if (pattern.includes('\\')) return pattern.replace(/\\(.?)/g, '$1');
  const isOne = (job.indexes?.length ?? 1) === 1;
  const values: Record<string, string | number | undefined> = {
    '%': '%',
    A: job.submission,
    // Slurm's value outside an array.
    a: isOne ? (job.indexes?.[0] ?? 4_294_967_294) : undefined,
    J: place ? `${job.id}.${place.step}` : job.id,
    j: job.id,
    N: place?.host ?? (job.run && hostOf(job.run.parts[0]!)),
    n: place?.node ?? 0,
    s: place?.step ?? 'batch',
    t: place?.rank ?? 0,
    u: owner?.name ?? TASK_USER,
    x: job.submittedName ?? job.name,
  };
  return pattern.replace(/%(\d*)(.)/g, (whole, width: string, letter: string) => {
    const value = values[letter] ?? whole;
    return typeof value === 'number' ? `${value}`.padStart(Math.min(10, Number(width)), '0') : value;
  });
}

/** A requeued job's output `NAME` starts afresh, and `.NAME` with this suffix has the last run's. No `*` matches that. */
export const earlierRunSuffix = ({ id, restarts }: Job): string => `.job${id}.run${restarts}`;

/** The files of a batch job's streams. */
export function filesOf(
  job: Job,
  submission: Submission,
): Record<'stdin' | 'stdout' | 'stderr', string> | undefined {
  const {
    kind,
    cwd,
    array,
    stdin = '/dev/null',
    stdout = array ? 'slurm-%A_%a.out' : 'slurm-%j.out',
    stderr = stdout,
  } = submission;
  const pathOf = (pattern: string): string => resolve(cwd, expandPattern(pattern, job, submission));
  return kind === 'batch'
    ? { stdin: pathOf(stdin), stdout: pathOf(stdout), stderr: pathOf(stderr) }
    : undefined;
}
