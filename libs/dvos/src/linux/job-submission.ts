/** Submissions through the API. They go through `sbatch`'s own code, as if from a new task. */

import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path/posix';
import { DrvsError, homeOf, type JobScript, MAX_JOB_SCRIPT_BYTES } from '@drvs/contracts';
import type { Params } from '../driver/methods.js';
import type { Parts } from '../supervisor/primary/parts.js';
import { denied } from './jobs/commands/job-rights.js';
import { formatIndexes } from './jobs/commands/ranges.js';
import { JobError } from './jobs/job-error.js';
import type { Payload } from './jobs/records/job-payloads.js';
import type { Job, Submission } from './jobs/records/job-record.js';
import { namesWholeArray } from './jobs/records/job-table.js';
import type { Invocation, SlurmDeps } from './slurm/invocation.js';
import { batchJobOf, requireOnlyOptions } from './slurm/sbatch.js';

type SubmitDeps = Parts<'files'> & SlurmDeps;
type Request = Params<'job.submit'>;
type JobArray = NonNullable<Submission['array']>;

/** @throws JobError */
export const submitJob = async (deps: SubmitDeps, request: Request, signal: AbortSignal): Promise<Job> =>
  (await repeatedJobOf(deps, request)) ?? submit(deps, request, invocationOf(deps, request), signal);

/** Asked first: a request that was accepted must not fail when it is repeated, as after its script was removed. */
const repeatedJobOf = ({ jobs }: SubmitDeps, request: Request): Promise<Job | undefined> =>
  jobs.submittedWith(tokenOf(request));

const tokenOf = ({ user, requestKey = randomUUID() }: Pick<Request, 'user' | 'requestKey'>): string =>
  `${user} ${requestKey}`;

/** Submits what an earlier job of the person was submitted with, less what `request` overrides. @throws JobError */
export async function submitLike(
  deps: SubmitDeps,
  earlier: Job,
  request: Params<'job.submitLike'>,
  signal: AbortSignal,
): Promise<Job> {
  const repeated = await repeatedJobOf(deps, request);
  if (repeated) return repeated;
  if (!isOwn(deps, earlier, request.user)) throw denied('only its owner can submit a job again');
  const { script, argv, env, cwd, umask, options } = await batchPayloadOf(deps, earlier);
  if (options === undefined)
    throw new JobError('The options of this job were not recorded', {
      hint: 'Submit its script as a new job.',
    });
  const hasOwnScript = request.script !== undefined || request.path !== undefined;
  const args = request.args.length > 0 ? request.args : argv;
  const isPart = earlier.indexes !== undefined && !namesWholeArray(request.like, earlier);
  const invocation = invocationOf(deps, {
    ...request,
    // Only the queue knows the index of an element that is named by its own number.
    options: isPart ? [`--array=${formatIndexes(earlier.indexes!)}`, ...request.options] : request.options,
    path: request.path ?? (earlier.name || 'sbatch'),
    args,
  });
  return submit(
    deps,
    request,
    {
      ...invocation,
      earlierOptions: options,
      env: Object.fromEntries(Object.entries(env).filter(([name]) => !SET_BY_SBATCH.test(name))),
      cwd: request.directory ?? env.SLURM_SUBMIT_DIR ?? cwd,
      umask: umask ?? invocation.umask,
      read: async (path) =>
        !hasOwnScript && path === (earlier.name || 'sbatch')
          ? Buffer.from(script!, 'base64')
          : invocation.read(path),
    },
    signal,
    isPart ? deps.jobs.table.submissionOf(earlier).array : undefined,
  );
}

/** A script may divide its work by `SLURM_ARRAY_TASK_COUNT`, so repeated elements keep the bounds of their array. */
function keepBounds(array: JobArray, earlier: JobArray): void {
  const { count, min, max, step } = earlier.whole ?? earlier;
  if (array.min < min || array.max > max) return;
  array.whole = { count, min, max, step };
  array.maxRunning ??= earlier.maxRunning;
}

/** They repeat options, which the new submission may change. */
const SET_BY_SBATCH = /^SLURM_(NTASKS|NPROCS|CPUS_PER_TASK|GPUS|DISTRIBUTION|SUBMIT_)/;

/** The caller has checked that the person may read it. */
export async function scriptOf(deps: SubmitDeps, job: Job, user: string): Promise<JobScript> {
  const { script, argv, options } = await batchPayloadOf(deps, job);
  return {
    text: Buffer.from(script!, 'base64').toString(),
    args: argv,
    options: options
      ? Object.entries(options).map(([name, value]) => `--${name}${value && `=${value}`}`)
      : null,
    maySubmitAgain: options !== undefined && isOwn(deps, job, user),
  };
}

/** A job's environment may hold its owner's secrets, so not even a manager reuses it. */
function isOwn({ jobs, people }: SubmitDeps, job: Job, user: string): boolean {
  const submission = jobs.table.submissionOf(job);
  return submission.user === user && submission.owner?.uid === people.table?.named(user)?.uid;
}

function batchPayloadOf({ jobs: { table } }: SubmitDeps, job: Job): Promise<Payload> {
  if (table.submissionOf(job).kind === 'batch') return table.payloads.read(job.submission);
  throw new JobError(`job ${job.id} is no batch job, and has no script`, { code: 'NotFound' });
}

/** @param partOf the array of which some elements are submitted again */
async function submit(
  deps: SubmitDeps,
  params: Request,
  invocation: Invocation,
  signal: AbortSignal,
  partOf?: JobArray,
): Promise<Job> {
  requireOnlyOptions(params.options);
  const { options, request } = await deps.jobs.pacer.run(params.user, () => batchJobOf(deps, invocation));
  const local = ['wait', 'test-only'].find((name) => options.has(name));
  if (local) throw new JobError(`--${local} works only with sbatch in a task`);
  if (params.script !== undefined || invocation.earlierOptions) request.submission.command = undefined;
  if (partOf && request.submission.array) keepBounds(request.submission.array, partOf);
  return deps.jobs.submit(request, signal);
}

/** As if `sbatch` ran in `directory`, or else in the person's home. */
export function invocationOf(
  { launcher, files, people }: SubmitDeps,
  {
    script,
    path: name = script === undefined ? undefined : 'sbatch',
    directory,
    options,
    args,
    user,
    personId,
    requestKey,
  }: Request,
): Invocation {
  const account = people.accountOf(user);
  const home = homeOf(account);
  const cwd = resolve(home, directory ?? '.');
  // No shell has expanded the tilde.
  const expanded = options.map((word) => word.replace(/^--chdir=~(?=\/|$)/, () => `--chdir=${home}`));
  const unlessMissing = (error: unknown): null => {
    if (DrvsError.from(error).code === 'NotFound') return null;
    throw error;
  };
  return {
    args: [...expanded, '--', ...(name === undefined ? [] : [name]), ...args],
    user,
    personId,
    env: launcher.defaultEnvironment(user),
    cwd,
    umask: 0o022,
    token: tokenOf({ user, requestKey }),
    async read(path) {
      if (script !== undefined || path === '') return Buffer.from(script ?? '');
      const file = await files
        .readEnd(resolve(cwd, path), MAX_JOB_SCRIPT_BYTES + 1, account?.uid)
        .catch(unlessMissing);
      return file && Buffer.from(file.contents);
    },
    // The file API does not reach the site's folders.
    isFolder: async (path) =>
      !path.startsWith('/home/') ||
      ((await files.stat(path, account?.uid).catch(unlessMissing))?.kind ?? 'file') !== 'file',
  };
}
