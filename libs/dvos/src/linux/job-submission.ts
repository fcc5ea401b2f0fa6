/** Submissions through the API. They go through `sbatch`'s own code, as if from a new task. */

import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path/posix';
import { DrvsError, homeOf, type JobScript, MAX_JOB_SCRIPT_BYTES } from '@drvs/contracts';
import type { Params } from '../driver/methods.js';
import type { Parts } from '../supervisor/primary/parts.js';
import { denied } from './jobs/commands/job-rights.js';
import { JobError } from './jobs/job-error.js';
import type { Payload } from './jobs/records/job-payloads.js';
import type { Job } from './jobs/records/job-record.js';
import type { Invocation, SlurmDeps } from './slurm/invocation.js';
import { batchJobOf, requireOnlyOptions } from './slurm/sbatch.js';

type SubmitDeps = Parts<'files'> & SlurmDeps;
type Request = Params<'job.submit'>;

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
  request: Request,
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
  const invocation = invocationOf(deps, {
    ...request,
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
      cwd: env.SLURM_SUBMIT_DIR ?? cwd,
      umask: umask ?? invocation.umask,
      read: async (path) =>
        !hasOwnScript && path === (earlier.name || 'sbatch')
          ? Buffer.from(script!, 'base64')
          : invocation.read(path),
    },
    signal,
  );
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

async function submit(
  deps: SubmitDeps,
  params: Request,
  invocation: Invocation,
  signal: AbortSignal,
): Promise<Job> {
  requireOnlyOptions(params.options);
  const { options, request } = await deps.jobs.pacer.run(params.user, () => batchJobOf(deps, invocation));
  const local = ['wait', 'test-only'].find((name) => options.has(name));
  if (local) throw new JobError(`--${local} works only with sbatch in a task`);
  if (params.script !== undefined || invocation.earlierOptions) request.submission.command = undefined;
  return deps.jobs.submit(request, signal);
}

/** As if `sbatch` ran in the person's home. */
export function invocationOf(
  { launcher, files, people }: SubmitDeps,
  {
    script,
    path: name = script === undefined ? undefined : 'sbatch',
    options,
    args,
    user,
    personId,
    requestKey,
  }: Request,
): Invocation {
  const account = people.accountOf(user);
  const home = homeOf(account);
  const unlessMissing = (error: unknown): null => {
    if (DrvsError.from(error).code === 'NotFound') return null;
    throw error;
  };
  return {
    args: [...options, '--', ...(name === undefined ? [] : [name]), ...args],
    user,
    personId,
    env: launcher.defaultEnvironment(user),
    cwd: home,
    umask: 0o022,
    token: tokenOf({ user, requestKey }),
    async read(path) {
      if (script !== undefined || path === '') return Buffer.from(script ?? '');
      const file = await files
        .readEnd(resolve(home, path), MAX_JOB_SCRIPT_BYTES + 1, account?.uid)
        .catch(unlessMissing);
      return file && Buffer.from(file.contents);
    },
    // The file API does not reach the site's folders.
    isFolder: async (path) =>
      !path.startsWith('/home/') ||
      ((await files.stat(path, account?.uid).catch(unlessMissing))?.kind ?? 'file') !== 'file',
  };
}
