import { join } from 'node:path';
import type { Ending } from '@drvs/dvos/processes';
import { LocalJournal } from '@drvs/dvos/processes';
import type { Job, JobQueue, JobRequest } from './job-queue.js';

export const JOURNAL_FILE = 'jobs.jsonl';

type Line =
  | { t: 'queued'; id: number; at: number; request: JobRequest }
  | { t: 'ended'; id: number; ending: Ending; cpuMs: number; writtenBytes?: number };

/** Stores the queue, so that unfinished jobs start again after a restart of the primary, and finished ones stay known. */
export class JobJournal extends LocalJournal<Line> {
  /** Fills `queue` with the stored jobs. */
  constructor(folder: string, queue: JobQueue) {
    super(join(folder, JOURNAL_FILE), () =>
      [...queue.all()].flatMap((job) => (job.ending ? [queuedLine(job), endedLine(job)] : [queuedLine(job)])),
    );
    this.open((line) => {
      const job = queue.find(line.id);
      if (line.t === 'queued') queue.add(line.request, line.at, line.id);
      else if (job !== undefined) queue.end(job, line.ending, line.cpuMs, line.writtenBytes);
    });
  }

  queued(job: Job): void {
    this.append(queuedLine(job));
  }

  ended(job: Job): void {
    this.append(endedLine(job));
  }
}

function queuedLine({ id, queuedAt, program, args, env, stdinPath, node, avoid, temporaryFiles }: Job): Line {
  const request = { program, args, env, stdinPath, node, avoid, temporaryFiles };
  return { t: 'queued', id, at: queuedAt, request };
}

function endedLine({ id, ending, cpuMs, writtenBytes }: Job): Line {
  return { t: 'ended', id, ending: { ...ending! }, cpuMs, writtenBytes };
}
