/** The job queue in a backup. A restore holds every job that it brings back, because the job may have run since. */
import { msg, type StoredAccount, withBody } from '@drvs/contracts';
import { z } from 'zod';
import type { OptionalMethods } from '../driver/methods.js';
import { unless } from '../supervisor/files/directory.js';
import type { People } from '../supervisor/people/people.js';
import { StoredCrontab } from './jobs/cron/crontab-store.js';
import { setDetail } from './jobs/records/job-detail.js';
import { Payload } from './jobs/records/job-payloads.js';
import { countOf, hasEnded, holdForOwner, Job, Submission } from './jobs/records/job-record.js';
import type { JobTable } from './jobs/records/job-table.js';
import { Dependencies } from './jobs/scheduling/dependencies.js';

/** A page ends with the submission that reaches either limit. */
const PAGE_LENGTH = 512 * 1_024;
const PAGE_SUBMISSIONS = 200;

const Saved = z.object({
  submission: Submission,
  jobs: z.array(Job),
  payload: Payload,
  crontab: StoredCrontab.optional(),
});
type Saved = z.infer<typeof Saved>;
const Page = z.object({ lastId: z.int(), submissions: z.array(Saved) });

export type QueueBackupMethods = Pick<OptionalMethods['slurmJobs'], 'job.export' | 'job.import'>;

/** @param accountOf the account here of a uid in the backup that is being restored */
export function queueBackupMethods(
  table: JobTable,
  people: Pick<People, 'table' | 'hasSiteAccounts'>,
  accountOf: (uid: number) => StoredAccount | undefined,
): QueueBackupMethods {
  /** Undefined if its account was retired. */
  function withLocalOwner(submission: Submission): Submission | undefined {
    if (people.table === undefined || people.hasSiteAccounts) return submission;
    const account = submission.owner && accountOf(submission.owner.uid);
    if (!account?.personId) return undefined;
    return { ...submission, user: account.name, owner: { name: account.name, uid: account.uid } };
  }

  return {
    async 'job.export'({ after }) {
      const { submissions, next, lost } = await exportPage(table, after);
      const page = JSON.stringify({ lastId: table.lastId, submissions });
      return withBody(
        { jobs: countActive(submissions.flatMap(({ jobs }) => jobs)), next, lost },
        Buffer.from(page),
      );
    },
    async 'job.import'(_params, { body }) {
      const { lastId, submissions } = Page.parse(JSON.parse(Buffer.from(body).toString()));
      // A new job with an old id would overwrite a restored slurm-ID.out.
      await table.reserveIds(lastId);
      let held = 0;
      for (const saved of submissions) {
        const submission = withLocalOwner(saved.submission);
        if (submission && !isIdTaken(table, saved) && !isServiceReplaced(table, saved))
          held += await restore(table, { ...saved, submission });
      }
      return { held };
    },
  };
}

/** Whether `job.import` has held the job for its owner, and given the reason. */
export const isRestored = ({ isHeld, adminHold, detailCode }: Job): boolean =>
  (adminHold?.coversUserHold ?? isHeld) === true && detailCode === 'restored';

/** Only batch jobs and services: the others belong to a command that waits for them. */
async function exportPage(
  table: JobTable,
  after: number,
): Promise<{ submissions: Saved[]; lost: number[]; next?: number }> {
  const left = [...new Set([...table.active(), ...table.services()].map((job) => table.submissionOf(job)))]
    .filter(({ id, kind, service }) => id > after && (kind === 'batch' || (service && !service.isRemoved)))
    .sort((a, b) => a.id - b.id);
  const dependencies = new Dependencies(table);
  const submissions: Saved[] = [];
  const lost: number[] = [];
  let length = 0;
  for (const submission of left) {
    const jobs = structuredClone([...table.membersOf(submission.id)]);
    // This records the verdicts on jobs that have ended, which the backup does not hold.
    for (const job of jobs) dependencies.isMet(job);
    const payload = await table.payloads.read(submission.id).catch(unlessLost);
    if (payload === null) {
      lost.push(submission.id);
      continue;
    }
    const crontab = table.crontabs.lists(submission) ? table.crontabs.of(submission.user) : undefined;
    const saved = { submission: { ...submission, requestKey: undefined }, jobs, payload, crontab };
    length += JSON.stringify(saved).length;
    if (submissions.push(saved) === PAGE_SUBMISSIONS || length >= PAGE_LENGTH)
      return { submissions, lost, next: submission.id };
  }
  return { submissions, lost };
}

