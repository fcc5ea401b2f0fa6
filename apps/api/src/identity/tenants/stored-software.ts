import type { Transaction } from '../../platform/database/database.js';

/** By tenant, the bytes of its images and software environments. They count in its disk quota. */
export async function storedSoftware(
  tx: Transaction,
  tenantIds: readonly string[],
): Promise<Map<string, number>> {
  const rows = await tx.$queryRaw<{ id: string; bytes: number }[]>`
    SELECT tenant_id::text AS id, sum(size_bytes)::float8 AS bytes
    FROM (SELECT tenant_id, size_bytes FROM image UNION ALL SELECT tenant_id, size_bytes FROM environment) AS stored
    WHERE tenant_id = ANY(${tenantIds}::uuid[]) GROUP BY tenant_id`;
  return new Map(rows.map(({ id, bytes }) => [id, bytes]));
}
