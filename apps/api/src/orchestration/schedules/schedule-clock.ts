import { Injectable, Logger } from '@nestjs/common';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { SchedulesService } from './schedules.service.js';

/** How often the schedules are checked. */
const POLL_INTERVAL_MS = 5_000;

/** Checks the schedules for as long as the process runs. */
@Injectable()
export class ScheduleClock extends RecurringService {
  readonly #logger = new Logger('Schedules');
  protected readonly rounds = new Recurring(POLL_INTERVAL_MS, () => this.schedules.runDue(), this.#logger);

  constructor(private readonly schedules: SchedulesService) {
    super();
  }
}
