import type { NodeView, Page } from '@drvs/contracts';
import type { Actor } from '../../platform/access/actor.js';
import { scopeOf } from '../../platform/database/actor-statements.js';
import { BatchLoader } from '../../platform/database/batch-loader.js';
import { columnsOf } from '../../platform/database/columns.js';
import type { Database } from '../../platform/database/database.js';
import { pageOf } from '../../platform/http/paging.js';
import { NODE_FIELDS, type NodeSummary, nodeViewOf } from './node-view.js';

/** The slices are summed where they are: a node may have hundreds, and none of them is listed. */
const NODES = {
  name: 'nodes-after',
  text: `SELECT ${columnsOf('node', 'n', NODE_FIELDS)}, i.rows AS inventories, s.*
    FROM (SELECT * FROM node WHERE $1::text IS NULL OR name > $1 ORDER BY name LIMIT $2) n
    CROSS JOIN LATERAL (
      SELECT coalesce(json_agg(json_build_object('class', class, 'total', total, 'reserved', reserved, 'used', used,
        'allocationRatio', allocation_ratio, 'step', step)), '[]') AS rows
      FROM inventory WHERE node_id = n.id) i
    CROSS JOIN LATERAL (
      SELECT count(*) FILTER (WHERE (is_home AND parking IS NULL) OR processes > 0 OR d.replicas > 1)::int AS occupied,
        min(d.name) FILTER (WHERE exclusive) AS "exclusiveTo",
        coalesce(array_agg(DISTINCT container_version) FILTER (WHERE container_version IS NOT NULL), '{}') AS versions,
        json_build_object('cpuMilli', coalesce(sum(charged_cpu_milli), 0), 'memoryMiB', coalesce(sum(charged_memory_mib), 0),
          'diskGiB', coalesce(sum(charged_disk_gib), 0), 'networkMbps', coalesce(sum(network_mbps), 0)) AS given,
        json_build_object('cpuMilli', coalesce(sum(used_cpu_milli), 0), 'memoryMiB', coalesce(sum(used_memory_mib), 0))
          AS "usedByGiven"
      FROM slice JOIN drvm d ON d.id = drvm_id WHERE node_id = n.id) s
    ORDER BY n.name`,
};

/** Pages of nodes. The same one asked for by many at once is read, and made, once for all of them. */
export class NodeReads {
  readonly #pages: BatchLoader<Actor, Page<NodeView>>;

  constructor(database: Database) {
    this.#pages = new BatchLoader(async (actor, keys) => {
      const pages = new Map<string, Page<NodeView>>();
      for (const key of keys) {
        const [limit, after] = JSON.parse(key) as [number, string | null];
        // One more than the page holds, where there are more.
        const rows = await database.read<NodeSummary>(actor, NODES, [after, limit + 1]);
        const view = (node: NodeSummary) => nodeViewOf(node, actor);
        const page = pageOf(rows, limit, ({ name }) => name, view);
        pages.set(key, page);
      }
      return pages;
    });
  }

  /** @param after the name after which the page begins; null at the start */
  async page(actor: Actor, limit: number, after: string | null): Promise<Page<NodeView>> {
    // Each key has a page, also where there is nothing on it.
    return (await this.#pages.load(scopeOf(actor), actor, JSON.stringify([limit, after])))!;
  }
}
