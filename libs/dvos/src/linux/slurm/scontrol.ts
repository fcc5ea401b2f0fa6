import type { JobAction } from '@drvs/contracts';
import { variablePairs } from '../../supervisor/primary/image-environment.js';
import { Dependencies } from '../jobs/dependencies.js';
import { changeJobs, controlJobs } from '../jobs/job-control.js';
import { JobError } from '../jobs/job-error.js';
import { hasEnded, type Job } from '../jobs/job-record.js';
import { parseInstant } from '../jobs/times.js';
import { type SlurmCommand, type SlurmDeps, SUCCESS } from './invocation.js';
import { parseDependency, parseLimit, textOf } from './job-options.js';
import { type Listed, selectJobs } from './job-selection.js';
import { OptionReader, type Options, parseCount, parsed, parseInteger, SLURM_VERSION } from './options.js';
import { show } from './scontrol-show.js';

const READER = new OptionReader(
  'scontrol [OPTION...] show job|node|partition|config|hostnames|hostlist, hold|release|requeue|requeuehold JOB, update JobId=JOB NAME=VALUE...',
  'oneliner|o details|d all|a quiet|Q clusters|cluster|M= help|h',
  { refused: 'json yaml' },
);
const ACTIONS = new Map<string, JobAction>([
  ['hold', 'hold'],
  ['uhold', 'hold'],
  ['release', 'release'],
  ['requeue', 'requeue'],
  ['requeuehold', 'requeue'],
]);

export const scontrol: SlurmCommand = async (deps, invocation) => {
  const {
    options,
    operands: [given = '', ...words],
  } = READER.read(invocation.args);
  const command = given.toLowerCase();
  if (command === 'show') return { lines: show(deps, invocation, words, options.has('oneliner')) };
  if (command === 'ping')
    return { lines: [`Slurmctld(primary) at ${deps.peers.nameOf(deps.peers.self)} is UP`] };
  if (command === 'version') return { lines: [`slurm ${SLURM_VERSION}`] };
  const action = ACTIONS.get(command);
  if (!action && command !== 'update')
    throw new JobError(
      `${command || 'a session without a command'} is not supported by DRVS; see scontrol --help`,
    );
  const [names, settings] = [words.filter((word) => !isSetting(word)), words.filter(isSetting)];
  const selected = selectJobs(
    deps,
    names.map((name) => name.replace(/^job(id)?(=|$)/i, '')),
    new Map(),
    invocation.user,
  );
  if (selected.length === 0)
    throw new JobError(`Invalid job id specified for job ${names.join(',')}`, { prefix: '' });
  await deps.whileUnderWay(async () => {
    if (!action)
      return update(
        deps,
        selected,
        new Map(variablePairs(settings).map(([name, value]) => [name.toLowerCase(), value])),
      );
    const controlling = controlJobs(deps, selected, action, invocation.user);
    await Promise.all([
      controlling,
      command === 'requeuehold' && controlJobs(deps, selected, 'hold', invocation.user),
    ]);
  });
  return SUCCESS;
};

const isSetting = (word: string): boolean => word.includes('=') && !/^job(id)?=/i.test(word);

function update(deps: SlurmDeps, all: readonly Listed[], settings: Options): Promise<void> {
  const changes = [...settings.keys()].map((name) => changeOf(deps, settings, name));
  const selected = all.filter(({ job }) => !hasEnded(job));
  if (selected.length === 0) throw new JobError('Job has already finished');
  return changeJobs(deps, selected, (job) => {
    for (const change of changes) change(job);
  });
}

/** @throws JobError, before anything has changed */
function changeOf({ jobs: { table } }: SlurmDeps, settings: Options, name: string): (job: Job) => void {
  const assign =
    (fields: Partial<Job>) =>
    (job: Job): void =>
      void Object.assign(job, structuredClone(fields));
  const text = settings.get(name)!;
  if (name === 'jobname' || name === 'name') return assign({ name: textOf(settings, name) });
  if (name === 'comment') return assign({ comment: textOf(settings, name) });
  if (name === 'nice') return assign({ nice: parsed(settings, name, parseInteger) });
  if (name === 'starttime')
    return assign({ notBefore: parsed(settings, name, () => parseInstant(text, Date.now(), true)) });
  if (name === 'timelimit' && !/^[+-]/.test(text))
    return assign({ limitSeconds: parsed(settings, name, parseLimit) || undefined });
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
