import { afterAll, beforeAll, expect, test } from '@jest/globals';
import pg from 'pg';
import { startPostgres, type TestPostgres } from '../../../../../test/support/postgres.js';
import { Database } from './database.js';
import { isDatabaseAway } from './sql-state.js';

let postgres: TestPostgres;
let database: Database;

beforeAll(async () => {
  postgres = await startPostgres();
  database = new Database({ databaseUrl: await postgres.createDatabase(), databasePool: 4 });
  await database.unrestricted.tenant.create({ data: { name: 'physics' } });
  // A sequence keeps its count through a rollback, so every other update fails as the loser of a deadlock does.
  await database.pool.query(`CREATE SEQUENCE updates;
    CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      IF nextval('updates') % 2 = 1 THEN RAISE deadlock_detected; END IF;
      RETURN NEW;
    END $$;
    CREATE TRIGGER lose BEFORE UPDATE ON tenant FOR EACH ROW EXECUTE FUNCTION lose()`);
}, 120_000);
afterAll(async () => {
  await database?.onApplicationShutdown();
  await postgres?.stop();
});

const increment = (client) => client.tenant.updateMany({ data: { weight: { increment: 1 } } });

test.each([
  ['a statement of a model', () => increment(database.unrestricted)],
  ['a statement in SQL', () => database.unrestricted.$executeRaw`UPDATE tenant SET weight = weight + 1`],
  ['a transaction', () => database.system(increment)],
])('%s that loses a deadlock is done again, and takes effect once', async (_, update) => {
  const { weight } = await database.unrestricted.tenant.findFirstOrThrow();
  await update();
  expect(await database.unrestricted.tenant.findFirstOrThrow()).toMatchObject({ weight: weight + 1 });
});

/** The most queries that one connection had been given at a time during `work`. */
async function maxQueriesPerConnection(work) {
  const { query } = pg.Client.prototype;
  const pending = new Map();
  let max = 0;
  pg.Client.prototype.query = function (...args) {
    pending.set(this, (pending.get(this) ?? 0) + 1);
    max = Math.max(max, pending.get(this));
    return query.apply(this, args).finally(() => pending.set(this, pending.get(this) - 1));
  };
  try {
    await work();
  } finally {
    pg.Client.prototype.query = query;
  }
  return max;
}

test('a transaction loads the relations of an include one at a time, as pg 9 requires', async () => {
  const read = (tx) => tx.tenant.findMany({ include: { users: true, drvms: true } });
  expect(await maxQueriesPerConnection(() => database.system(read))).toBe(1);
});

test('a call of several statements writes nothing after its transaction is rolled back', async () => {
  const late = { name: 'late' };
  const holder = await database.pool.connect();
  await holder.query('BEGIN; LOCK TABLE tenant');
  const isBlocked = async () =>
    (await holder.query(`SELECT FROM pg_locks WHERE relation = 'tenant'::regclass AND NOT granted`)).rowCount;
  let outcome: unknown;
  const failing = database.system(async (tx) => {
    // The upsert's SELECT waits for the lock, so its INSERT comes after the ROLLBACK.
    outcome = tx.tenant.upsert({ where: late, create: late, update: {} }).catch((error) => error);
    while (!(await isBlocked()));
    setImmediate(() => holder.release(true));
    throw new Error('refused');
  });
  await expect(failing).rejects.toThrow('refused');
  const error = await outcome;
  expect(await database.unrestricted.tenant.count({ where: late })).toBe(0);
  expect(isDatabaseAway(error)).toBe(true);
});
