import { isDeepStrictEqual } from 'node:util';
import type { AdvanceReservation } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { lockPeopleSettings, peopleSettingsOf, setPeopleSetting } from '../../drvms/access/drvm-people.js';
import { specifiedDrvm } from '../../drvms/specs/container-spec.js';
import { SpecPush } from '../../drvms/specs/spec-push.js';
import type { Prisma } from '../../gen/client.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import {
  layOutReservations,
  nodeNamesOf,
  readSeats,
  slicesToChooseFrom,
  withLayouts,
} from './reservation-rooms.js';

const CHECK_EVERY_MS = 15_000;

/** After a restore of the database, the nodes of a DRVM may know later reservations, so it is left out until its review. */
export async function readReservingDrvms(
  tx: Transaction,
): Promise<{ id: string; reservations: AdvanceReservation[] }[]> {
  const rows = await tx.$queryRaw<{ id: string; request: Prisma.JsonValue }[]>`
    SELECT id::text, jsonb_build_object('reservations', request -> 'reservations') AS request FROM drvm
    WHERE request @? '$.reservations[*]'
      AND NOT EXISTS (SELECT FROM quarantined_copy WHERE drvm_id = drvm.id AND reason = 'newer')
      AND id <> ALL ((SELECT closed_drvms())::uuid[])`;
  return rows.map(({ id, request }) => ({ id, reservations: peopleSettingsOf(request).reservations! }));
}

/** Chooses the rooms of reservations again when a queue's slices, or a course's DRVMs, have changed. */
@Injectable()
export class RoomUpkeep extends RecurringService {
  protected readonly rounds = new Recurring(CHECK_EVERY_MS, () => this.#round(), new Logger('Reservations'));
  /** By DRVM: the input for which its rooms were last found to be right. */
  #checked = new Map<string, string>();

  constructor(
    private readonly database: Database,
    private readonly specs: SpecPush,
  ) {
    super();
  }

  async #round(): Promise<void> {
    const checked = new Map<string, string>();
    for (const { id } of await readReservingDrvms(this.database.unrestricted)) {
      const nodeIds = await this.database.system((tx) => this.#renew(tx, id, checked));
      await this.specs.pushAll(nodeIds.map((nodeId) => ({ drvmId: id, nodeId })));
    }
    this.#checked = checked;
  }

  /** @returns the nodes whose specs have changed */
  async #renew(tx: Transaction, id: string, checked: Map<string, string>): Promise<string[]> {
    const { reservations = [] } = await lockPeopleSettings(tx, id);
    const now = Date.now();
    const [drvm, seats] = [await specifiedDrvm(tx, id), await readSeats(tx, reservations, now)];
    const offers = slicesToChooseFrom(drvm).map(({ nodeId, cpuMilli, memoryMiB }) => [
      nodeId,
      cpuMilli,
      memoryMiB,
    ]);
    // One that is short may get its room when another has ended.
    const retry = reservations.some(({ isShort }) => isShort) && new Date(now).getMinutes();
    checked.set(id, JSON.stringify([reservations, offers, nodeNamesOf(drvm), [...seats], retry]));
    if (checked.get(id) === this.#checked.get(id)) return [];
    const renewed = withLayouts(reservations, layOutReservations(reservations, { drvm, seats, now }));
    if (isDeepStrictEqual(renewed, reservations)) return [];
    await setPeopleSetting(tx, id, 'reservations', renewed);
    return drvm.slices.map(({ nodeId }) => nodeId);
  }
}
