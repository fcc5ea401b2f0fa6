import type { StorageVersion } from '@drvs/contracts';
import type { Database } from '../../platform/database/database.js';

/**
 * Versions only grow (jsonb compares arrays of one length by their elements). A primary that reports less than is
 * recorded may run on a rolled-back disk: it gets a new spec, which has the recorded version, and checks its copy.
 */
const RECORD = {
  name: 'storage-versions',
  text: `WITH reports AS (
      SELECT s.id, s.drvm_id, r.version FROM jsonb_to_recordset($1::jsonb) AS r ("nodeId" uuid, "drvmId" uuid, version jsonb)
        JOIN slice s ON s.drvm_id = r."drvmId" AND s.node_id = r."nodeId"
    ), raised AS (
      UPDATE drvm SET storage_version = latest.version
      FROM (SELECT DISTINCT ON (drvm_id) drvm_id, version FROM reports ORDER BY drvm_id, version DESC) latest
      WHERE drvm.id = latest.drvm_id AND (storage_version IS NULL OR storage_version < latest.version)
    )
    SELECT reports.id::text FROM reports JOIN drvm d ON d.id = reports.drvm_id WHERE reports.version < d.storage_version`,
};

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
  const behind = await pool.query<{ id: string }>({ ...RECORD, values: [JSON.stringify(reports)] });
  if (behind.rows.length === 0) return;
  await pool.query(
    `UPDATE slice SET spec_generation = nextval('slice_spec_generation')
      WHERE id = ANY($1::uuid[]) AND spec_generation = applied_generation AND container_state IN ('running', 'degraded')`,
    [behind.rows.map(({ id }) => id)],
  );
}
