import { appendFileSync, closeSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Ending } from '../abi/ending.js';
import { type Job, JobQueue, type JobRequest } from './job-queue.js';

type Line =
  | { readonly t: 'queued'; readonly id: number; readonly at: number; readonly request: JobRequest }
  | {
      readonly t: 'ended';
      readonly id: number;
      readonly ending: Ending;
      readonly cpuMs: number;
      readonly writtenBytes?: number;
    };

/**
 * The jobs of a DRVM in `jobs.jsonl`, so that those that wait or run when its home goes are begun again with it, and those that
 * have ended are still known. A line cut short by a crash is dropped.
 */
export class JobJournal {
  readonly #file: number;

  private constructor(path: string) {
    this.#file = openSync(path, 'a', 0o600);
  }

  static open(folder: string): { journal: JobJournal; queue: JobQueue } {
    const path = join(folder, 'jobs.jsonl');
    const queue = new JobQueue();
    for (const line of readLines(path)) {
      if (line.t === 'queued') queue.add(line.request, line.at, line.id);
      else {
        const job = queue.find(line.id);
        if (job !== undefined) queue.end(job, line.ending, line.cpuMs, line.writtenBytes);
      }
    }
    // Written anew with what is remembered: else it would grow for ever.
    const kept = [...queue.all()].flatMap((job) =>
      job.ending === null ? [queuedLine(job)] : [queuedLine(job), endedLine(job)],
    );
    writeFileSync(`${path}.half`, kept.join(''), { mode: 0o600 });
    renameSync(`${path}.half`, path);
    return { journal: new JobJournal(path), queue };
  }

  queued(job: Job): void {
    appendFileSync(this.#file, queuedLine(job));
  }

  ended(job: Job): void {
    appendFileSync(this.#file, endedLine(job));
  }

  close(): void {
    closeSync(this.#file);
  }
}

function queuedLine({
  id,
  queuedAt: at,
  program,
  args,
  env,
  stdinPath,
  node,
  avoid,
  temporaryFiles,
}: Job): string {
  const request: JobRequest = { program, args, env, stdinPath, node, avoid, temporaryFiles };
  return `${JSON.stringify({ t: 'queued', id, at, request } satisfies Line)}\n`;
}

const endedLine = ({ id, ending, cpuMs, writtenBytes }: Job): string =>
  `${JSON.stringify({ t: 'ended', id, ending: { ...ending! }, cpuMs, writtenBytes } satisfies Line)}\n`;

function* readLines(path: string): Generator<Line> {
  let text = '';
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
  for (const line of text.split('\n')) {
    try {
      if (line !== '') yield JSON.parse(line) as Line;
    } catch {
      // The tail of a write that a crash cut short.
    }
  }
}
