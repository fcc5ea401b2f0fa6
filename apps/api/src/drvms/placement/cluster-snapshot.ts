import type { NodeSnapshot } from '@drvs/policy';
import { isThroughProbation, placeOf, traitsOf } from '../../cluster/nodes/node-rules.js';
import { ledgerOf, nodeState } from '../../cluster/nodes/node-view.js';
import type { Node } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { sumAmounts } from '../../platform/resources/amounts.js';

type Found = Pick<
  Node,
  | 'id'
  | 'name'
  | 'wantedState'
  | 'probation'
  | 'traits'
  | 'foundTraits'
  | 'taints'
  | 'labels'
  | 'agentVersion'
> & {
  lastSeenAtMs: number | null;
  seal: string;
  inventories: Parameters<typeof ledgerOf>[0];
  slices: number;
  occupied: number;
  isExclusive: boolean;
  drvmIds: string[];
  heldOut: string | null;
};

/** A node as it was found, with a checksum that shows whether it has changed since, its inventory and slices aside. */
export type ChecksummedNode = NodeSnapshot & { seal: string };

/**
 * The ledger as the planner sees it, of these nodes or of all. To be read outside any tenant's walls.
 *
 * It is read for every placement, of a thousand nodes with all that is on them: so PostgreSQL writes one JSON text, which
 * is parsed in a hundredth of the time that rows and their relations take.
 *
 * @param only ids of nodes, or names
 * @param deviceTypes of devices that matter; others are not read
 * @param drvmIds of DRVMs that matter where they are; null for all
 */
export async function clusterSnapshot(
  tx: Transaction,
  only?: readonly string[] | { names: readonly string[] },
  deviceTypes: readonly string[] = [],
  drvmIds: readonly string[] | null = null,
): Promise<ChecksummedNode[]> {
  const [ids, names] = only && 'names' in only ? [null, only.names] : [only ?? null, null];
  const [found] = await tx.$queryRaw<{ nodes: string }[]>`
    SELECT coalesce(json_agg(json_build_object(
      'id', n.id, 'name', n.name, 'wantedState', n.wanted_state,
      'lastSeenAtMs', extract(epoch FROM n.last_seen_at) * 1000,
      'probation', n.probation, 'traits', n.traits, 'foundTraits', n.found_traits, 'taints', n.taints,
      'labels', n.labels, 'agentVersion', n.agent_version,
      'seal', node_seal(n.wanted_state, n.probation, n.traits, n.found_traits, n.taints, n.labels),
      'inventories', coalesce(i.rows, '[]'),
      'slices', s.count, 'occupied', s.occupied, 'isExclusive', s.is_exclusive, 'drvmIds', s.drvm_ids,
      'heldOut', (SELECT f.reason FROM node_failure f WHERE f.node_id = n.id AND f.phase = 'held-out')
    ) ORDER BY n.name), '[]')::text AS nodes
    FROM node n
    CROSS JOIN LATERAL (
      SELECT json_agg(json_build_object('class', class, 'total', total, 'reserved', reserved, 'used', used,
                                        'allocationRatio', allocation_ratio, 'step', step)) AS rows
      FROM inventory WHERE node_id = n.id) i
    CROSS JOIN LATERAL (
      SELECT count(*) AS count, count(*) FILTER (WHERE is_home OR processes > 0) AS occupied,
        coalesce(bool_or(exclusive), false) AS is_exclusive,
        coalesce(array_agg(drvm_id) FILTER (WHERE ${drvmIds}::uuid[] IS NULL OR drvm_id = ANY(${drvmIds}::uuid[])), '{}')
          AS drvm_ids
      FROM slice WHERE node_id = n.id) s
    WHERE (${ids}::uuid[] IS NULL OR n.id = ANY(${ids}::uuid[]))
      AND (${names}::text[] IS NULL OR n.name = ANY(${names}::text[]))`;
  const rows = (JSON.parse(found?.nodes ?? '[]') as Found[]).map(({ lastSeenAtMs, ...row }) => ({
    ...row,
    lastSeenAt: lastSeenAtMs === null ? null : new Date(lastSeenAtMs),
  }));
  const devices = await devicesByNode(tx, deviceTypes);
  const pools = await poolsOf(
    tx,
    rows.flatMap(({ foundTraits }) => foundTraits),
  );
  return rows.map((row) => {
    const { free, given, step } = ledgerOf(row.inventories);
    return {
      id: row.id,
      name: row.name,
      state: nodeState(row, row.occupied, Date.now()),
      free,
      capacity: sumAmounts([free, given]),
      step,
      slices: row.slices,
      isExclusive: row.isExclusive,
      heldOut: row.heldOut,
      isOnProbation: !isThroughProbation(row),
      traits: traitsOf(row),
      taints: row.taints,
      ...placeOf(row),
      drvmIds: row.drvmIds,
      devices: devices.get(row.id) ?? [],
      pool: pools.find(({ trait }) => row.foundTraits.includes(trait)),
      seal: row.seal,
    };
  });
}

async function poolsOf(
  tx: Transaction,
  traits: readonly string[],
): Promise<NonNullable<NodeSnapshot['pool']>[]> {
  const pools = [...new Set(traits)].filter((trait) => trait.startsWith('pool:'));
  if (pools.length === 0) return [];
  return tx.$queryRaw`SELECT trait, capacity_gib AS "capacityGiB", used_gib AS "usedGiB"
    FROM unnest(${pools}::text[]) AS trait, pool_room(trait) WHERE capacity_gib IS NOT NULL`;
}

type Device = NonNullable<NodeSnapshot['devices']>[number];

/** One physical device that several agents of a host have found is free for one of them only. */
async function devicesByNode(tx: Transaction, types: readonly string[]): Promise<Map<string, Device[]>> {
  const byNode = new Map<string, Device[]>();
  if (types.length === 0) return byNode;
  const rows = await tx.$queryRaw<
    { id: string; node_id: string; key: string; type: string; traits: string[]; is_free: boolean }[]
  >`
    SELECT d.id::text, d.node_id::text, d.key, d.type, d.traits,
      d.present AND d.reserved < d.total AND NOT EXISTS (
        SELECT FROM device_allocation a WHERE a.identity = d.host || '/' || d.key OR a.device_id = d.id
      ) AS is_free
    FROM device d WHERE d.type = ANY(${[...types]}::text[]) ORDER BY d.node_id, d.key`;
  for (const { node_id: nodeId, is_free: isFree, ...device } of rows) {
    byNode.getOrInsert(nodeId, []).push({ ...device, isFree });
  }
  return byNode;
}
