import { DrvsError, type ResourceAmounts } from '@drvs/contracts';
import { Prisma, type Tenant } from '../../gen/client.js';
import { columnsOf } from '../../platform/database/columns.js';
import type { Transaction } from '../../platform/database/database.js';

/** The largest quota, in the unit of its class. */
export const MAX_AMOUNT = 2_000_000_000;

/** A tenant after its quota was changed, or as it was when somebody else had changed it before. */
export type ChangedTenant = Tenant & {
  generationBefore: number;
  used: ResourceAmounts;
  /** By type. */
  usedDevices: Record<string, number>;
};

/**
 * A change of a quota with its entry in the audit, as one statement: the chain of the audit is locked for no longer
 * than the database needs to write both down.
 *
 * Parameters: the tenant's id or its name; the generation that was read, or null; for each class whether it is
 * changed, and to what; who changes it; the details for the audit, to which the former quota is added.
 * No row when there is no such tenant; unchanged, with
 * its generation before, when that is not the one that was read.
 */
export const CHANGE_QUOTA = {
  name: 'tenant-change-quota',
  text: `
    WITH before AS MATERIALIZED (
      SELECT * FROM tenant WHERE id = $1::uuid OR name = $2 FOR NO KEY UPDATE
    ), changed AS MATERIALIZED (
      UPDATE tenant SET
        quota_cpu_milli = CASE WHEN $4::boolean THEN $5::int ELSE before.quota_cpu_milli END,
        quota_memory_mib = CASE WHEN $6::boolean THEN $7::int ELSE before.quota_memory_mib END,
        quota_disk_gib = CASE WHEN $8::boolean THEN $9::int ELSE before.quota_disk_gib END,
        quota_network_mbps = CASE WHEN $10::boolean THEN $11::int ELSE before.quota_network_mbps END,
        generation = before.generation + 1
      FROM before
      WHERE tenant.id = before.id AND ($3::int IS NULL OR before.generation = $3::int)
      RETURNING tenant.*
    ), written AS MATERIALIZED (
      SELECT audit_append($12, 'tenant.quota', 'tenant/' || changed.name, changed.id,
        $13::jsonb || jsonb_build_object('quotaBefore', jsonb_build_object(
          'cpu', before.quota_cpu_milli / 1000::float8, 'memoryMiB', before.quota_memory_mib,
          'diskGiB', before.quota_disk_gib, 'networkMbps', before.quota_network_mbps)))
      FROM changed, before
    ), now AS (
      SELECT * FROM changed UNION ALL SELECT * FROM before WHERE NOT EXISTS (SELECT FROM changed)
    )
    SELECT ${columnsOf('tenant', 'now', Object.keys(Prisma.TenantScalarFieldEnum))},
      before.generation AS "generationBefore",
      json_build_object('cpuMilli', used.cpu, 'memoryMiB', used.memory, 'diskGiB', used.disk + software.disk,
                        'networkMbps', used.network) AS used, held.devices AS "usedDevices", (SELECT count(*) FROM written)::int AS "entries"
    FROM now, before, LATERAL (
      SELECT coalesce(sum(charged_cpu_milli), 0)::float8 AS cpu, coalesce(sum(charged_memory_mib), 0)::float8 AS memory,
        coalesce(sum(disk_gib), 0)::float8 AS disk, coalesce(sum(network_mbps), 0)::float8 AS network
      FROM slice WHERE tenant_id = now.id
    ) AS used, LATERAL (
      SELECT ceil(coalesce(sum(size_bytes), 0) / 1073741824)::float8 AS disk
      FROM (SELECT tenant_id, size_bytes FROM image UNION ALL SELECT tenant_id, size_bytes FROM environment) AS stored
      WHERE tenant_id = now.id
    ) AS software, LATERAL (
      SELECT coalesce(jsonb_object_agg(type, many), '{}') AS devices FROM (
        SELECT d.type, count(*)::int AS many FROM device_allocation a JOIN device d ON d.id = a.device_id
        WHERE a.tenant_id = now.id GROUP BY d.type
      ) AS by_type
    ) AS held`,
} as const;

/** With `CHANGE_QUOTA`, the writes to the table `tenant`. The caller owns the transaction. */
export const tenantRepository = {
  create(tx: Transaction, data: Prisma.TenantCreateManyInput): Promise<Tenant> {
    return tx.tenant.create({ data });
  },

  /** Raises the generation. */
  revise(tx: Transaction, id: string, change: Prisma.TenantUpdateManyMutationInput): Promise<Tenant> {
    return tx.tenant.update({ where: { id }, data: { ...change, generation: { increment: 1 } } });
  },

  /** A class without a limit keeps none. */
  async raiseQuota(tx: Transaction, tenantId: string, by: ResourceAmounts): Promise<void> {
    const limit = (name: keyof ResourceAmounts) => MAX_AMOUNT - by[name];
    const raised = await tx.$executeRaw`
      UPDATE tenant SET
        quota_cpu_milli = quota_cpu_milli + ${by.cpuMilli},
        quota_memory_mib = quota_memory_mib + ${by.memoryMiB},
        quota_disk_gib = quota_disk_gib + ${by.diskGiB},
        quota_network_mbps = quota_network_mbps + ${by.networkMbps},
        generation = generation + 1
      WHERE id = ${tenantId}::uuid
        AND coalesce(quota_cpu_milli, 0) <= ${limit('cpuMilli')}
        AND coalesce(quota_memory_mib, 0) <= ${limit('memoryMiB')}
        AND coalesce(quota_disk_gib, 0) <= ${limit('diskGiB')}
        AND coalesce(quota_network_mbps, 0) <= ${limit('networkMbps')}`;
    if (raised === 0)
      throw new DrvsError('InvalidInput', 'the quota would exceed the maximum', { field: 'granted' });
  },

  async remove(tx: Transaction, id: string): Promise<void> {
    await tx.tenant.delete({ where: { id } });
  },
};
