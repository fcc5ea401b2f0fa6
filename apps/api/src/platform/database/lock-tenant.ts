import type { Transaction } from './database.js';

/**
 * Serializes the transactions that check or change a tenant's quota. `FOR UPDATE` would also block the foreign key checks
 * of the tenant's other rows, which run while inventories are locked, and so deadlock with them.
 */
export async function lockTenant(tx: Transaction, id: string): Promise<void> {
  await tx.$queryRaw`SELECT 1 FROM tenant WHERE id = ${id}::uuid FOR NO KEY UPDATE`;
}
