import type { NodeAmounts, PlaceRequest } from './place-job.js';

export interface WaitingJob {
  readonly id: number;
  readonly user: string;
  /** How many equal jobs of an array may start. */
  readonly count: number;
  readonly request: PlaceRequest;
  /** The nodes on which its start may fail. It takes what is free there, and no room is kept for it. */
  readonly doubtfulNodes?: readonly string[];
  /** A drain has saved it, so it goes before all others. */
  readonly isDisplaced?: boolean;
  /** Infinite without a time limit. */
  readonly limitMs: number;
}

export interface RunningPart extends NodeAmounts {
  /** What moving it would cost; absent if it cannot move. */
  readonly pauseMs?: number;
}

export interface RunningJob {
  readonly id: number;
  readonly user: string;
  readonly parts: readonly RunningPart[];
  /** Until its time limit. */
  readonly leftMs: number;
  /** It is no job, but the room that this saved job has left. Only jobs that a drain has saved may take it. */
  readonly keptFor?: number;
}

/** The scheduler's input. */
export interface QueueState {
  /** What the nodes that take jobs have for them, including what running jobs hold. */
  readonly nodes: readonly NodeAmounts[];
  readonly running: readonly RunningJob[];
  /** Those that lack only resources. Each person's are in the order in which they should start. */
  readonly waiting: readonly WaitingJob[];
  /** By person: `shareOf` their past jobs times their milliseconds, with older ones counting less. */
  readonly usage: ReadonlyMap<string, number>;
}

/** The largest fraction of any resource of `nodes` that `parts` take. */
export function shareOf(parts: readonly NodeAmounts[], nodes: readonly NodeAmounts[]): number {
  const shares = (['cpus', 'memoryMiB', 'gpus'] as const).map((name) => {
    const [taken, all] = [parts, nodes].map((list) => list.reduce((sum, each) => sum + each[name], 0));
    return taken / Math.max(1, taken, all);
  });
  return Math.max(...shares);
}

/** At most `count` of the jobs, in their order. People take turns, so that one person's many jobs hide nobody else's. */
export function firstOfEach(jobs: readonly WaitingJob[], count: number): readonly WaitingJob[] {
  if (jobs.length <= count) return jobs;
  const chosen = new Set<WaitingJob>();
  let lines = [...Map.groupBy(jobs, ({ user }) => user).values()];
  for (let turn = 0; chosen.size < count; turn++) {
    lines = lines.filter((line) => turn < line.length);
    for (const line of lines.slice(0, count - chosen.size)) chosen.add(line[turn]);
  }
  return jobs.filter((job) => chosen.has(job));
}
