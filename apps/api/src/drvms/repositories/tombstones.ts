import type { Transaction } from '../../platform/database/database.js';

/** Allows every node to erase this DRVM, now or when it returns. */
export async function recordDeletion(tx: Transaction, drvmId: string): Promise<void> {
  await tx.$executeRaw`INSERT INTO drvm_tombstone (drvm_id) SELECT ${drvmId}::uuid
    WHERE NOT EXISTS (SELECT FROM drvm_tombstone WHERE drvm_id = ${drvmId}::uuid AND node_id IS NULL AND NOT is_held)`;
}

export async function releaseHeldDeletions(tx: Transaction): Promise<void> {
  await tx.drvmTombstone.updateMany({ where: { isHeld: true }, data: { isHeld: false } });
}

/** Allows one node to erase its slice of this DRVM, provided that the primary has the files. */
export async function recordSliceRemoval(tx: Transaction, drvmId: string, nodeId: string): Promise<void> {
  await tx.$executeRaw`INSERT INTO drvm_tombstone (drvm_id, node_id, slice_index)
    SELECT drvm_id, node_id, slice_index FROM slice WHERE drvm_id = ${drvmId}::uuid AND node_id = ${nodeId}::uuid`;
}

/**
 * For a creation that is rolled back. One that began before the last API start may come from a dump, and have succeeded
 * long ago: then only its slices without files are erased.
 */
export async function recordFailedCreation(tx: Transaction, drvmId: string): Promise<void> {
  const drvm = await tx.drvm.findUnique({ where: { id: drvmId }, include: { slices: true } });
  if (!drvm) return;
  const restarts = await tx.specGenerationGap.count({ where: { createdAt: { gt: drvm.createdAt } } });
  if (restarts === 0) return recordDeletion(tx, drvmId);
  for (const { nodeId } of drvm.slices) await recordSliceRemoval(tx, drvmId, nodeId);
}

/** Protects the adopted copies on `nodeIds` from erasure, and allows that of the leftovers. */
export async function recordAdoption(
  tx: Transaction,
  drvmId: string,
  nodeIds: string[],
  leftovers: { nodeId: string; sliceIndex: number }[],
): Promise<void> {
  await tx.drvmTombstone.deleteMany({
    where: { drvmId, OR: [{ nodeId: null }, { nodeId: { in: nodeIds } }] },
  });
  await tx.drvmTombstone.createMany({ data: leftovers.map((leftover) => ({ drvmId, ...leftover })) });
}
