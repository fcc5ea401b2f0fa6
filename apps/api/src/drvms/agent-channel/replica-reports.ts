import type { ContainerState } from '@drvs/contracts';
import type { Database } from '../../platform/database/database.js';
import type { ReplicaReport } from '../model/protection.js';
import { drvmRepository } from '../repositories/drvm.repository.js';

const MAX_ERROR_LENGTH = 500;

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
  if (rows.length > 0) await drvmRepository.recordReplicaReports(pool, rows);
}
