import { KnownNode, type NeighboursView, NODE_DOWN_AFTER_MS, type SightView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission, seesWholeCluster } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { findNode } from './nodes.service.js';

/** Older reports are stale. */
const FRESH_MS = 30_000;
const MAX_SEEN_BY = 16;

/** What agents know of each other without the API. */
@Injectable()
export class NeighboursService {
  constructor(private readonly database: Database) {}

  /** A department sees no neighbours. */
  async of(actor: Actor, reference: string): Promise<NeighboursView> {
    requirePermission(actor, 'node:read');
    const { id, name } = await this.database.as(actor, (tx) => findNode(tx, reference));
    if (!seesWholeCluster(actor)) return { node: name, seenBy: [], sees: [] };
    const own = await this.database.unrestricted.clusterMember.findUnique({ where: { nodeId: id } });
    const isFresh = own?.knownAt && Date.now() - own.knownAt.getTime() < FRESH_MS;
    const known = isFresh ? z.array(KnownNode).parse(own.known) : [];
    const group = await this.database.unrestricted.clusterAuthority.findFirst({
      where: { ledAt: { gt: new Date(Date.now() - NODE_DOWN_AFTER_MS) } },
      select: { leader: true, voters: true },
    });
    return {
      node: name,
      consensus: group?.leader ? { leader: group.leader, voters: group.voters } : undefined,
      seenBy: (await this.seenBy(name)).map(({ witness, sight }) => ({ ...sight, node: witness })),
      sees: known.map((each) => ({
        ...sightOf(each, own!.knownAt!),
        load: each.load && {
          cpu: each.load.cpuMilli / 1_000,
          memoryMiB: each.load.memoryMiB,
          at: before(own!.knownAt!, each.load.agoMs),
        },
      })),
    };
  }

  /** Other agents' reports on the node from the last half minute, the most recent contact first. */
  async seenBy(name: string): Promise<{ witness: string; sight: SightView }[]> {
    const rows = await this.database.unrestricted.$queryRaw<{ witness: string; known: unknown; at: Date }[]>`
      SELECT n.name AS witness, k AS known, m.known_at AS at
      FROM cluster_member m JOIN node n ON n.id = m.node_id, jsonb_array_elements(m.known) AS k
      WHERE m.known_at > ${new Date(Date.now() - FRESH_MS)}::timestamptz AND k->>'node' = ${name}
      ORDER BY (k->>'heardAgoMs')::float8 NULLS LAST, n.name LIMIT ${MAX_SEEN_BY}`;
    return rows.map(({ witness, known, at }) => ({ witness, sight: sightOf(KnownNode.parse(known), at) }));
  }
}

const before = (at: Date, ms: number): string => new Date(at.getTime() - ms).toISOString();

function sightOf({ node, state, heardAgoMs, roundTripMs }: KnownNode, at: Date): SightView {
  return { node, state, heardAt: heardAgoMs === null ? null : before(at, heardAgoMs), roundTripMs };
}
