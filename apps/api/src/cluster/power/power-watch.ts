import { Injectable, Logger } from '@nestjs/common';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { PowerService } from './power.service.js';

const POLL_INTERVAL_MS = 1_000;
/** Nodes that are off or failed are checked only this often, in case somebody switched them on by hand. */
const RESTING_EVERY = 5;
const IN_STATES = {
  name: 'power-states',
  text: 'SELECT node_id AS "nodeId" FROM node_power WHERE state = ANY($1)',
};

/** Goes on with what was asked for when whoever asked does not wait any more, and notices nodes switched on by hand. */
@Injectable()
export class PowerWatch extends RecurringService {
  readonly #logger = new Logger('Power');
  /** A driver may take long. */
  protected readonly rounds = new Recurring(POLL_INTERVAL_MS, (signal) => this.#check(signal), this.#logger);
  #round = 0;

  constructor(
    private readonly database: Database,
    private readonly power: PowerService,
  ) {
    super();
  }

  async #check(signal: AbortSignal): Promise<void> {
    const resting = this.#round++ % RESTING_EVERY === 0 ? ['off', 'failed'] : [];
    const states = ['powering-off', 'powering-on', 'joining', ...resting];
    const rows = await this.database.readSystem<{ nodeId: string }>(IN_STATES, [states]);
    const outcomes = await Promise.allSettled(rows.map(({ nodeId }) => this.power.advance(nodeId, signal)));
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected' && !signal.aborted)
        this.#logger.warn((outcome.reason as Error).message);
    }
  }
}
