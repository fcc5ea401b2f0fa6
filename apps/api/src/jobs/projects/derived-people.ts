import { isDeepStrictEqual } from 'node:util';
import { Injectable } from '@nestjs/common';
import { lockPeopleSettings, peopleSettingsOf, setPeopleSetting } from '../../drvms/access/drvm-people.js';
import { withDerivedPeople } from '../../drvms/project-store/project-people.js';
import { SpecPush } from '../../drvms/specs/spec-push.js';
import type { Prisma } from '../../gen/client.js';
import { AccessSweep } from '../../platform/background-jobs/access-sweep.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Database } from '../../platform/database/database.js';

/** Keeps projects in step with the people of their groups, and with the administrators of their departments. */
@Injectable()
export class DerivedPeople extends AccessSweep {
  constructor(
    private readonly database: Database,
    private readonly specs: SpecPush,
    ledger: LedgerSession,
  ) {
    super('DerivedPeople', ledger);
  }

  protected async sweep(): Promise<void> {
    const tx = this.database.unrestricted;
    // After a restore of the database, the nodes of a DRVM may know later projects and people.
    const drvms = await tx.$queryRaw<{ id: string; request: Prisma.JsonValue }[]>`
      SELECT id::text, request FROM drvm
      WHERE request @? '$.projects[*] ? (exists(@.groups) || exists(@.department))'
        AND NOT EXISTS (SELECT FROM quarantined_copy WHERE drvm_id = drvm.id AND reason = 'newer')
        AND id <> ALL ((SELECT closed_drvms())::uuid[])`;
    for (const { id, request } of drvms) {
      const { projects = [] } = peopleSettingsOf(request);
      if (!isDeepStrictEqual(await withDerivedPeople(tx, projects), projects)) await this.#renew(id);
    }
  }

  async #renew(drvmId: string): Promise<void> {
    const slices = await this.database.system(async (tx) => {
      const { projects } = await lockPeopleSettings(tx, drvmId);
      await setPeopleSetting(tx, drvmId, 'projects', projects && (await withDerivedPeople(tx, projects)));
      return tx.slice.findMany({ where: { drvmId }, select: { drvmId: true, nodeId: true } });
    });
    await this.specs.pushAll(slices);
  }
}
