import type { Transaction } from '../../platform/database/database.js';

/**
 * The ids of the DRVMs that a scheduled run backs up. It skips one only if its last operation is a verified backup of it while
 * it was stopped, which has its image, has reused no stale copy, and since which nothing has written to its files in the pool.
 */
export async function changedDrvms(tx: Transaction): Promise<string[]> {
  const rows = await tx.$queryRaw<{ id: string }[]>`
    SELECT d.id::text FROM drvm d
    WHERE d.wanted_state = 'running' OR NOT EXISTS (
      SELECT FROM (
        SELECT id, kind, params FROM operation WHERE drvm_id = d.id AND kind LIKE 'drvm.%' ORDER BY ended_at DESC LIMIT 1
      ) o JOIN backup b ON b.id = o.id
      WHERE o.kind = 'drvm.backup' AND o.params -> 'isOutdated' IS NULL
        AND b.verified_at IS NOT NULL AND b.damage IS NULL
        AND (d.image IS NULL OR b.manifest #> '{drvm,image}' IS NOT NULL)
        AND (b.manifest -> 'incremental' IS NULL OR b.manifest #> '{incremental,checksWriters}' IS NOT NULL))
    ORDER BY d.id`;
  return rows.map(({ id }) => id);
}
