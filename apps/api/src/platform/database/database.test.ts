import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { startPostgres, type TestPostgres } from '../../../../../test/support/postgres.js';
import { Database } from './database.js';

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
