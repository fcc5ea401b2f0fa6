import type { Transaction } from '../../platform/database/database.js';

/**
 * All containers of the DRVMs that are on the node are to know how it is now: with their next reports they get their
 * specifications anew.
 */
export async function announceNode(tx: Transaction, nodeId: string): Promise<void> {
  await tx.$executeRaw`UPDATE slice SET spec_generation = nextval('slice_spec_generation')
    WHERE drvm_id IN (SELECT drvm_id FROM slice WHERE node_id = ${nodeId}::uuid)`;
}
