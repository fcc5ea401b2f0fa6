import { NODE_DOWN_AFTER_MS, type PoolView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { fallback } from '../../platform/errors/fallback.js';

const LISTED = 20;
const MEASURE_TIMEOUT_MS = 3_000;

interface PoolRow extends Pick<PoolView, 'nodes' | 'capacityGiB' | 'allocatedGiB'> {
  trait: string;
  /** The node that was heard last, if it is up. */
  nodeId: string | null;
}

/** The storage pools, and who fills them. No file is read: DRVMs report their own size. */
@Injectable()
export class PoolsService {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
  ) {}

  async list(actor: Actor): Promise<PoolView[]> {
    requirePermission(actor, 'pool:read');
    const rows = await this.database.unrestricted.$queryRaw<PoolRow[]>`
      SELECT trait, nodes, "nodeId", capacity_gib AS "capacityGiB", used_gib AS "allocatedGiB"
      FROM (
        SELECT trait, count(*)::int AS nodes,
          (array_agg(id::text ORDER BY last_seen_at DESC) FILTER (WHERE last_seen_at > ${new Date(Date.now() - NODE_DOWN_AFTER_MS)}))[1] AS "nodeId"
        FROM node, unnest(found_traits) AS trait WHERE starts_with(trait, 'pool:') GROUP BY trait
      ) AS pools, pool_room(trait)
      ORDER BY nodes DESC, trait`;
    return Promise.all(
      rows.map(async ({ trait, nodeId, ...pool }, rank) => {
        const [space, users] = await Promise.all([this.#measure(nodeId), this.#usersOf(trait, rank === 0)]);
        return { id: trait.slice('pool:'.length), ...pool, ...space, ...users };
      }),
    );
  }

  async #measure(nodeId: string | null): Promise<Pick<PoolView, 'usedBytes' | 'freeBytes'>> {
    const unknown = { usedBytes: null, freeBytes: null };
    if (nodeId === null) return unknown;
    const options = { timeoutMs: MEASURE_TIMEOUT_MS };
    return this.links.call({ id: nodeId }, 'pool.measure', {}, options).catch(fallback(unknown));
  }

  /** @param hasImages images are stored in the pool with the most nodes, and environments in all */
  async #usersOf(trait: string, hasImages: boolean): Promise<Pick<PoolView, 'tenants' | 'largest'>> {
    const [row] = await this.database.unrestricted.$queryRaw<Pick<PoolView, 'tenants' | 'largest'>[]>`
      WITH users AS (
        SELECT 'drvm' AS kind, d.id, d.name, d.tenant_id, d.owner_id, s.allocated, u.used_mib * 1048576::bigint AS used
        FROM (SELECT drvm_id, sum(disk_gib) AS allocated FROM slice WHERE pool = ${trait} GROUP BY drvm_id) s
          JOIN drvm d ON d.id = s.drvm_id LEFT JOIN drvm_disk_use u ON u.drvm_id = d.id
        UNION ALL SELECT 'image', id, name, tenant_id, NULL, NULL, size_bytes FROM image WHERE ${hasImages}
        UNION ALL SELECT 'environment', id, name, tenant_id, NULL, NULL, size_bytes FROM environment
      )
      SELECT (SELECT coalesce(json_agg(each), '[]') FROM (
          SELECT t.name AS tenant, coalesce(sum(allocated), 0) AS "allocatedGiB", coalesce(sum(used), 0) AS "usedBytes"
          FROM users JOIN tenant t ON t.id = users.tenant_id GROUP BY t.name ORDER BY 3 DESC, 2 DESC, 1 LIMIT ${LISTED}
        ) AS each) AS tenants,
        (SELECT coalesce(json_agg(each), '[]') FROM (
          SELECT kind, top.id, top.name, t.name AS tenant, o.name AS owner, allocated AS "allocatedGiB", used AS "usedBytes"
          FROM (SELECT * FROM users ORDER BY used DESC NULLS LAST, allocated DESC, name LIMIT ${LISTED}) AS top
            JOIN tenant t ON t.id = top.tenant_id LEFT JOIN app_user o ON o.id = top.owner_id
          ORDER BY used DESC NULLS LAST, allocated DESC, top.name
        ) AS each) AS largest`;
    return row!;
  }
}
