/** What follows a run of a service: when it starts again, and which logs it keeps. */
import { type Localizable, msg } from '@drvs/contracts';
import { logFailure } from '../../../driver/log-failure.js';
import { signalByNumber } from '../../../processes/signals.js';
import type { Task } from '../../../supervisor/primary/task.js';
import type { JobDeps } from '../job-deps.js';
import { setDetail } from '../records/job-detail.js';
import { elapsedMsOf, type Job } from '../records/job-record.js';

/** After a run of this length, a service starts again at once. */
const STEADY_MS = 60_000;
const BACK_OFF = { firstMs: 1_000, maxMs: 300_000 };
/** The log of each run is limited to 8 MiB. */
const KEPT_LOGS = 5;

/** @param quickEnds how many runs in a row have been short */
export const backOffMsOf = (quickEnds: number): number =>
  quickEnds <= 1 ? 0 : Math.min(BACK_OFF.maxMs, BACK_OFF.firstMs * 2 ** (quickEnds - 2));

/** For a service whose run has ended, before it is requeued or stopped. */
export function noteServiceEnd({ table }: JobDeps<'table'>, job: Job, task: Task | undefined): void {
  const { quickEnds: before = 0, keptMs: keptBefore = 0, pids: earlier = [] } = job.upkeep ?? {};
  const { state } = job.run!.stop!;
  const isRequested = state === 'CANCELLED' || (state === 'PENDING' && !task?.record.isInterrupted);
  const quickEnds = isRequested || elapsedMsOf(job) >= STEADY_MS ? 0 : before + 1;
  const backOffMs = backOffMsOf(quickEnds);
  const keptMs = keptBefore + elapsedMsOf(job);
  // Restarts must not hold room beyond the queue's time limit, or take it back from a job that has preempted the service.
  const keepsRoom =
    backOffMs === 0 &&
    state !== 'CANCELLED' &&
    job.detailCode !== 'recalled' &&
    keptMs < (job.limitSeconds ?? Number.POSITIVE_INFINITY) * 1_000;
  const pids = [...earlier, job.run!.parts[0]!.pid];
  for (const pid of pids.slice(0, -KEPT_LOGS))
    table.deleteOutput(pid).catch(logFailure('removing an old log of a service'));
  job.upkeep = { quickEnds, keptMs: keepsRoom ? keptMs : undefined, pids: pids.slice(-KEPT_LOGS) };
  job.notBefore = Date.now() + backOffMs;
  if (state === 'FAILED' || state === 'COMPLETED') setDetail(job, causeOf(job, task));
}

function causeOf({ run }: Job, task: Task | undefined): Localizable {
  const { code = 0, signal = 0 } = run!.exit ?? {};
  if (task?.execErrno) return msg`its program or its directory is missing, or cannot be used`;
  if (signal) return msg`it was ended by ${signalByNumber(signal)?.name ?? signal}`;
  return code
    ? msg`it exited with code ${code}`
    : msg`it exited with code 0; a service must stay in the foreground`;
}
