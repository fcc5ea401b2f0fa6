import { z } from 'zod';
import { FailureRate, type RsHost, reasonOf } from './rs.js';

export const TaskRecord = z.object({ name: z.string(), restarts: z.int(), lastFailure: z.string() });
export type TaskRecord = z.infer<typeof TaskRecord>;

export type SupervisorHost = Pick<RsHost, 'failuresMost' | 'report' | 'giveUp'>;

/** RS for a part of the system that shares no state with the primary's servers, and so restarts alone: SCHED, and each node's INET. */
export class TaskSupervisor {
  readonly record: TaskRecord;
  /** It has failed, and its next instance is yet to be made. */
  isDown = false;
  readonly #rate: FailureRate;

  /** @param renew makes the next instance, without reading anything of the one that has failed */
  constructor(
    name: string,
    private readonly host: SupervisorHost,
    private readonly renew: () => void,
  ) {
    this.record = { name, restarts: 0, lastFailure: '' };
    this.#rate = new FailureRate(host.failuresMost);
  }

  /** Does work of the task. @returns undefined when it has crashed at that */
  guard<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      this.crashed(error);
      return undefined;
    }
  }

  crashed(error: unknown): void {
    console.error(`${this.record.name} crashed:`, error);
    this.failed(`it crashed: ${reasonOf(error)}`);
  }

  failed(reason: string): void {
    if (this.isDown) return;
    this.isDown = true;
    this.record.restarts++;
    this.record.lastFailure = reason;
    // Not within the work at which it failed.
    queueMicrotask(() => this.#restart(`${this.record.name} was restarted: ${reason}`));
  }

  #restart(text: string): void {
    try {
      this.#rate.count();
      this.isDown = false;
      this.renew();
      this.host.report(text);
    } catch (error) {
      this.host.giveUp(`${text}; the restart failed: ${reasonOf(error)}`);
    }
  }
}
