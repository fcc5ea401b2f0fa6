import { DrvsError, joinMessages, msg, NodeInventory, notesOf, revive } from '@drvs/contracts';
import type { PlacementRefusal } from '@drvs/policy';
import { reworded } from '../../operations/reworded.js';
import type { Transaction } from '../../platform/database/database.js';

const MAX_NODES_NAMED = 5;

/**
 * Adds to a refused placement why nodes cannot run the DVOS, in the words of their agents. Any other error is returned as it
 * is, and so is the refusal that a tenant gets, which lists no nodes.
 */
export async function withHostNotes(
  tx: Pick<Transaction, 'node'>,
  error: unknown,
  dvos: string,
): Promise<unknown> {
  if (!(error instanceof DrvsError) || error.code !== 'InsufficientResources') return error;
  const { rejected = [] } = (error.details ?? {}) as Partial<PlacementRefusal>;
  const unfit = rejected.filter(({ rule }) => rule === 'dvos-unsupported').slice(0, MAX_NODES_NAMED);
  if (unfit.length === 0) return error;
  const nodes = await tx.node.findMany({
    where: { name: { in: unfit.map(({ node }) => node) } },
    select: { name: true, inventory: true },
  });
  const causes = unfit.map(({ node, reason }) => {
    const inventory = NodeInventory.safeParse(nodes.find(({ name }) => name === node)?.inventory).data;
    const texts = (inventory ? notesOf(inventory) : [])
      .filter(({ kind, code }) => kind === dvos && code !== 'no-migration')
      .map(({ text }) => revive(text));
    return msg`${node}: ${joinMessages(texts, ', ') || reason}`;
  });
  return reworded(error, msg`${error.texts.message} (${joinMessages(causes, '; ')})`);
}
