/** `scontrol update`. Everything is checked before anything changes. */
import { JobRequest, PREEMPTIBLE_QOS } from '@drvs/contracts';
import { parseMiB } from '@drvs/policy';
import { treeOf } from '../jobs/accounting/project-index.js';
import type { JobActor } from '../jobs/commands/job-actor.js';
import { changeJobs } from '../jobs/commands/job-control.js';
import { TOP_PRIORITY } from '../jobs/commands/job-priority.js';
import { denied, isBound, isOfOtherSiteAccount, noteDecision } from '../jobs/commands/job-rights.js';
import { parseInstant } from '../jobs/commands/times.js';
import { JobError } from '../jobs/job-error.js';
import { setDetail } from '../jobs/records/job-detail.js';
import {
  countOf,
  hasEnded,
  isDisplaced,
  isRunning,
  Job,
  qosOf,
  Submission,
} from '../jobs/records/job-record.js';
import { requireReservation } from '../jobs/reservations/reservation-access.js';
import { admit } from '../jobs/scheduling/admission.js';
import { Dependencies } from '../jobs/scheduling/dependencies.js';
import {
  partitionsOfJob,
  policyOf,
  qosNamed,
  resolvePartitions,
  resolveQos,
} from '../jobs/scheduling/partitions.js';
import { limitSecondsOf } from '../jobs/scheduling/queue-limits.js';
import { requireRoomToChange } from '../jobs/scheduling/queue-room.js';
import { SlurmDeps } from './invocation.js';
import { parseDependency, parseLimit, textOf } from './job-options.js';
import { parseNodeCount, parseScratch } from './job-request.js';
import { type Listed, ownPriorityOf } from './job-selection.js';
import { Options, parseCount, parsed, parseInteger, parsePositive } from './options.js';

/** New values for a job, or a function that changes its submission. */
type Change = Partial<Job> | ((job: Job) => void);

const SIZE_SETTINGS = [
  'numcpus',
  'numtasks',
  'numnodes',
  'cpuspertask',
  'minmemorynode',
  'minmemorycpu',
  'mintmpdisknode',
];

/** They decide where and on which terms a job runs. */
const PLACE_SETTINGS = ['partition', 'qos', 'features'];

const RESERVATION_SETTINGS = ['reservationname', 'reservation'];

/** @param settings by their names in lower case. @throws JobError */
export function updateJobs(
  deps: SlurmDeps,
  actor: JobActor,
  all: readonly Listed[],
  settings: Options,
): Promise<void> {
  const selected = all.filter(({ job }) => !hasEnded(job));
  if (selected.some(({ job }) => deps.jobs.table.submissionOf(job).cron))
    throw new JobError('Cannot modify scrontab jobs through scontrol', { hint: 'Use scrontab -e.' });
  const names = [...settings.keys()].filter((name) => ![...SIZE_SETTINGS, ...PLACE_SETTINGS].includes(name));
  // A job's name and its other settings decide when it runs, and so what it finds and overwrites.
  if (
    [...settings.keys()].some((name) => name !== 'timelimit' && name !== 'priority') &&
    selected.some(({ job }) => isOfOtherSiteAccount(deps, actor, job))
  )
    throw denied(
      "with the site's accounts, only its owner can rename a job or change how it runs",
      'A manager can hold it, cancel it, or change its TimeLimit or Priority.',
    );
  const changes = names.map((name) =>
    name === 'timelimit'
      ? limitChange(deps, actor, selected, settings)
      : name === 'priority'
        ? priorityChange(deps, actor, selected, settings.get(name)!)
        : RESERVATION_SETTINGS.includes(name)
          ? reservationChange(deps, selected, textOf(settings, name) || undefined)
          : changeOf(deps, settings, name),
  );
  if (selected.length === 0) throw new JobError('Job has already finished');
  const isResizing = SIZE_SETTINGS.some((name) => settings.has(name));
  if (names.length < settings.size) changes.push(submissionChange(deps, selected, settings, isResizing));
  const decisions = [...settings.keys(), ...(isResizing ? ['size'] : [])].filter((name) => UNDOES.has(name));
  if (isBound(deps, actor)) for (const name of decisions) requireNotUndone(deps, selected, name, settings);
  const fields: Partial<Job> = Object.assign({}, ...changes.filter((change) => typeof change === 'object'));
  requireRoomToChange(deps.jobs.table, selected, fields);
  return changeJobs(deps, selected, (job) => {
    if (fields.name !== undefined) job.submittedName ??= job.name;
    Object.assign(job, structuredClone(fields));
    for (const change of changes) if (typeof change === 'function') change(job);
    for (const name of decisions) noteDecision(deps, actor, job, name);
  });
}

