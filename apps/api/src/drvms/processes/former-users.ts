import { Injectable } from '@nestjs/common';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { type Actor, ownerIdOf } from '../../platform/access/actor.js';
import { AccessSweep } from '../../platform/background-jobs/access-sweep.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Database } from '../../platform/database/database.js';
import { personOf } from '../access/person.js';
import type { DrvmRow } from '../model/drvm-view.js';
import { drvmUserRepository } from '../repositories/drvm-user.repository.js';
import { SpecPush } from '../specs/spec-push.js';

const MAX_REMEMBERED_USES = 10_000;

/**
 * Keeps the list of former users in each DRVM's spec current, whatever has ended their access. The primary then ends their
 * sessions and holds their jobs. A DRVM that is stopped or unreachable gets the list with its next spec.
 */
@Injectable()
export class FormerUsers extends AccessSweep {
  readonly #recorded = new Set<string>();

  constructor(
    private readonly database: Database,
    private readonly specs: SpecPush,
    ledger: LedgerSession,
  ) {
    super('FormerUsers', ledger);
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

  protected async sweep(): Promise<void> {
    await this.specs.pushAll(await this.#renewSpecs());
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
