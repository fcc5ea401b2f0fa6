/** Installs and lists crontabs, for `scrontab` and the API. The entries go through `sbatch`'s own code. */
import { hash, randomUUID } from 'node:crypto';
import { type Crontab, DrvsError, msg } from '@drvs/contracts';
import { invocationOf } from './job-submission.js';
import { type CrontabEntry, crontabError, normalizedCrontab, readCrontab } from './jobs/cron/crontab-file.js';
import { nextStartOf } from './jobs/cron/recurrence.js';
import type { NewJob } from './jobs/jobs.js';
import type { Person } from './jobs/services/services.js';
import type { SlurmDeps } from './slurm/invocation.js';
import { batchJobOf } from './slurm/sbatch.js';

const NOT_RECURRING = ['array', 'begin', 'wait', 'test-only'];
const MAX_NAME_CHARACTERS = 100;

/** The zone of the primary's node. A crontab keeps the one in which it was installed. */
const localTimeZone = (): string => Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC';

/** As in Slurm, an entry whose job was cancelled is commented out. */
export function crontabOf({ jobs: { table } }: SlurmDeps, user: string): Crontab {
  const crontab = table.crontabs.of(user);
  if (crontab === undefined) return { text: null, timeZone: localTimeZone() };
  const enabled = new Set(
    table
      .active()
      .filter(({ run }) => run?.stop?.state !== 'CANCELLED')
      .map((job) => table.submissionOf(job).cron)
      .flatMap((cron) => (cron?.key === crontab.key ? cron.line : [])),
  );
  const disabled = new Set(crontab.entries.filter((lines) => !enabled.has(lines.at(-1)!)).flat());
  const lines = crontab.text.split('\n');
  return {
    text: lines.map((line, index) => (disabled.has(index + 1) ? `#DISABLED: ${line}` : line)).join('\n'),
    timeZone: crontab.timeZone,
  };
}

/**
 * Replaces a person's crontab, or changes nothing. Its jobs are submitted first, and cannot start before the crontab is stored.
 * The next pass cancels the waiting jobs of any other crontab. An empty text removes it. @throws DrvsError
 */
export async function installCrontab(deps: SlurmDeps, person: Person, given: string): Promise<void> {
  const { jobs } = deps;
  const { crontabs } = jobs.table;
  const [key, timeZone] = [randomUUID(), localTimeZone()];
  const text = given.trim() === '' ? '' : normalizedCrontab(given);
  const entries = readCrontab(text, timeZone, Date.now());
  const requests: NewJob[] = [];
  for (const entry of entries) requests.push(await atLineOf(entry, jobOf(deps, person, key, entry)));
  crontabs.installing.add(key);
  try {
    for (const [index, request] of requests.entries()) await atLineOf(entries[index]!, jobs.submit(request));
    await crontabs.save({
      user: person.user,
      key,
      text,
      timeZone,
      entries: entries.map(({ lines }) => lines),
    });
  } finally {
    crontabs.installing.delete(key);
    jobs.wake();
  }
}

const atLineOf = <T>({ lines }: CrontabEntry, work: Promise<T>): Promise<T> =>
  work.catch((thrown: unknown) => {
    const { code, texts } = DrvsError.from(thrown);
    if (!['InvalidInput', 'InsufficientResources', 'NotAllowed'].includes(code)) throw thrown;
    throw crontabError(lines.at(-1)!, texts.message, texts.hint);
  });

async function jobOf(deps: SlurmDeps, person: Person, key: string, entry: CrontabEntry): Promise<NewJob> {
  const { lines, directives, schedule, timeZone, command } = entry;
  const script = ['#!/bin/sh', ...directives.map((words) => `#SBATCH ${words}`), command, ''].join('\n');
  // The default environment is added at each start, as the DRVM's software may have changed.
  const invocation = { ...invocationOf(deps, { ...person, script, options: [], args: [] }), env: {} };
  const { options, request } = await batchJobOf(deps, invocation);
  const refused = NOT_RECURRING.find((name) => options.has(name));
  if (refused) throw new DrvsError('InvalidInput', msg`a recurring job cannot have --${refused}`);
  const { submission, job } = request;
  Object.assign(submission, {
    requestKey: undefined,
    command: undefined,
    cron: { key, line: lines.at(-1)!, schedule, timeZone, commandHash: hash('sha256', command, 'base64') },
  });
  if (!options.has('job-name')) job.name = /^[^\s\p{Cc}]*/u.exec(command)![0].slice(0, MAX_NAME_CHARACTERS);
  job.notBefore = nextStartOf(submission, Date.now());
  return request;
}
