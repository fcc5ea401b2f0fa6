import type { Transaction } from '../../platform/database/database.js';
import { sliceRepository } from '../slices/slice.repository.js';

/**
 * All containers of the DRVMs that are on the node are to know how it is now: with their next reports they get their
 * specifications anew.
 */
export async function announceNode(tx: Transaction, nodeId: string): Promise<void> {
  await sliceRepository.renewSpecsOfDrvmsOn(tx, nodeId);
  await sliceRepository.renewSpecsOfDrvmsDrainedFrom(tx, nodeId);
}
