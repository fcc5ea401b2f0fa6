import { randomInt } from 'node:crypto';
import { DrvsError } from '@drvs/contracts';
import type { NodeSnapshot } from '@drvs/policy';
import { clusterSnapshot } from '../drvms/placement/cluster-snapshot.js';
import type { Transaction } from '../platform/database/database.js';

export type ImageNode = Pick<NodeSnapshot, 'id' | 'name'>;

/**
 * One node of each storage pool, to work on images. The pool that most nodes have comes first; new images go there.
 * @param compare puts better nodes first; a random one of the best is taken
 * @throws DrvsError NodeUnreachable
 */
export async function imageNodes(
  tx: Transaction,
  compare: (a: ImageNode, b: ImageNode) => number = () => 0,
): Promise<[ImageNode, ...ImageNode[]]> {
  const poolOf = ({ traits = [] }: NodeSnapshot) => traits.find((trait) => trait.startsWith('pool:')) ?? '';
  const capable = (await clusterSnapshot(tx, undefined, [], [])).filter(
    (node) => node.traits?.includes('dvos:linux') && poolOf(node) !== '',
  );
  const [first, ...others] = [...Map.groupBy(capable, poolOf).values()]
    .sort((a, b) => b.length - a.length)
    .map((nodes) => nodes.filter(({ state }) => state === 'up'))
    .filter((nodes) => nodes.length > 0)
    .map((nodes) => nodes.sort(compare).filter((node) => compare(node, nodes[0]!) === 0))
    .map((nodes) => nodes[randomInt(nodes.length)]!)
    .map(({ id, name }) => ({ id, name }));
  if (first) return [first, ...others];
  throw new DrvsError('NodeUnreachable', 'no node that can run linux DRVMs is up', {
    hint: 'Images are kept in the storage pool of such nodes. `drvs node show NODE` says what a node lacks.',
  });
}
