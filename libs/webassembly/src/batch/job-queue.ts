import type { Ending } from '@drvs/dvos/processes';

/** What a job runs, and on what. */
export interface JobRequest {
  /** Path of the program among the objects. */
  readonly program: string;
  readonly args: readonly string[];
  readonly env: readonly string[];
  /** The object that is its standard input; null: nothing is. */
  readonly stdinPath: string | null;
  /** The only node where it may run; null: any. */
  readonly node: number | null;
  readonly avoid: readonly number[];
  /** Removed when no job needs them any more. */
  readonly temporaryFiles?: readonly string[];
}

export interface Job extends JobRequest {
  readonly id: number;
  state: 'queued' | 'running' | 'ended';
  /** Where it runs or ran; -1: nowhere yet. */
  index: number;
  /** How often it was started. */
  tries: number;
  readonly queuedAt: number;
  ending: Ending | null;
  cpuMs: number;
  /** All of its output, kept or not. */
  writtenBytes?: number;
}

/** Where jobs could run now. */
export interface JobNode {
  readonly index: number;
  /** Jobs that it may have at a time. */
  readonly places: number;
}

/** A job whose node is lost starts again, unless it has seen this many nodes fail: it may be the cause. */
const MAX_TRIES = 3;
/** Enough for a user who submitted thousands to ask for each. */
const MAX_ENDED_JOBS = 10_000;
export const MAX_QUEUED_JOBS = 100_000;

/** The jobs of a DRVM, in the order in which they came. A state machine: it runs nothing itself. */
export class JobQueue {
  readonly #jobs = new Map<number, Job>();
  readonly #queued = new Set<Job>();
  readonly #running = new Map<number, Set<Job>>();
  readonly #ended = new Set<number>();
  #lastId = 0;

  /** @returns null when as many wait as may */
  add(request: JobRequest, now: number, id = this.#lastId + 1): Job | null {
    if (this.#queued.size >= MAX_QUEUED_JOBS) return null;
    this.#lastId = Math.max(this.#lastId, id);
    const job: Job = {
      ...request,
      id,
      state: 'queued',
      index: -1,
      tries: 0,
      queuedAt: now,
      ending: null,
      cpuMs: 0,
    };
    this.#jobs.set(id, job);
    this.#queued.add(job);
    return job;
  }

  find(id: number): Job | undefined {
    return this.#jobs.get(id);
  }

  all(): Iterable<Job> {
    return this.#jobs.values();
  }

  /** Those that have not ended. */
  *present(): Generator<Job> {
    for (const job of this.#jobs.values()) if (job.ending === null) yield job;
  }

  runningOn(index: number): number {
    return this.#running.get(index)?.size ?? 0;
  }

  /** Gives jobs to nodes that have places for them, the one with the most places left first. @returns those to begin */
  dispatch(nodes: readonly JobNode[]): Job[] {
    const left = new Map(nodes.map(({ index, places }) => [index, places - this.runningOn(index)]));
    const begun: Job[] = [];
    let free = 0;
    for (const places of left.values()) free += Math.max(0, places);
    for (const job of this.#queued) {
      if (free === 0) break;
      let best = -1;
      for (const [index, places] of left) {
        const isAllowed = job.node === null ? !job.avoid.includes(index) : job.node === index;
        if (isAllowed && places > 0 && places > (left.get(best) ?? 0)) best = index;
      }
      if (best < 0) continue;
      left.set(best, left.get(best)! - 1);
      free--;
      this.#queued.delete(job);
      const running = this.#running.getOrInsert(best, new Set());
      running.add(job);
      job.state = 'running';
      job.index = best;
      job.tries++;
      begun.push(job);
    }
    return begun;
  }

  /** @returns jobs that are forgotten for it */
  end(job: Job, ending: Ending, cpuMs: number, writtenBytes?: number): Job[] {
    if (job.ending !== null) return [];
    this.#queued.delete(job);
    this.#running.get(job.index)?.delete(job);
    job.state = 'ended';
    job.ending = ending;
    job.cpuMs = cpuMs;
    job.writtenBytes = writtenBytes;
    this.#ended.add(job.id);
    const forgotten: Job[] = [];
    for (const id of this.#ended) {
      if (this.#ended.size <= MAX_ENDED_JOBS) break;
      this.#ended.delete(id);
      forgotten.push(this.#jobs.get(id)!);
      this.#jobs.delete(id);
    }
    return forgotten;
  }

  /** Its node had no room after all, or is lost. @returns false when it was started too often, and must end */
  putBack(job: Job, countsAsTry: boolean): boolean {
    if (job.ending !== null || job.state !== 'running') return true;
    this.#running.get(job.index)?.delete(job);
    if (!countsAsTry) job.tries--;
    if (job.tries >= MAX_TRIES) return false;
    job.state = 'queued';
    this.#queued.add(job);
    return true;
  }
}
