/** The options with which `squeue`, `sacct` and `scancel` select jobs. */

import type { JobState, QueuePolicy } from '@drvs/contracts';
import { TASK_UID } from '@drvs/contracts';
import { Parts } from '../../supervisor/primary/parts.js';
import { withPersonalProjects } from '../jobs/accounting/projects.js';
import { jobFilterFor } from '../jobs/commands/job-visibility.js';
import { parseHosts, splitList } from '../jobs/commands/ranges.js';
import { JobError } from '../jobs/job-error.js';
import type { Jobs } from '../jobs/jobs.js';
import {
  type Exit,
  hostOf,
  type Job,
  nodesOf,
  OOM_SIGNAL,
  partitionNamesOf,
  qosOf,
  type Submission,
  shownStateOf,
} from '../jobs/records/job-record.js';
import { type RowDeps } from '../jobs/records/job-row.js';
import type { Selection } from '../jobs/records/job-table.js';
import { TASK_USER } from '../jobs/running/job-environment.js';
import { FAIR_SHARE_WEIGHT, policyOf, qosPriorityOf } from '../jobs/scheduling/partitions.js';
import type { SlurmDeps } from './invocation.js';
import { type Options, wordsOf } from './options.js';

export const STATE_CODES: Record<JobState | 'STOPPED', string> = {
  PENDING: 'PD',
  RUNNING: 'R',
  STOPPED: 'ST',
  COMPLETING: 'CG',
  COMPLETED: 'CD',
  FAILED: 'F',
  CANCELLED: 'CA',
  TIMEOUT: 'TO',
  OUT_OF_MEMORY: 'OOM',
  NODE_FAIL: 'NF',
};
/** No job has these, but tools ask for them. */
const OTHER_STATES =
  wordsOf(`ALL S SUSPENDED CF CONFIGURING PR PREEMPTED BF BOOT_FAIL DL DEADLINE RQ REQUEUED RS RESIZING RV REVOKED
  SE SPECIAL_EXIT RH REQUEUE_HOLD RF REQUEUE_FED RD RESV_DEL_HOLD SI SIGNALING SO STAGE_OUT`);
const MAX_NAMED_JOBS = 20_000;

/** What a listing needs of a job, also after that has left the history. */
export interface Listed extends Selection, RowDeps {
  readonly submission: Submission;
  readonly asker: string;
  readonly cluster: string;
  readonly policy: QueuePolicy;
  readonly timeFormat?: string;
}

type Candidate = Selection & { readonly submission?: Submission };

/** In tasks, `$USER` is `user`, which stands for the person who asks. @throws JobError for an unknown state */
export function wantedValuesOf(
  { spec }: Parts<'spec'>,
  options: Options,
  asker: string,
): Record<'users' | 'states' | 'partitions' | 'accounts', string[] | undefined> {
  const list = (name: string): string[] | undefined => options.get(name)?.split(',');
  const users = options.has('me')
    ? [asker]
    : list('user')?.map((user) => ([TASK_USER, '1000'].includes(user) ? asker : user));
  const states = list('states')?.map((state) => state.toUpperCase());
  const unknown = states?.find(
    (state) => ![...Object.entries(STATE_CODES).flat(), ...OTHER_STATES].includes(state),
  );
  if (unknown !== undefined) throw new JobError(`Invalid job state specified: ${unknown}`);
  const policy = policyOf({ spec });
  const partitions = list('partition')?.flatMap((name) => [
    name,
    policy.partitions?.find(({ aliases }) => aliases?.includes(name))?.name ?? name,
  ]);
  const accounts = list('account');
  return { users, states, partitions, accounts: accounts && withPersonalProjects({ spec }, accounts) };
}

/** @param names of jobs; all if undefined. @param among jobs of the history, to select from in place of the named ones */
export function selectJobs(
  deps: RowDeps & Parts<'spec' | 'people'> & Pick<SlurmDeps, 'timeFormat' | 'manages'>,
  names: readonly string[] | undefined,
  options: Options,
  asker: string,
  among?: Candidate[],
): Listed[] {
  const { jobs, scheduling, spec, people, timeFormat, manages = false } = deps;
  const isVisible = jobFilterFor(deps, people.viewerIn({ user: asker, manages }));
  const list = (name: string): string[] | undefined => options.get(name)?.split(',');
  const { users, states, partitions, accounts } = wantedValuesOf({ spec }, options, asker);
  const policy = policyOf({ spec });
  const filters: [string[] | undefined, (job: Job, submission: Submission) => string[]][] = [
    [users, (_, { user, owner }) => (owner ? [user, String(owner.uid)] : [user])],
    [
      states,
      (job) => [job.state, STATE_CODES[job.state], shownStateOf(job), STATE_CODES[shownStateOf(job)], 'ALL'],
    ],
    [list('name'), ({ name }) => [name]],
    [
      partitions,
      (job, submission) => [...partitionNamesOf(job, submission), submission.partition ?? []].flat(),
    ],
    [list('qos')?.map((name) => name.toLowerCase()), (_, submission) => [qosOf(submission)]],
    [list('reservation'), ({ reservation = '' }) => [reservation]],
    [list('licenses'), (_, { request }) => Object.keys(request.licenses ?? {})],
    [accounts, (_, { account = '' }) => [account]],
    [
      options.has('nodelist') ? parseHosts(options.get('nodelist')!) : undefined,
      (job) => [...nodesOf(job), ...(job.run?.parts.map(hostOf) ?? [])],
    ],
  ];
  const candidates: Candidate[] =
    among ?? (names ? named(jobs, names) : jobs.table.all().map((job) => ({ job })));
  const given = filters.filter(([wanted]) => wanted !== undefined);
  return candidates
    .filter(
      ({ job, submission = jobs.table.submissionOf(job) }) =>
        given.every(([wanted, of]) => of(job, submission).some((value) => wanted!.includes(value))) &&
        isVisible(submission),
    )
    .map(({ job, indexes = job.indexes, submission = jobs.table.submissionOf(job) }) => ({
      jobs,
      scheduling,
      asker,
      timeFormat,
      cluster: spec().drvmName,
      policy,
      job,
      indexes: indexes && [...indexes],
      submission,
    }));
}

