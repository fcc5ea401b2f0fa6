import { DrvsError } from '@drvs/contracts';
import pg from 'pg';
import { CONNECTION_WAIT_MS } from './pool.js';
import { backendPid, isBehindPooler } from './session-settings.js';

/** An idle pooler shows its mode in the first round; other clients' traffic can mask it in any one. */
const ROUNDS = 8;

/**
 * Advisory locks, LISTEN and prepared statements need one server session per connection. Two clients take turns: a
 * pooler in transaction or statement mode gives both the same server process, or one of them several.
 * @throws DrvsError StateConflict behind such a pooler
 */
export async function requireSessionPooling(client: pg.Client, connectionString: string): Promise<void> {
  if (!(await isBehindPooler(client))) return;
  const other = new pg.Client({
    connectionString,
    connectionTimeoutMillis: CONNECTION_WAIT_MS,
    query_timeout: CONNECTION_WAIT_MS,
  });
  other.on('error', () => undefined);
  await other.connect();
  try {
    const own = await backendPid(client);
    for (let round = 0; round < ROUNDS; round++) {
      if ((await backendPid(other)) !== own && (await backendPid(client)) === own) continue;
      throw new DrvsError(
        'StateConflict',
        'DATABASE_URL points to a connection pooler in transaction or statement mode',
        {
          hint: 'DRVS needs session locks and LISTEN. Set pool_mode=session for this database in PgBouncer, or connect to PostgreSQL directly.',
        },
      );
    }
  } finally {
    await other.end();
  }
}
