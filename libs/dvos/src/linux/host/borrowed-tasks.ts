/**
 * The tasks of a slice that run on loans. One whose loan is reclaimed is killed, but stays listed until the primary removes it.
 * Its usage says why it has ended, so the primary requeues its job however late it hears of that.
 */
import type { SliceLoans } from '@drvs/contracts';
import type { Task } from './task.js';

export class BorrowedTasks {
  /** As of the latest spec, even if the container has refused that. */
  loans: SliceLoans | undefined;

  /** @param kill does not wait for the task's other requests, such as a save */
  constructor(
    private readonly all: () => readonly Task[],
    private readonly kill: (task: Task) => Promise<void>,
  ) {}

  /** Kills the tasks whose loans have ended. */
  async follow(loans: SliceLoans | undefined): Promise<void> {
    this.loans = loans;
    for (const task of this.all()) this.mark(task);
    await this.#reclaim(this.all().filter((task) => task.loan === 'open' && !this.#hasLoan(task)));
  }

  /** Records that a task runs on a loan, if its job has one here. */
  mark(task: Task): void {
    if (task.loan === undefined && this.#hasLoan(task)) task.loan = 'open';
  }

  usedBytesOf(job: number): number {
    return this.#tasksOf(job).reduce((sum, { group }) => sum + group.memoryBytes(), 0);
  }

  reclaim(job: number): Promise<void> {
    return this.#reclaim(this.#tasksOf(job));
  }

  async #reclaim(tasks: readonly Task[]): Promise<void> {
    for (const task of tasks) task.loan = 'reclaimed';
    await Promise.all(tasks.map(this.kill));
  }

  #tasksOf(job: number): Task[] {
    return this.all().filter((task) => jobOf(task) === job && task.loan === 'open');
  }

  #hasLoan(task: Task): boolean {
    return this.loans?.borrowed.some(({ job }) => job === jobOf(task)) === true;
  }
}

const jobOf = ({ identity }: Task): number | undefined => identity.reservation?.preemptibleJob;
