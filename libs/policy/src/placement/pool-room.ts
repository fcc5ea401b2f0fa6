/** The disk of a DRVM with pooled files is limited by its pool as a whole, and by none of its nodes. */
import { DrvsError, msg } from '@drvs/contracts';
import type { NodeSnapshot, PlacementRequest } from './placement-request.js';
import type { PlacementRefusal } from './refusal.js';

const UNLIMITED_GIB = 1_000_000_000;

/** The node as that request may use it. */
export function withDiskFor<Node extends NodeSnapshot>(
  { host }: Pick<PlacementRequest, 'host'>,
  node: Node,
): Node {
  if (!host?.isPooled) return node;
  const disk = { diskGiB: UNLIMITED_GIB };
  return {
    ...node,
    free: { ...node.free, ...disk },
    capacity: node.capacity && { ...node.capacity, ...disk },
  };
}

/** @throws DrvsError InsufficientResources unless the chosen pool has `moreGiB` left */
export function requirePoolRoom(
  { host }: Pick<PlacementRequest, 'host'>,
  nodes: readonly NodeSnapshot[],
  moreGiB: number,
): void {
  if (!host?.isPooled) return;
  const pool = nodes.find((node) => node.pool && host.chosen?.includes(node.pool.trait))?.pool;
  if (pool === undefined) return;
  const freeGiB = Math.max(0, pool.capacityGiB - pool.usedGiB);
  if (moreGiB <= freeGiB) return;
  throw new DrvsError(
    'InsufficientResources',
    msg`the storage pool has ${freeGiB} GiB left to allocate, and ${moreGiB} GiB are needed`,
    {
      field: 'diskGiB',
      hint: 'Ask for less disk, shrink or delete another DRVM, or enlarge the pool.',
      details: {
        short: [],
        shortDevices: [],
        rules: [],
        rejected: [],
        nearest: null,
        verdict: moreGiB > pool.capacityGiB ? 'never' : 'not-now',
        nodes: { wanted: null, qualify: 0, total: nodes.length },
      } satisfies PlacementRefusal,
    },
  );
}
