import type { Transaction } from '../../platform/database/database.js';

/** The time of the latest backup that is not known to be damaged, by DRVM; that of the control plane is under null. */
export async function lastBackups(tx: Transaction): Promise<Map<string | null, number>> {
  const rows = await tx.$queryRaw<{ id: string | null; at: string }[]>`
    SELECT drvm_id::text AS id, max(manifest ->> 'createdAt') AS at FROM backup
    WHERE damage IS NULL AND NOT is_foreign GROUP BY drvm_id`;
  return new Map(rows.map(({ id, at }) => [id, Date.parse(at)]));
}
