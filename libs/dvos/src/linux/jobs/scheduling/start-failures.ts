/**
 * Remembers where starts have failed. A failure concerns only the jobs that ask the same of the node: those of the same person,
 * with the same scratch disk and use of GPUs. They avoid the node for a while, so that they do not fail one after another.
 */

import { type Localizable } from '@drvs/contracts';
import type { Job } from '../records/job-record.js';
import type { JobTable } from '../records/job-table.js';

/** The pause doubles with each failure. */
const RETRY_MS = { first: 10_000, max: 120_000 };
/** Without a further attempt, a failure is forgotten after this. A large job needs a reservation to be tried again at all. */
const REMEMBERED_MS = { refusal: 3_600_000, other: 60_000 };
/** Outlasts the restart of an agent or a directory server. */
const GIVE_UP_MS = 900_000;

interface StartFailure {
  readonly node: string;
  readonly detail: Localizable;
  readonly pauseMs: number;
  readonly retryAt: number;
  readonly forgetAt: number;
}

export class StartFailures {
  /** By kind of job, then by node. */
  readonly #failures = new Map<string, Map<string, StartFailure>>();
  readonly #failingSince = new WeakMap<Job, number>();

  constructor(private readonly table: JobTable) {}

  of(job: Job): StartFailure[] {
    return this.#failures.size === 0 ? [] : [...(this.#failures.get(this.#kindOf(job))?.values() ?? [])];
  }

  /** @param backsOff true if the node refused the task. Other causes show without a start, so they are soon forgotten */
  note(job: Job, nodes: readonly string[], detail: Localizable, backsOff: boolean): void {
    const failures = this.#failures.getOrInsert(this.#kindOf(job), new Map());
    for (const node of nodes) {
      const last = failures.get(node);
      // Jobs that started together count once.
      if (last && last.retryAt > Date.now()) continue;
      const pauseMs = last && backsOff ? Math.min(RETRY_MS.max, 2 * last.pauseMs) : RETRY_MS.first;
      const forgetAt = Date.now() + (backsOff ? REMEMBERED_MS.refusal : REMEMBERED_MS.other);
      failures.set(node, { node, detail, pauseMs, retryAt: Date.now() + pauseMs, forgetAt });
    }
    if (backsOff && !this.#failingSince.has(job)) this.#failingSince.set(job, Date.now());
  }

  keepsFailing(job: Job): boolean {
    return Date.now() - (this.#failingSince.get(job) ?? Date.now()) >= GIVE_UP_MS;
  }

  /** The job has started on these nodes. */
  clear(job: Job, nodes: readonly string[]): void {
    this.#failingSince.delete(job);
    for (const node of nodes) this.#failures.get(this.#kindOf(job))?.delete(node);
  }

  prune(): void {
    for (const [kind, failures] of this.#failures) {
      for (const { node, forgetAt } of failures.values()) if (forgetAt < Date.now()) failures.delete(node);
      if (failures.size === 0) this.#failures.delete(kind);
    }
  }

  /** A saved job depends on its own checkpoint too. */
  #kindOf(job: Job): string {
    const { user, request } = this.table.submissionOf(job);
    const saved = job.run?.save === undefined ? '' : job.id;
    return `${request.scratchMiB} ${!!(request.gpus || request.gpusPerRank)} ${saved} ${user}`;
  }
}
