import type { ResourceClass } from '@drvs/contracts';
import { type Inventory, Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

type Change = Partial<Pick<Inventory, 'total' | 'reserved' | 'allocationRatio' | 'step'>>;

/** The writes to the table `inventory`; a trigger maintains `used`. The caller owns the transaction. */
export const inventoryRepository = {
  async create(tx: Transaction, nodeId: string, name: ResourceClass, total: number): Promise<void> {
    await tx.inventory.create({ data: { nodeId, class: name, total } });
  },

  /** Raises the generation. */
  async revise(tx: Transaction, nodeId: string, name: ResourceClass, change: Change): Promise<void> {
    const data = { ...change, generation: { increment: 1 } };
    await tx.inventory.update({ where: { nodeId_class: { nodeId, class: name } }, data });
  },
};

/** Locks the inventories of these nodes, or of all, always in one order. Nothing is allocated on them meanwhile. */
export async function lockInventories(tx: Transaction, nodeIds?: readonly string[]): Promise<void> {
  const where = nodeIds ? Prisma.sql`WHERE node_id = ANY(${nodeIds}::uuid[])` : Prisma.empty;
  await tx.$queryRaw`SELECT 1 FROM inventory ${where} ORDER BY node_id, class FOR UPDATE`;
}
