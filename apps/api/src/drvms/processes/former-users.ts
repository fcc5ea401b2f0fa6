import { Deadline, forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { type Actor, ownerIdOf } from '../../platform/access/actor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { personOf } from '../access/person.js';
import type { DrvmRow } from '../model/drvm-view.js';
import { drvmUserRepository } from '../repositories/drvm-user.repository.js';
import { SpecPush } from '../specs/spec-push.js';

const CHECK_EVERY_MS = 500;
/** Without a notice from the database. This finds the accounts that have expired, and makes up for a lost notice. */
const SWEEP_EVERY_MS = 30_000;
const PUSHES_AT_ONCE = 8;
const MAX_REMEMBERED_USES = 10_000;

/**
 * Keeps the list of former users in each DRVM's spec current, whatever has ended their access. The primary then ends their
 * sessions and holds their jobs. A DRVM that is stopped or unreachable gets the list with its next spec.
 */
@Injectable()
export class FormerUsers extends RecurringService {
  readonly #recorded = new Set<string>();
  #nextSweep: Deadline | undefined;
  protected readonly rounds = new Recurring(CHECK_EVERY_MS, () => this.#round(), new Logger('FormerUsers'));

  constructor(
    private readonly database: Database,
    private readonly specs: SpecPush,
    ledger: LedgerSession,
  ) {
    super();
    ledger.onNotice('drvs_access', () => {
      this.#nextSweep = undefined;
      void this.now();
    });
  }

  /** Call it before the actor starts any work in the DRVM. */
  async recordUse(actor: Actor, { id }: DrvmRow, siteAccount?: string): Promise<void> {
    const userId = ownerIdOf(actor);
    const name = siteAccount ?? personOf(actor);
    const key = `${id} ${userId} ${name}`;
    if (userId === null || this.#recorded.has(key)) return;
    await drvmUserRepository.add(this.database.unrestricted, id, userId, name);
    if (this.#recorded.size >= MAX_REMEMBERED_USES) this.#recorded.clear();
    this.#recorded.add(key);
  }

  async #round(): Promise<void> {
    if (this.#nextSweep?.hasPassed === false) return;
    this.#nextSweep = new Deadline(SWEEP_EVERY_MS);
    const slices = await this.#renewSpecs().catch((error: unknown) => {
      this.#nextSweep = undefined;
      throw error;
    });
    await forEachConcurrently(PUSHES_AT_ONCE, slices, ({ drvmId, nodeId }) =>
      this.specs.push(drvmId, nodeId),
    );
  }

  /** @returns the slices of the changed DRVMs that run */
  #renewSpecs(): Promise<{ drvmId: string; nodeId: string }[]> {
    return this.database.system(async (tx) => {
      const ids = await drvmUserRepository.reconcile(tx);
      if (ids.length === 0) return [];
      for (const id of ids) await sliceRepository.renewSpecsOfDrvm(tx, id);
      return tx.slice.findMany({
        where: { drvmId: { in: ids }, drvm: { wantedState: 'running' } },
        select: { drvmId: true, nodeId: true },
      });
    });
  }
}