/** A job whose script is lost can never start, and must not cost the backup of the files. */
const unlessLost = (error: unknown): null =>
  error instanceof SyntaxError || error instanceof z.ZodError ? null : unless('ENOENT')(error);

/** A DRVM that was started on fresh storage has given its ids out again. */
const isIdTaken = (table: JobTable, { submission, jobs }: Saved): boolean =>
  [...table.membersOf(submission.id), ...jobs.flatMap(({ id }) => table.find(id) ?? [])].some(
    (job) => job.submission !== submission.id || table.submissionOf(job).at !== submission.at,
  );

/** A service that was removed since the backup stays removed, and one that has taken its name stays too. */
function isServiceReplaced(table: JobTable, { submission: { id, service } }: Saved): boolean {
  const [named, own] = [service && table.serviceNamed(service.name), table.find(id)];
  return (
    service !== undefined && (named !== own || (own && table.submissionOf(own).service?.isRemoved) === true)
  );
}

/** Merges a submission into the table, which may know a later state of it. @returns how many of its jobs are held */
async function restore(table: JobTable, { submission, jobs, payload, crontab }: Saved): Promise<number> {
  // A person's present crontab stays, and the jobs of an earlier one are left out.
  if (crontab && !table.crontabs.of(submission.user))
    await table.crontabs.save({ ...crontab, user: submission.user });
  if (submission.cron && !table.crontabs.lists(submission)) return 0;
  await table.payloads.write(submission.id, payload);
  const present = byElement(table.membersOf(submission.id));
  const added =
    present.size === 0 ? jobs.filter(hasEnded).map((job) => ({ ...job, splitFrom: undefined })) : [];
  const restored: Job[] = [];
  for (const saved of jobs.filter((job) => !hasEnded(job))) {
    for (const [job, elements] of Map.groupBy(elementsOf(saved), (element) => present.get(element))) {
      if (job !== undefined) restored.push(rewind(job, saved, submission));
      else {
        const id = present.size === 0 ? saved.id : table.nextId();
        restored.push(recreate({ ...saved, id, indexes: saved.indexes && elements }, submission));
      }
    }
  }
  await table.restore(submission, [...added, ...restored]);
  return countActive(restored);
}

/** For a job that the table has. The restore removes what the job has written since the backup, so it waits again. */
function rewind(job: Job, saved: Job, submission: Submission): Job {
  if (hasEnded(job)) {
    if (!mayRunAgain(job, submission) || !mayRunAgain(saved, submission)) return job;
    holdForOwner(job, msg`restored from a backup, after which it had ended as ${job.state}`, 'restored');
    Object.assign(job, waitingAgain(job));
  } else holdForOwner(job);
  job.dependency = structuredClone(saved.dependency);
  return job;
}

/** For a job that the table lacks. The backup has neither its tasks nor its checkpoint. */
function recreate(saved: Job, submission: Submission): Job {
  const job: Job = { ...saved, ...waitingAgain(saved), splitFrom: undefined };
  if (!mayRunAgain(saved, submission)) {
    setDetail(job, 'it had started before the backup, and may not be requeued');
    return { ...job, state: 'NODE_FAIL', endedAt: Date.now(), restarts: saved.restarts };
  }
  holdForOwner(
    job,
    saved.run
      ? 'restored from a backup; it had started, and a release runs it from its beginning'
      : 'restored from a backup; it may have run since',
    'restored',
  );
  return job;
}

const mayRunAgain = ({ run, decided }: Job, { mayRequeue }: Submission): boolean =>
  !decided?.includes('cancel') && (run === undefined || mayRequeue === true);

const waitingAgain = ({ run, restarts }: Job): Partial<Job> => ({
  state: 'PENDING',
  run: undefined,
  pid: undefined,
  endedAt: undefined,
  restarts: run ? (restarts ?? 0) + 1 : restarts,
});

/** A job outside an array counts as its only element. */
const elementsOf = ({ indexes }: Job): number[] => indexes ?? [0];

const byElement = (jobs: readonly Job[]): Map<number, Job> =>
  new Map(jobs.flatMap((job) => elementsOf(job).map((element) => [element, job] as const)));

const countActive = (jobs: readonly Job[]): number =>
  jobs.reduce((sum, job) => sum + (hasEnded(job) ? 0 : countOf(job)), 0);
