import { DrvsError } from '@drvs/contracts';
import { planMemoryReturn } from '@drvs/policy';
import { Injectable, Logger } from '@nestjs/common';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { type ByNode, ShiftOperations } from './shift-operations.js';

/** A shift also lasts at least so long: the program may be run again. */
const EVERY_MS = 60_000;

/** Gives slices their memory back once the process that it was shifted to no longer needs it. */
@Injectable()
export class MemoryReturns extends RecurringService {
  readonly #logger = new Logger('MemoryReturns');
  protected readonly rounds = new Recurring(
    EVERY_MS,
    (signal) => this.returnShiftedBefore(new Date(Date.now() - EVERY_MS), signal),
    this.#logger,
  );

  constructor(
    private readonly database: Database,
    private readonly shifts: ShiftOperations,
  ) {
    super();
  }

  async returnShiftedBefore(before: Date, signal?: AbortSignal): Promise<void> {
    for (const drvmId of await this.shifts.stillShifted(before)) {
      signal?.throwIfAborted();
      const use = await this.shifts.use(drvmId);
      await this.database
        .system((tx) => this.#return(tx, drvmId, use))
        .catch((thrown: unknown) => {
          const { code, message } = DrvsError.from(thrown);
          if (code !== 'OperationUnderWay') this.#logger.warn(`DRVM ${drvmId}: ${message}`);
        });
    }
  }

  async #return(tx: Transaction, drvmId: string, use: ByNode): Promise<void> {
    const locked = await this.shifts.lock(tx, drvmId);
    if (locked === null) return;
    const { drvm, free } = locked;
    const original = await this.shifts.originalSizes(tx, drvm);
    const shift = planMemoryReturn(
      drvm.slices.map(({ nodeId, memoryMiB }) => ({
        nodeId,
        guaranteed: memoryMiB,
        used: use.get(nodeId) ?? null,
        original: original[nodeId]!,
        free: free.get(nodeId) ?? 0,
      })),
    );
    if (shift !== null)
      await this.shifts.start(tx, drvm, shift, `the shifted memory of ${drvm.name} returns`);
  }
}
