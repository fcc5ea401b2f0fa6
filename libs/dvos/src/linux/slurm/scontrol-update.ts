/** `scontrol update`. Everything is checked before anything changes. */
import { isGoverned, JobRequest } from '@drvs/contracts';
import { largestSliceCpus, requireFit } from '../jobs/capacity.js';
import { Dependencies } from '../jobs/dependencies.js';
import { changeJobs } from '../jobs/job-control.js';
import { JobError } from '../jobs/job-error.js';
import { countOf, hasEnded, isRunning, Job, Submission } from '../jobs/job-record.js';
import { demandOf, limitSecondsOf, requireWithinPolicy } from '../jobs/queue-limits.js';
import { parseInstant } from '../jobs/times.js';
import { SlurmDeps } from './invocation.js';
import { parseDependency, parseLimit, textOf } from './job-options.js';
import { parseMiB, parseNodeCount, parseScratch } from './job-request.js';
import { Listed } from './job-selection.js';
import { Options, parseCount, parsed, parseInteger, parsePositive } from './options.js';

type Change = (job: Job) => void;

const SIZE_SETTINGS = [
  'numcpus',
  'numtasks',
  'numnodes',
  'cpuspertask',
  'minmemorynode',
  'minmemorycpu',
  'mintmpdisknode',
];

/** @param settings by their names in lower case. @throws JobError */
export function updateJobs(
  deps: SlurmDeps,
  user: string,
  all: readonly Listed[],
  settings: Options,
): Promise<void> {
  const selected = all.filter(({ job }) => !hasEnded(job));
  const names = [...settings.keys()].filter((name) => !SIZE_SETTINGS.includes(name));
  // A job's name can be part of the path of its output, which is opened as its person.
  const isRenaming = names.some((name) => ['jobname', 'name'].includes(name));
  if (
    isRenaming &&
    deps.people.hasSiteAccounts &&
    selected.some(({ submission }) => submission.user !== user)
  )
    throw new JobError("With the site's accounts, only its owner can rename a job", { code: 'NotAllowed' });
  const changes = names.map((name) =>
    name === 'timelimit' ? limitChange(deps, user, selected, settings) : changeOf(deps, settings, name),
  );
  if (selected.length === 0) throw new JobError('Job has already finished');
  if (names.length < settings.size) changes.push(sizeChange(deps, selected, settings));
  return changeJobs(deps, selected, (job) => {
    for (const change of changes) change(job);
  });
}

const assign =
  (fields: Partial<Job>): Change =>
  (job) =>
    void Object.assign(job, structuredClone(fields));

/** The jobs in line count on the limits of those that run. */
function limitChange(
  { spec, people }: SlurmDeps,
  user: string,
  selected: readonly Listed[],
  settings: Options,
): Change {
  const text = settings.get('timelimit')!;
  if (/^[+-]/.test(text))
    throw new JobError(`update of timelimit=${text.slice(0, 60)} is not supported by DRVS`);
  const asked = parsed(settings, 'timelimit', parseLimit) || undefined;
  const { linux } = spec();
  if (!isGoverned(linux) || people.rights.manages(user)) return assign({ limitSeconds: asked });
  const seconds = asked ?? Number.POSITIVE_INFINITY;
  if (selected.some(({ job }) => isRunning(job) && seconds > (job.limitSeconds ?? Number.POSITIVE_INFINITY)))
    throw new JobError(
      'Access/permission denied\nOnly a manager of the DRVM can raise the time limit of a running job.',
      { code: 'NotAllowed' },
    );
  limitSecondsOf(linux!.queue ?? {}, seconds);
  return assign({ limitSeconds: asked });
}

/** The jobs of an array share their request, so all must still wait. */
function sizeChange(deps: SlurmDeps, selected: readonly Listed[], settings: Options): Change {
  const { table } = deps.jobs;
  const isSelected = (member: Job): boolean =>
    selected.some(({ job, indexes }) => job === member && (indexes?.length ?? 1) === countOf(job));
  const requests = new Map<Submission, JobRequest>();
  for (const submission of new Set(selected.map((listed) => listed.submission))) {
    const members = table.membersOf(submission.id);
    if (
      submission.kind !== 'batch' ||
      members.some((job) => job.state !== 'PENDING' || job.run || deps.jobs.isBusy(job))
    )
      throw new JobError(
        'Job is no longer pending execution\nOnly a batch job that has not started can change its size.',
      );
    if (!members.every(isSelected))
      throw new JobError('The jobs of an array can change their size only together.');
    const request = resized(submission.request, settings);
    requireFit(deps, request);
    requireWithinPolicy(
      deps.spec().linux?.queue ?? {},
      demandOf({}, { ...submission, request }, largestSliceCpus(deps)),
    );
    requests.set(submission, request);
  }
  return (job) => {
    const submission = table.submissionOf(job);
    table.saveLater(Object.assign(submission, { request: requests.get(submission), isResized: true }));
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
  if (name === 'jobname' || name === 'name') return assign({ name: textOf(settings, name) });
  if (name === 'comment') return assign({ comment: textOf(settings, name) });
  if (name === 'nice') return assign({ nice: parsed(settings, name, parseInteger) });
  if (name === 'starttime')
    return assign({ notBefore: parsed(settings, name, () => parseInstant(text, Date.now(), true)) });
  if (name === 'dependency' && !text.includes('aftercorr')) {
    const dependency = text ? parseDependency(text) : undefined;
    if (dependency) new Dependencies(table).requirePossible(dependency);
    return assign({ dependency });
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