/** Undefined and 0 mean no limit. */
const raises = (limit: number | undefined, asked: number | null): boolean =>
  limit !== undefined && (!asked || asked > limit);

/** By setting: whether a new value would undo what a manager has set. A stricter value does not. */
const UNDOES = new Map<string, (text: string, job: Job, submission: Submission) => boolean>([
  ['timelimit', (text, { limitSeconds }) => raises(limitSeconds, parseLimit(text))],
  ['arraytaskthrottle', (text, _, { array }) => raises(array?.maxRunning, parseCount(text))],
  [
    'starttime',
    (text, { notBefore = 0 }) => Math.max(Date.now(), parseInstant(text, Date.now(), true)!) < notBefore,
  ],
  ['nice', (text, { nice = 0 }) => parseInteger(text)! < nice],
  ['dependency', (_, { dependency }) => dependency !== undefined],
  ...['size', ...PLACE_SETTINGS, ...RESERVATION_SETTINGS].map((name): [string, () => boolean] => [
    name,
    () => true,
  ]),
]);

function requireNotUndone(
  { jobs: { table } }: SlurmDeps,
  selected: readonly Listed[],
  name: string,
  settings: Options,
): void {
  // The throttle belongs to the whole array, whichever of its jobs is named.
  const jobs =
    name === 'arraytaskthrottle'
      ? [...new Set(selected.map(({ job }) => job.submission))].flatMap((id) => table.membersOf(id))
      : selected.map(({ job }) => job);
  const undone = jobs.find(
    (job) =>
      job.decided?.includes(name) &&
      UNDOES.get(name)!(settings.get(name) ?? '', job, table.submissionOf(job)),
  );
  if (undone)
    throw denied(
      `a manager has set the ${name} of job ${undone.submission}`,
      'Ask a manager of the DRVM to change it.',
    );
}

/** An empty value gives the job its own priority again. */
function priorityChange(deps: SlurmDeps, actor: JobActor, selected: readonly Listed[], text: string): Change {
  if (isBound(deps, actor))
    throw denied(
      'only a manager can set the priority of a job',
      "A coordinator can use `scontrol top`, and the job's owner Nice=NUMBER.",
    );
  if (text === '') return { priority: undefined };
  const value = /^\d{1,10}$/.test(text) ? Number(text) : 0;
  if (value < 1 || value > TOP_PRIORITY)
    throw new JobError(`Invalid Priority value: ${text.slice(0, 60)}`, {
      hint: `Give a number from 1 to ${TOP_PRIORITY}, or none for the job's own priority. To hold a job, use scontrol hold.`,
    });
  return (job) => {
    const isLowered =
      value < ownPriorityOf({ ...selected[0]!, job, submission: deps.jobs.table.submissionOf(job) });
    job.priority = { value, isLowered };
  };
}

