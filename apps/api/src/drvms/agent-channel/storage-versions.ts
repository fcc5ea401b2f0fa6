import type { StorageVersion } from '@drvs/contracts';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { Database } from '../../platform/database/database.js';
import { drvmRepository } from '../repositories/drvm.repository.js';

export interface VersionReport {
  nodeId: string;
  drvmId: string;
  version: StorageVersion;
}

/** Records what nodes say of the storage of DRVMs that they hold a slice of. */
export async function recordStorageVersions(
  { pool }: Database,
  reports: readonly VersionReport[],
): Promise<void> {
  if (reports.length === 0) return;
  const behind = await drvmRepository.recordStorageVersions(pool, reports);
  if (behind.length === 0) return;
  await sliceRepository.renewAppliedSpecs(pool, behind);
}
