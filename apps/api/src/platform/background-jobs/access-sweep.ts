import { Deadline } from '@drvs/drvmm-core/async';
import { Logger } from '@nestjs/common';
import type { LedgerSession } from './ledger-session.js';
import { Recurring } from './recurring.js';
import { RecurringService } from './recurring-service.js';

/** Also the delay before a failed sweep is repeated. */
const CHECK_EVERY_MS = 500;
/** Without a notice from the database. This finds the accounts that have expired, and makes up for a lost notice. */
const SWEEP_EVERY_MS = 30_000;

/** A service that sweeps whenever the database announces a change of somebody's access, until a sweep succeeds. */
export abstract class AccessSweep extends RecurringService {
  #nextSweep: Deadline | undefined;
  protected readonly rounds: Recurring;

  constructor(name: string, ledger: Pick<LedgerSession, 'onNotice'>) {
    super();
    this.rounds = new Recurring(CHECK_EVERY_MS, () => this.#round(), new Logger(name));
    ledger.onNotice('drvs_access', () => {
      this.#nextSweep = undefined;
      void this.now();
    });
  }

  protected abstract sweep(): Promise<void>;

  async #round(): Promise<void> {
    if (this.#nextSweep?.hasPassed === false) return;
    // Set first, so that a notice that arrives during the sweep causes another.
    this.#nextSweep = new Deadline(SWEEP_EVERY_MS);
    try {
      await this.sweep();
    } catch (error) {
      this.#nextSweep = undefined;
      throw error;
    }
  }
}
