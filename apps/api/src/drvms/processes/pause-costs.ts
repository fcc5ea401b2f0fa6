import { capabilitiesOf, type PauseCost } from '@drvs/contracts';
import { learnPauseCost, type ObservedMove } from '@drvs/policy';
import type { Transaction } from '../../platform/database/database.js';

const MAX_MOVES = 100;
/** Of all kinds. */
const MAX_SCANNED_MOVES = 5_000;

/**
 * By kind, what a move costs in this cluster, from the latest ones. That of `mol` is a setting of the planners.
 * @param tx sees all departments
 */
export async function learnedPauseCosts(
  tx: Transaction,
  kinds: readonly string[],
): Promise<Map<string, PauseCost>> {
  const costs = new Map<string, PauseCost>();
  for (const kind of new Set(kinds)) {
    const { migration } = capabilitiesOf(kind);
    if (migration === null || kind === 'mol') continue;
    const moves = await tx.$queryRaw<ObservedMove[]>`
      SELECT (e.data ->> 'bytes')::float8 AS bytes, (e.data ->> 'pauseMs')::float8 AS "pauseMs"
      FROM (SELECT id, drvm_id, data FROM event WHERE kind = 'process.migrated' ORDER BY id DESC LIMIT ${MAX_SCANNED_MOVES}) e
        JOIN drvm d ON d.id = e.drvm_id
      WHERE d.dvos = ${kind} AND e.data @@ '$.bytes >= 0 && $.pauseMs > 0'
      ORDER BY e.id DESC LIMIT ${MAX_MOVES}`;
    costs.set(kind, learnPauseCost(migration.cost, moves));
  }
  return costs;
}
