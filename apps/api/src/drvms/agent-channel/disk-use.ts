import type { ContainerState } from '@drvs/contracts';
import type pg from 'pg';

/** Only the primary is believed. A DRVM whose row is locked is left to the next heartbeat. */
const DISK_USE = {
  name: 'heartbeats-disk-use',
  text: `WITH changed AS (
      SELECT DISTINCT ON (r.drvm_id) r.drvm_id, r.used_mib
      FROM jsonb_to_recordset($1::jsonb) AS r (node_id uuid, drvm_id uuid, used_mib int)
        JOIN slice s ON s.drvm_id = r.drvm_id AND s.node_id = r.node_id AND s.is_home
        LEFT JOIN drvm_disk_use u ON u.drvm_id = r.drvm_id
      WHERE u.used_mib IS DISTINCT FROM r.used_mib
    )
    INSERT INTO drvm_disk_use (drvm_id, used_mib)
    SELECT d.id, changed.used_mib FROM changed JOIN drvm d ON d.id = changed.drvm_id ORDER BY d.id FOR KEY SHARE OF d SKIP LOCKED
    ON CONFLICT (drvm_id) DO UPDATE SET used_mib = excluded.used_mib`,
};

/** Records what the files of running DRVMs take in their storage pools. */
export async function recordDiskUse(
  pool: pg.Pool,
  beats: readonly (readonly [nodeId: string, { containers: readonly ContainerState[] }])[],
): Promise<void> {
  const reports = beats.flatMap(([nodeId, { containers }]) =>
    containers.flatMap(({ drvmId, poolUsedMiB }) =>
      poolUsedMiB === undefined ? [] : { node_id: nodeId, drvm_id: drvmId, used_mib: poolUsedMiB },
    ),
  );
  if (reports.length > 0) await pool.query({ ...DISK_USE, values: [JSON.stringify(reports)] });
}
