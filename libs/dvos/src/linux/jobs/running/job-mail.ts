import { formatDuration } from '../commands/times.js';
import type { JobDeps } from '../job-deps.js';
import { elapsedMsOf, hasEnded, type Job } from '../records/job-record.js';

export type MailDeps = JobDeps<'spec' | 'emit' | 'peers'>;

/** Asks the API to mail the job's person, if `--mail-type` says so. An array counts as one job unless that has ARRAY_TASKS. */
export function mailAbout(
  { jobs: { table, mailRate }, spec, emit, peers }: MailDeps,
  job: Job,
  occasion: 'BEGIN' | 'END' | 'REQUEUE',
): void {
  const { id, user, personId, at, mailTypes, array, hasForgottenFailure } = table.submissionOf(job);
  if (mailTypes === undefined) return;
  const isSummary = array !== undefined && !mailTypes.includes('ARRAY_TASKS');
  const jobs = isSummary ? table.membersOf(id) : [job];
  if (occasion === 'END' ? !jobs.every(hasEnded) : isSummary && job.indexes![0] !== array.min) return;
  const states = [...new Set(jobs.map(({ state }) => state))];
  const hasFailed =
    occasion === 'END' &&
    (states.some((state) => state !== 'COMPLETED') || (isSummary && hasForgottenFailure));
  const matching = ['ALL', occasion, hasFailed && 'FAIL', states.includes('TIMEOUT') && 'TIME_LIMIT'];
  if (!mailTypes.some((type) => matching.includes(type)) || !mailRate.take(user)) return;
  const what = { BEGIN: 'began', REQUEUE: 'was requeued', END: `ended: ${states.join(', ')}` }[occasion];
  const [name, drvm] = [isSummary ? id : table.nameOf(job), spec().drvmName];
  const subject = `Job ${name} (${job.name}) in ${drvm} ${what}`;
  const { exit } = job.run ?? {};
  const lines = [
    subject,
    !isSummary &&
      exit &&
      `Run time ${formatDuration(elapsedMsOf(job) / 1_000)}, exit code ${exit.code}:${exit.signal}`,
    !isSummary && job.detail,
    `See: drvs job show ${drvm} ${name}`,
  ];
  emit({
    kind: 'job.mail',
    pid: null,
    node: peers.nameOf(peers.self),
    text: lines.filter(Boolean).join('\n'),
    data: { user, subject, submittedAt: at, ...(personId && { personId }) },
  });
}
