import { EIO, ENOSPC, OK } from '../../abi/statuses.js';

/** Free space of the host that is left for the journal and for other programs. */
export const HOST_MARGIN_BYTES = 32 * 1024 * 1024;
const DISK_FULL = 'the disk of the node is full';

/** Whether the host's disk accepts writes, and the problem that was last reported. */
export class DiskHealth {
  /** OK, or the status of the last failure, until a flush succeeds. */
  status = OK;
  problem: string | null = null;
  freeBytes = Number.POSITIVE_INFINITY;

  constructor(private readonly onProblem?: (problem: string | null) => void) {}

  report(problem: string | null): void {
    this.problem = problem;
    this.onProblem?.(problem);
  }

  /** @returns ENOSPC or EIO */
  failed(error: unknown): number {
    const { code, message } = error as NodeJS.ErrnoException;
    this.status = code === 'ENOSPC' || code === 'EDQUOT' ? ENOSPC : EIO;
    const problem = `${this.status === ENOSPC ? DISK_FULL : 'the disk of the node is failing'}: ${message}`;
    if (this.problem !== problem) this.report(problem);
    return this.status;
  }

  flushed(): void {
    const problem = this.freeBytes < HOST_MARGIN_BYTES ? DISK_FULL : null;
    if (this.problem !== problem) this.report(problem);
    this.status = OK;
  }
}
