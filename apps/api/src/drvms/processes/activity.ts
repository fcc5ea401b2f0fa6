import { Injectable, Logger } from '@nestjs/common';
import { Database } from '../../platform/database/database.js';
import { classEndRepository } from '../repositories/class-end.repository.js';
import { leaseRepository } from '../repositories/lease.repository.js';

/** Well below the shortest idle time of a lease. */
const RECORD_EVERY_MS = 2_000;

/** A DRVM is not idle while somebody uses it, however little CPU that takes. */
@Injectable()
export class Activity {
  readonly #logger = new Logger('Leases');
  readonly #recent = new Set<string>();

  constructor(private readonly database: Database) {}

  note(drvmId: string): void {
    if (this.#recent.has(drvmId)) return;
    this.#recent.add(drvmId);
    setTimeout(() => this.#recent.delete(drvmId), RECORD_EVERY_MS).unref();
    const { unrestricted } = this.database;
    Promise.all([
      leaseRepository.setIdleSince(unrestricted, drvmId, null),
      classEndRepository.noteActivity(unrestricted, drvmId),
    ]).catch(({ message }: Error) => this.#logger.warn(`activity was not recorded: ${message}`));
  }
}