/** A job that was held for the end of its former reservation is released. */
function reservationChange(deps: SlurmDeps, selected: readonly Listed[], name: string | undefined): Change {
  if (selected.some(({ job }) => job.state !== 'PENDING' || job.run || deps.jobs.isBusy(job)))
    throw new JobError(
      'Job is no longer pending execution\nOnly a job that has not started can change its reservation.',
    );
  if (name !== undefined)
    for (const submission of new Set(selected.map((listed) => listed.submission)))
      requireReservation(deps, name, submission);
  return (job) => {
    job.reservation = name;
    if (job.detailCode !== 'reservation-gone') return;
    setDetail(job, undefined);
    job.isHeld = job.adminHold !== undefined;
  };
}

/** The jobs in line count on the limits of those that run. */
function limitChange(
  deps: SlurmDeps,
  actor: JobActor,
  selected: readonly Listed[],
  settings: Options,
): Change {
  const text = settings.get('timelimit')!;
  if (/^[+-]/.test(text))
    throw new JobError(`update of timelimit=${text.slice(0, 60)} is not supported by DRVS`);
  const asked = parsed(settings, 'timelimit', parseLimit) || undefined;
  if (!isBound(deps, actor)) return { limitSeconds: asked };
  const seconds = asked ?? Number.POSITIVE_INFINITY;
  if (
    selected.some(
      ({ job }) =>
        (isRunning(job) || isDisplaced(job)) && seconds > (job.limitSeconds ?? Number.POSITIVE_INFINITY),
    )
  )
    throw new JobError(
      'Access/permission denied\nOnly a manager of the DRVM can raise the time limit of a running job.',
      { code: 'NotAllowed' },
    );
  const policy = policyOf(deps);
  limitSecondsOf(policy, seconds);
  // `submissionChange` checks the limit against a new partition or QOS.
  if (!PLACE_SETTINGS.some((name) => settings.has(name)))
    for (const { job, submission } of selected) {
      const longest = partitionsOfJob(policy, job, submission)
        .toSorted((a, b) => (a.maxMinutes ?? Number.MAX_VALUE) - (b.maxMinutes ?? Number.MAX_VALUE))
        .at(-1);
      limitSecondsOf(policy, seconds, longest, qosNamed(policy, qosOf(submission)));
    }
  return { limitSeconds: asked };
}

/**
 * The jobs of an array share their submission, so all must still wait. Only the partition can change for the rest of an array
 * that has begun, since each run records its own.
 */
function submissionChange(
  deps: SlurmDeps,
  selected: readonly Listed[],
  settings: Options,
  isResizing: boolean,
): Change {
  const { table, scratch } = deps.jobs;
  const isSelected = (member: Job): boolean =>
    selected.some(({ job, indexes }) => job === member && (indexes?.length ?? 1) === countOf(job));
  const isWaiting = (job: Job): boolean => job.state === 'PENDING' && !job.run && !deps.jobs.isBusy(job);
  const isMoving = PLACE_SETTINGS.some((name) => settings.has(name));
  const concernsAll = isResizing || settings.has('qos') || settings.has('features');
  const subject = isResizing ? 'size' : 'partition, QOS or features';
  const changes = new Map<Submission, Partial<Submission>>();
  for (const submission of new Set(selected.map((listed) => listed.submission))) {
    const all = table.membersOf(submission.id);
    const members = isResizing ? all : all.filter(concernsAll ? (job) => !hasEnded(job) : isWaiting);
    if ((isResizing && submission.kind !== 'batch') || members.length === 0 || !members.every(isWaiting))
      throw new JobError(
        `Job is no longer pending execution\nOnly a ${isResizing ? 'batch ' : ''}job that has not started can change its ${subject}.`,
      );
    if (!members.every(isSelected))
      throw new JobError(`The jobs of an array can change their ${subject} only together.`);
    const change = placed(deps, submission, settings);
    if (isResizing) Object.assign(change, { request: resized(change.request, settings), isResized: true });
    if (submission.isSavedAtLimit && change.request.maxParts > 1)
      throw new JobError('A job with --requeue-checkpoint has one node.');
    const limits = settings.has('timelimit')
      ? [parsed(settings, 'timelimit', parseLimit)]
      : members.map(({ limitSeconds }) => limitSeconds);
    const seconds = Math.max(...limits.map((limit) => limit || Number.POSITIVE_INFINITY));
    const changed = { ...submission, ...change };
    admit(deps, scratch, changed, isMoving ? seconds : undefined);
    if (isMoving)
      deps.jobs.requireQueueable(
        changed,
        members.reduce((sum, job) => sum + countOf(job), 0),
        members,
      );
    changes.set(submission, change);
  }
  return (job) => {
    const submission = table.submissionOf(job);
    table.saveLater(Object.assign(submission, changes.get(submission)));
  };
}

