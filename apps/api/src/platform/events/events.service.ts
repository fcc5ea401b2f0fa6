import type { EventView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Prisma } from '../../gen/client.js';
import type { Actor } from '../access/actor.js';
import { requirePermission } from '../access/permissions.js';
import { Database } from '../database/database.js';
import { withinReach } from '../grants/drvm-access.js';
import { eventHorizon } from './event-horizon.js';

interface EventRow {
  id: bigint;
  at: Date;
  kind: string;
  tenant: string | null;
  drvm: string | null;
  node: string | null;
  text: string;
  data: Prisma.JsonValue;
}

/** What happened, as it is read. */
@Injectable()
export class EventsService {
  constructor(private readonly database: Database) {}

  /**
   * What the actor may see after the event `after` (its number; null for all that is kept), oldest first. Only
   * settled events: one with a lower number never turns up later, so a reader may go on from the last one it got.
   */
  async since(actor: Actor, after: string | null, limit: number): Promise<EventView[]> {
    requirePermission(actor, 'event:read');
    const horizon = await eventHorizon(this.database);
    const rows = await this.database.as(actor, async (tx) =>
      tx.event.findMany({
        where: { ...(await withinReach(tx, actor)), id: { gt: BigInt(after ?? 0), lte: horizon } },
        orderBy: { id: 'asc' },
        take: limit,
      }),
    );
    return rows.map(viewOf);
  }

  /** The newest first, before the event `before`, and after `since`. */
  async latest(
    actor: Actor,
    before: string | null,
    limit: number,
    since: string | null = null,
  ): Promise<EventView[]> {
    requirePermission(actor, 'event:read');
    const rows = await this.database.as(actor, async (tx) =>
      tx.event.findMany({
        where: {
          ...(await withinReach(tx, actor)),
          id: {
            ...(before === null ? {} : { lt: BigInt(before) }),
            ...(since === null ? {} : { gt: BigInt(since) }),
          },
        },
        orderBy: { id: 'desc' },
        take: limit,
      }),
    );
    return rows.map(viewOf);
  }
}

function viewOf({ id, at, kind, tenant, drvm, node, text, data }: EventRow): EventView {
  const payload = data as EventView['data'];
  return { id: String(id), at: at.toISOString(), kind, tenant, drvm, node, text, data: payload };
}
