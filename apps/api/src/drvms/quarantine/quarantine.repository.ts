import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

type Writer = Pick<Transaction, 'quarantinedCopy' | 'unreviewedNode'>;

/** Every write to the tables `quarantined_copy` and `unreviewed_node`. The caller owns the transaction. */
export const quarantineRepository = {
  record(tx: Writer, { drvmId, nodeId, ...update }: Prisma.QuarantinedCopyCreateManyInput): Promise<unknown> {
    const where = { drvmId_nodeId: { drvmId, nodeId } };
    return tx.quarantinedCopy.upsert({ where, create: { drvmId, nodeId, ...update }, update });
  },

  /** For the copies that an adoption has left out. */
  markDetached(tx: Writer, drvmId: string): Promise<unknown> {
    const where = { drvmId, reason: { in: ['newer', 'unknown'] } };
    return tx.quarantinedCopy.updateMany({ where, data: { reason: 'detached' } });
  },

  /** Without a node: all. */
  markReviewed: (tx: Writer, nodeId?: string): Promise<unknown> =>
    tx.unreviewedNode.deleteMany({ where: { nodeId } }),

  remove: (tx: Writer, where: Prisma.QuarantinedCopyWhereInput): Promise<unknown> =>
    tx.quarantinedCopy.deleteMany({ where }),
};