/** One name for each job or array, so that the elements of an array are looked up together. */
export function mergedNames(names: readonly string[]): string[] {
  const words = [...new Set(names.flatMap(splitList))];
  if (words.length > MAX_NAMED_JOBS) throw new JobError(`at most ${MAX_NAMED_JOBS} jobs can be named`);
  return [...Map.groupBy(words, (word) => word.split('_')[0]!)].map(([id, same]) => {
    const ranges = same.map((word) => word.slice(id.length + 1).replace(/[[\]]|%\d+/g, ''));
    return same.includes(id) || ranges.includes('*') ? id : `${id}_${ranges.join(',')}`;
  });
}

/** Each record once, however many of the names mean it. */
function named({ table }: Jobs, names: readonly string[]): Selection[] {
  const selections = mergedNames(names).flatMap((name) => table.select(name));
  return [...new Map(selections.map((selection) => [selection.job, selection])).values()];
}

/** One for each element of an array. */
export function* elementsOf(all: readonly Listed[]): Generator<Listed> {
  for (const listed of all) {
    if (listed.indexes === undefined) yield listed;
    else for (const index of listed.indexes.toReversed()) yield { ...listed, indexes: [index] };
  }
}

export const inOrder = (a: Listed, b: Listed): number =>
  a.submission.id - b.submission.id || (a.indexes?.at(-1) ?? 0) - (b.indexes?.at(-1) ?? 0);

const END_REASONS: Partial<Record<JobState, string>> = {
  FAILED: 'NonZeroExitCode',
  TIMEOUT: 'TimeLimit',
  OUT_OF_MEMORY: 'OutOfMemory',
  NODE_FAIL: 'NodeDown',
};

export const reasonOf = ({ scheduling, job }: Listed): string =>
  scheduling.reasonOf(job) ?? END_REASONS[job.state] ?? 'None';

export const startOf = ({ scheduling, job }: Listed): number | undefined =>
  scheduling.expectedStartOf(job) ?? job.run?.startedAt;

/** Slurm reports a kill for lack of memory as signal 125. */
export const exitOf = ({ state, run }: Job): Exit | undefined =>
  state === 'OUT_OF_MEMORY' ? { code: 0, signal: OOM_SIGNAL } : run?.exit;

export const exitText = (exit: Exit | undefined): string => `${exit?.code ?? 0}:${exit?.signal ?? 0}`;
export const exitTextOf = (job: Job): string => exitText(exitOf(job));

export const uidOf = ({ submission }: Listed): number => submission.owner?.uid ?? TASK_UID;

export const licensesOf = ({ submission }: Listed): string =>
  Object.entries(submission.request.licenses ?? {})
    .map(([name, count]) => `${name}:${count}`)
    .join(',') || '(null)';

export const partitionTextOf = ({ job, submission }: Listed): string =>
  partitionNamesOf(job, submission).join(',');

export const fairShareFactorOf = ({ jobs, job, submission }: Listed): number =>
  Math.max(1, Math.round(FAIR_SHARE_WEIGHT * jobs.shares.factorOf(job, submission)));

/** One step of a QOS's priority outweighs any fair share, as in the scheduler. */
export const qosFactorOf = ({ policy, submission }: Listed): number =>
  FAIR_SHARE_WEIGHT * qosPriorityOf(policy, submission);

/** As in Slurm, it leaves out the partition's tier, which comes before it. */
export const priorityOf = (listed: Listed): number =>
  listed.job.isHeld ? 0 : (listed.job.priority?.value ?? ownPriorityOf(listed));

/** Without what a manager has set. */
export const ownPriorityOf = (listed: Listed): number => qosFactorOf(listed) + fairShareFactorOf(listed);
