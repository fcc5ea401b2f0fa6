/** Records the environments, other than a DRVM's own, that its tasks may use until it is stopped. */
import type { Transaction } from '../../platform/database/database.js';

/** Call it before the DRVMs get the environment `name`. */
export async function noteDeparture(
  tx: Transaction,
  drvmIds: readonly string[],
  name: string | null,
): Promise<void> {
  await tx.$executeRaw`INSERT INTO environment_departure (environment_id, drvm_id, stops)
    SELECT e.id, d.id, d.stops FROM drvm d JOIN environment e ON e.tenant_id = d.tenant_id AND e.name = d.environment
    WHERE d.id = ANY(${drvmIds}::uuid[]) AND d.environment IS DISTINCT FROM ${name}::text
      AND (d.wanted_state = 'running' OR d.suspended_at IS NOT NULL)
    ON CONFLICT (drvm_id, environment_id) DO UPDATE SET stops = excluded.stops`;
}

/** Notes the environments that the saved tasks of a DRVM have activated. No primary can tell while it is suspended. */
export async function noteSuspended(
  tx: Transaction,
  drvmId: string,
  names: readonly string[],
): Promise<void> {
  await tx.$executeRaw`INSERT INTO environment_departure (environment_id, drvm_id, stops)
    SELECT e.id, d.id, d.stops FROM drvm d JOIN environment e ON e.tenant_id = d.tenant_id
    WHERE d.id = ${drvmId}::uuid AND e.name = ANY(${names}::text[])
    ON CONFLICT (drvm_id, environment_id) DO UPDATE SET stops = excluded.stops`;
}
