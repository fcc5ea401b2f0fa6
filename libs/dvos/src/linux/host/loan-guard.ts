/**
 * Kills borrowers when their lender grows into the memory that they use. A loan does not lower the lender's limits in the
 * kernel, so its tasks can grow at any speed. This frees that memory on the node, without the API or either primary.
 */
import type { SliceLoans } from '@drvs/contracts';
import type { BorrowedTasks } from './borrowed-tasks.js';
import type { TaskLimits } from './task-limits.js';

const MIB = 1_048_576;
/** Less than what is left when the API recalls a loan, so a borrower is saved if there is time. */
const MARGIN_SHARE = 0.02;
/** The next check comes before tasks that grow at this speed can use up what is left. */
const GROWTH_BYTES_PER_MS = 32 * MIB;
const MIN_PAUSE_MS = 20;
const MAX_PAUSE_MS = 500;
/** With many tasks, a pause is at least this many times as long as the last check. */
const REST_FACTOR = 10;

export interface LoanParty {
  readonly limits: Pick<TaskLimits, 'ownMiB' | 'ownUsedBytes'>;
  readonly borrowed: BorrowedTasks;
}

export class LoanGuard {
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly slices: () => readonly LoanParty[],
    private readonly warn: (error: unknown) => void,
  ) {}

  /** Checks go on for as long as a slice lends. */
  wake(pauseMs = 0): void {
    this.#timer ??= setTimeout(() => this.#check(), pauseMs).unref();
  }

  #check(): void {
    this.#timer = undefined;
    const lenders = this.slices().filter(({ borrowed }) => borrowed.loans?.lent.memoryMiB);
    if (lenders.length === 0) return;
    const beganMs = performance.now();
    let pauseMs = MAX_PAUSE_MS;
    for (const lender of lenders) {
      try {
        pauseMs = Math.min(pauseMs, this.#makeRoom(lender) / GROWTH_BYTES_PER_MS);
      } catch (error) {
        this.warn(error);
      }
    }
    this.wake(Math.max(MIN_PAUSE_MS, pauseMs, REST_FACTOR * (performance.now() - beganMs)));
  }

  /** The largest borrowers go first, so that few lose their work. @returns the bytes that are left until the next must go */
  #makeRoom(lender: LoanParty): number {
    const { ownMiB, ownUsedBytes } = lender.limits;
    // Its slice has not been started or adopted yet.
    if (ownMiB === 0) return Number.POSITIVE_INFINITY;
    const borrowers = this.slices()
      .filter((slice) => slice !== lender)
      .flatMap(({ borrowed }) =>
        (borrowed.loans?.borrowed ?? [])
          .filter(({ id }) => isLentBy(lender.borrowed.loans!, id))
          .map(({ job, memoryMiB }) => ({
            borrowed,
            job,
            bytes: Math.min(memoryMiB * MIB, borrowed.usedBytesOf(job)),
          })),
      )
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => b.bytes - a.bytes);
    let leftBytes = borrowers.reduce(
      (left, { bytes }) => left - bytes,
      ownMiB * MIB * (1 - MARGIN_SHARE) - ownUsedBytes,
    );
    for (const { borrowed, job, bytes } of borrowers) {
      if (leftBytes >= 0) break;
      borrowed.reclaim(job).catch(this.warn);
      leftBytes += bytes;
    }
    return borrowers.length > 0 ? leftBytes : Number.POSITIVE_INFINITY;
  }
}

/** A loan that 0.5.0 has stored can be from any lender on the node. */
const isLentBy = ({ lent }: SliceLoans, id: string | undefined): boolean =>
  id === undefined || (lent.ids?.includes(id) ?? true);
