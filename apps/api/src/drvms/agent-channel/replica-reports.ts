import type { ContainerState } from '@drvs/contracts';
import type { Database } from '../../platform/database/database.js';
import type { ReplicaReport } from '../state/protection.js';

const MAX_ERROR_LENGTH = 500;

/** Only the current primary is believed. */
const WRITE = {
  name: 'heartbeats-replicas',
  text: `UPDATE drvm SET replica_report = r.report
    FROM jsonb_to_recordset($1::jsonb) AS r (node_id uuid, drvm_id uuid, report jsonb)
      JOIN slice s ON s.drvm_id = r.drvm_id AND s.node_id = r.node_id AND s.is_home
    WHERE drvm.id = r.drvm_id AND drvm.home_epoch = (r.report ->> 'epoch')::int
      AND drvm.replica_report IS DISTINCT FROM r.report`,
};

/** Stores what the primaries in these heartbeats say of their replicas and quorums. */
export async function recordReplicaReports(
  { pool }: Database,
  beats: readonly (readonly [nodeId: string, { containers: readonly ContainerState[] }])[],
): Promise<void> {
  const rows = beats.flatMap(([nodeId, { containers }]) =>
    containers.flatMap(({ drvmId, home, inStep, quorum, replicaError = '' }) => {
      if (!home || !inStep) return [];
      // It may quote a file name; PostgreSQL refuses NUL and lone surrogates.
      const error = replicaError.slice(0, MAX_ERROR_LENGTH).replace(/[\p{Cc}\p{Cs}]/gu, ' ');
      const report: ReplicaReport = { epoch: home.epoch, inSync: inStep, quorum, error };
      return [{ node_id: nodeId, drvm_id: drvmId, report }];
    }),
  );
  if (rows.length > 0) await pool.query({ ...WRITE, values: [JSON.stringify(rows)] });
}
