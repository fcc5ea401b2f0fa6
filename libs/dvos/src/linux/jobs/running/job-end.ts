/** Records how a job has ended: its state, a line in its output, its person's usage, and mail. */
import { type JobState, type Localizable, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { shareOf } from '@drvs/policy';
import { logFailure } from '../../../driver/log-failure.js';
import { SIGTERM } from '../../../processes/signals.js';
import type { Task } from '../../../supervisor/primary/task.js';
import { addCharge } from '../accounting/job-usage.js';
import { countRun, type MeterDeps } from '../accounting/usage-meter.js';
import { formatInstant } from '../commands/times.js';
import { awaitNextRun } from '../cron/recurrence.js';
import type { JobDeps } from '../job-deps.js';
import { setDetail } from '../records/job-detail.js';
import { elapsedMsOf, hostOf, type Job, requeuedAtRecall } from '../records/job-record.js';
import { jobSlices } from '../scheduling/capacity.js';
import { kindOf } from '../scheduling/quick-failures.js';
import { noteServiceEnd } from '../services/service-restart.js';
import { filesOf } from './job-environment.js';
import { type MailDeps, mailAbout } from './job-mail.js';
import { measure, tasksOf } from './job-tasks.js';
import { taskOutputOf } from './task-output.js';

/** Only the removal of a task reveals its last usage, and a process that was killed for lack of memory. */
const REMOVAL_WAIT_MS = 10_000;
const MAX_DETAIL_CHARACTERS = 500;
const CAUSES: Partial<Record<JobState, string>> = {
  CANCELLED: '',
  TIMEOUT: ' DUE TO TIME LIMIT',
  NODE_FAIL: ' DUE TO NODE FAILURE',
  PENDING: ' DUE TO JOB REQUEUE',
};

export type EndDeps = MailDeps & MeterDeps & JobDeps<'files' | 'signal'>;

/** For a job whose tasks have all ended. */
export async function finishRun(deps: EndDeps, job: Job): Promise<void> {
  const { table } = deps.jobs;
  const run = job.run!;
  const tasks = tasksOf(deps.table, job).filter((task) => task !== undefined);
  const endedAt = Math.max(run.startedAt, ...tasks.map(({ record }) => record.endedAt ?? 0));
  await within(REMOVAL_WAIT_MS, Promise.all(tasks.map(({ removed }) => removed)));
  measure(deps, job);
  await reportMemoryKill(deps, job);
  noteRecall(job, tasks);
  if (run.stop!.state === undefined || run.stop!.state === 'FAILED') {
    const hasSucceeded = !run.stop!.state && run.exit?.code === 0 && run.exit.signal === 0;
    run.stop!.state = run.hasMemoryKills ? 'OUT_OF_MEMORY' : hasSucceeded ? 'COMPLETED' : 'FAILED';
  }
  if (run.stop!.state === 'OUT_OF_MEMORY') setDetail(job, memoryKillOf(job));
  const files = filesOf(job, table.submissionOf(job));
  if (files && tasks[0]) {
    // The task has output of its own only if the script's files could not be opened.
    const own = await taskOutputOf(tasks[0]).catch(logFailure('reading why a job failed'));
    const complaint = own?.text
      .replace(/^.*?error: /, '')
      .trim()
      .slice(0, MAX_DETAIL_CHARACTERS);
    if (complaint) setDetail(job, complaint);
    const note = noteOf(job);
    if (note) await writeNote(deps, job, note);
  }
  deps.signal.throwIfAborted();
  for (const step of run.steps.filter(({ exit }) => !exit))
    Object.assign(step, { endedAt, exit: { code: 0, signal: SIGTERM } });
  job.endedAt = endedAt;
  run.save = undefined;
  charge(deps, job, { isLast: true });
  noteOutcome(deps, job);
  const submission = table.submissionOf(job);
  const isCancelled = run.stop!.state === 'CANCELLED';
  if (submission.service) noteServiceEnd(deps, job, tasks[0]);
  if (!isCancelled && table.crontabs.lists(submission)) awaitNextRun(deps, job);
  else if (run.stop!.state === 'PENDING' || (submission.service && !isCancelled)) requeue(deps, job);
  else endJob(deps, job, run.stop!.state!);
}

/** Asks the API to check a node on which quick failures gather. The end of a job that has run on several nodes points to none of them. */
function noteOutcome({ jobs, emit }: EndDeps, job: Job): void {
  const submission = jobs.table.submissionOf(job);
  const { parts, stop, moves } = job.run!;
  if (
    submission.kind !== 'batch' ||
    parts.length > 1 ||
    moves?.length ||
    !['COMPLETED', 'FAILED'].includes(stop!.state!)
  )
    return;
  const { node } = parts[0]!;
  const outcome = { hasFailed: stop!.state === 'FAILED', ranMs: elapsedMsOf(job) };
  if (jobs.quickFailures.noteEnd(kindOf(job, submission), node, outcome))
    emit({ kind: 'node.check-wanted', pid: null, node, text: '' });
}

/** A script that has lost a task or a process with its loan can end with any exit code, before the primary hears why. */
function noteRecall(job: Job, tasks: readonly Task[]): void {
  const stop = job.run!.stop!;
  if (![undefined, 'FAILED', 'PENDING'].includes(stop.state)) return;
  const wasRequeuedInTime = stop.state === 'PENDING' && job.detailCode === 'recalled';
  if (!wasRequeuedInTime) {
    if (!tasks.some(({ record }) => record.isReclaimed)) return;
    stop.state = 'PENDING';
    setDetail(job, requeuedAtRecall('the memory was taken back before it was saved'), 'recalled');
  }
  job.recalls = (job.recalls ?? 0) + 1;
}

const memoryKillOf = ({ run }: Job): Localizable =>
  msg`a process was killed at the job’s limit of ${run!.parts[0]!.memoryMiB} MiB`;

/** Once per run. The job may go on, or wait for the killed process until its time is up. */
export async function reportMemoryKill(deps: EndDeps, job: Job): Promise<void> {
  const run = job.run!;
  if (run.hasMemoryKills || !tasksOf(deps.table, job).some((task) => task?.record.hasMemoryKills)) return;
  run.hasMemoryKills = true;
  const cause = memoryKillOf(job);
  // The reason of a cancellation or a requeue stays.
  if (!run.stop || job.detail === undefined) setDetail(job, cause);
  deps.jobs.table.saveLater(job);
  await writeNote(
    deps,
    job,
    `Detected oom-kill event(s) in StepId=${job.id}.batch: ${cause}. Ask for more with --mem.`,
  );
}

async function writeNote({ jobs, files }: EndDeps, job: Job, note: string): Promise<void> {
  const submission = jobs.table.submissionOf(job);
  const path = filesOf(job, submission)?.stderr;
  if (path?.startsWith('/home/'))
    await files
      .append(path, `slurmstepd: error: ${note}\n`, submission.owner?.uid)
      .catch(logFailure('writing to the output of a job'));
}

function noteOf({ id, run, detail }: Job): string | undefined {
  const { at, state } = run!.stop!;
  const cause = CAUSES[state!];
  if (cause === undefined) return undefined;
  return `*** JOB ${id} ON ${hostOf(run!.parts[0]!)} CANCELLED AT ${formatInstant(at)}${cause} ***${detail ? ` (${detail})` : ''}`;
}

export function endJob(deps: MailDeps, job: Job, state: JobState): void {
  job.state = state;
  job.endedAt ??= Date.now();
  deps.jobs.table.saveLater(job);
  mailAbout(deps, job, 'END');
  deps.jobs.wake();
}

/** For a job of which nothing runs. It will start from its beginning. */
export function requeue(deps: MailDeps, job: Job): void {
  const restarts = job.run ? (job.restarts ?? 0) + 1 : job.restarts;
  Object.assign(job, { state: 'PENDING', run: undefined, pid: undefined, endedAt: undefined, restarts });
  deps.jobs.table.saveLater(job);
  mailAbout(deps, job, 'REQUEUE');
}

/** Counts a run that has ended or was saved at its limit, and adds its time since the last charge to fair share. */
export function charge(deps: EndDeps, job: Job, { isLast }: { isLast: boolean }): void {
  const [run, slices] = [job.run!, jobSlices(deps)];
  const account = countRun(deps, job, isLast, slices);
  const durationMs = Math.max(0, elapsedMsOf(job) - (run.savedAtMs ?? 0));
  const sizes = slices.map(({ size }) => size);
  addCharge(account, durationMs * shareOf(run.parts, sizes), Date.now());
  deps.jobs.table.saveLater(account);
}
