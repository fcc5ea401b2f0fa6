import type { Database, Transaction } from '../../apps/api/src/platform/database/database.js';
import { sqlState } from '../../apps/api/src/platform/database/sql-state.js';

const LOCK_NOT_AVAILABLE = '55P03';
const LOCK_ALL = `DO $$ BEGIN EXECUTE (
  SELECT format('LOCK TABLE %s IN EXCLUSIVE MODE NOWAIT', string_agg(quote_ident(tablename), ','))
  FROM pg_tables WHERE schemaname = 'public' AND tablename !~ '^telemetry_[0-9]'
); END $$`;

/**
 * Changes rows behind a running API's back, between two of its transactions. A bulk delete locks rows in another order
 * than the API (an operation before its steps), so it waits until it gets all tables at once, holding none meanwhile.
 */
export async function exclusively(
  database: Database,
  work: (tx: Transaction) => Promise<unknown>,
): Promise<void> {
  for (;;) {
    try {
      return await database.system(async (tx) => {
        await tx.$executeRawUnsafe(LOCK_ALL);
        await work(tx);
      });
    } catch (error) {
      if (sqlState(error) !== LOCK_NOT_AVAILABLE) throw error;
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }
}