function placed(
  deps: SlurmDeps,
  submission: Submission,
  settings: Options,
): Pick<Submission, 'request' | 'partitions' | 'qos'> {
  const policy = policyOf(deps);
  const [partition, givenQos, features] = PLACE_SETTINGS.map((name) => textOf(settings, name));
  const qos =
    givenQos === undefined
      ? submission.qos
      : resolveQos(policy, treeOf(deps).pathOfJob(submission), givenQos || undefined);
  if (givenQos !== undefined && (qos === PREEMPTIBLE_QOS) !== (qosOf(submission) === PREEMPTIBLE_QOS))
    throw new JobError('Invalid qos specification', {
      hint: 'A job is preemptible or not from its submission on. Submit it again.',
    });
  return {
    qos,
    partitions:
      partition === undefined
        ? submission.partitions
        : resolvePartitions(policy, partition.split(',').filter(Boolean)),
    request:
      features === undefined
        ? submission.request
        : { ...submission.request, constraint: features || undefined },
  };
}

function resized(request: JobRequest, settings: Options): JobRequest {
  const count = (name: string): number | undefined => parsed(settings, name, parsePositive);
  const size = (name: string): number | undefined => parsed(settings, name, (text) => parseMiB(text) || null);
  const [minParts, maxParts] = parsed(settings, 'numnodes', parseNodeCount) ?? [
    request.minParts,
    request.maxParts,
  ];
  const cpus = count('numcpus');
  const ranks = Math.max(minParts, count('numtasks') ?? request.ranks);
  const [memoryMiB, memoryPerCpuMiB] = [size('minmemorynode'), size('minmemorycpu')];
  return {
    ...request,
    ...((memoryMiB ?? memoryPerCpuMiB) && {
      memoryMiB,
      memoryPerCpuMiB: memoryMiB ? undefined : memoryPerCpuMiB,
    }),
    ranks,
    minParts,
    maxParts: Math.min(ranks, maxParts),
    cpusPerRank: count('cpuspertask') ?? (cpus ? Math.ceil(cpus / ranks) : request.cpusPerRank),
    scratchMiB: parsed(settings, 'mintmpdisknode', parseScratch) ?? request.scratchMiB,
  };
}

function changeOf({ jobs: { table } }: SlurmDeps, settings: Options, name: string): Change {
  const text = settings.get(name)!;
  if (name === 'jobname' || name === 'name') return { name: textOf(settings, name) };
  if (name === 'comment') return { comment: textOf(settings, name) };
  if (name === 'nice') return { nice: parsed(settings, name, parseInteger) };
  if (name === 'starttime')
    return { notBefore: parsed(settings, name, () => parseInstant(text, Date.now(), true)) };
  if (name === 'dependency' && !text.includes('aftercorr')) {
    const dependency = text ? parseDependency(text) : undefined;
    if (dependency) new Dependencies(table).requireKnown(dependency);
    return { dependency };
  }
  if (name !== 'arraytaskthrottle')
    throw new JobError(`update of ${name}=${text.slice(0, 60)} is not supported by DRVS`);
  const maxRunning = parsed(settings, name, parseCount) || undefined;
  return (job) => {
    const submission = table.submissionOf(job);
    if (submission.array) submission.array.maxRunning = maxRunning;
    table.saveLater(submission);
  };
}
