/** Notices an `srun` or `salloc` that was killed, and frees what it held. While it lives, it always has a request waiting. */
import { SIGKILL } from '../../../processes/signals.js';
import type { JobDeps } from '../job-deps.js';
import type { Runs } from './runs.js';

/** How long a command has for its next request: after it has closed one, and after a response. */
const AFTER_CLOSE_MS = 3_000;
const AFTER_RESPONSE_MS = 60_000;
/** After a change of the primary. A command that is stopped, or blocked by its reader, asks again only when it goes on. */
const UNSEEN_MS = 3_600_000;

export class Callers {
  /** By the token of the command. */
  readonly #known = new Map<string, { requests: number; dueMs: number }>();

  constructor(
    private readonly deps: JobDeps<'table' | 'links' | 'signal' | 'isFrozen'>,
    private readonly runs: Pick<Runs, 'stop' | 'endStep'>,
  ) {}

  /** Holds a command's request until `isMet`. */
  async wait(token: string, isMet: () => boolean, signal: AbortSignal): Promise<void> {
    const caller = this.#callerOf(token);
    caller.requests++;
    try {
      await this.deps.jobs.changes.until(isMet, signal, this.deps.signal);
    } finally {
      caller.requests--;
      caller.dueMs = performance.now() + (signal.aborted ? AFTER_CLOSE_MS : AFTER_RESPONSE_MS);
    }
  }

  check(): void {
    const { table } = this.deps.jobs;
    const needed = new Set<string>();
    const isGone = (token: string, pid: number): boolean => {
      needed.add(token);
      return this.#isGone(token, pid);
    };
    for (const job of table.active()) {
      const { callerPid, requestKey } = table.submissionOf(job);
      if (callerPid !== undefined && !job.run?.isDetached && isGone(requestKey!, callerPid))
        this.runs.stop(job, 'CANCELLED', 'the command that asked for it has ended');
      for (const step of job.run?.steps ?? [])
        if (!step.exit && isGone(step.token, step.callerPid))
          this.runs.endStep(job, step, { code: 0, signal: SIGKILL });
    }
    for (const [token, { requests }] of this.#known)
      if (requests === 0 && !needed.has(token)) this.#known.delete(token);
  }

  #isGone(token: string, pid: number): boolean {
    const { table, links, isFrozen } = this.deps;
    const [task, caller] = [table.find(pid), this.#callerOf(token)];
    if (task === undefined || task.state === 'ended') return true;
    const { isBraked, isHalted } = task.record;
    const canAsk =
      task.state === 'running' && links.isConnected(task) && !isFrozen() && !isBraked && !isHalted;
    if (!canAsk) caller.dueMs = Math.max(caller.dueMs, performance.now() + AFTER_RESPONSE_MS);
    return caller.requests === 0 && caller.dueMs < performance.now();
  }

  #callerOf(token: string): { requests: number; dueMs: number } {
    return this.#known.getOrInsertComputed(token, () => ({
      requests: 0,
      dueMs: performance.now() + UNSEEN_MS,
    }));
  }
}
