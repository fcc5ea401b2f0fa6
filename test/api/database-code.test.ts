import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { compare } from '../../scripts/database-code/compare.mjs';
import { readSources } from '../../scripts/database-code/sources.mjs';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { sql } from '../support/sql.js';

let postgres: TestPostgres;
beforeAll(async () => {
  postgres = await startPostgres();
}, 120_000);
afterAll(() => postgres?.stop());

test('prisma/code matches the migrated database (if not, run `npm run migration`)', async () => {
  const { changes } = await compare(await postgres.createDatabase(), readSources());
  expect(changes).toEqual([]);
}, 60_000);

describe('the generated migration', () => {
  const TABLES = `CREATE TABLE item (size int); ALTER TABLE item ENABLE ROW LEVEL SECURITY; CREATE TABLE plain ();`;
  const CODE = `CREATE FUNCTION max_size(base int) RETURNS int LANGUAGE sql IMMUTABLE AS $$ SELECT $1 + 1 $$;
    CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT AS $$ BEGIN
      RETURN NEW;
    END $$;
    CREATE TRIGGER large BEFORE INSERT ON item FOR EACH ROW WHEN (NEW.size > max_size(5)) EXECUTE FUNCTION keep();
    CREATE POLICY small ON item USING (size < max_size(7));\n`;
  const MAX_SIZE = 'FUNCTION max_size(integer)';
  const POLICY = 'POLICY small ON item';
  const TRIGGER = 'TRIGGER large ON item';
  let url: string;
  beforeAll(async () => {
    url = await postgres.createEmptyDatabase();
  });
  const compareWith = (code) => compare(url, { 'item.sql': code });
  const migrate = (text) => sql(url, `SET search_path = public; ${text}`);
  const reset = (more = '') =>
    migrate(`DROP SCHEMA public CASCADE; CREATE SCHEMA public; ${TABLES} ${CODE} ${more}`);

  test.each([
    ['a body', CODE.replace('+ 1', '+ 2'), [`changed ${MAX_SIZE}`]],
    ['an attribute', CODE.replace('plpgsql', 'plpgsql SECURITY DEFINER'), ['changed FUNCTION keep()']],
    ['a result type', CODE.replace('RETURNS int', 'RETURNS bigint'), [`changed ${MAX_SIZE}`]],
    ["a parameter's name", CODE.replace('base', 'lowest'), [`changed ${MAX_SIZE}`]],
    [
      'a new parameter',
      CODE.replace('base int', 'base int, more int = 0'),
      [`removed ${MAX_SIZE}`, 'added FUNCTION max_size(integer,integer)'],
    ],
    ['a trigger', CODE.replace('INSERT', 'UPDATE'), [`changed ${TRIGGER}`]],
    ["a policy's condition", CODE.replace('(7)', '(8)'), [`changed ${POLICY}`]],
    ["a policy's command", CODE.replace('USING', 'FOR SELECT USING'), [`changed ${POLICY}`]],
    ["a policy's role", CODE.replace('USING', 'TO CURRENT_USER USING'), [`changed ${POLICY}`]],
    ["a policy's kind", CODE.replace('USING', 'AS RESTRICTIVE USING'), [`changed ${POLICY}`]],
    ['removed objects', '', [MAX_SIZE, 'FUNCTION keep()', TRIGGER, POLICY].map((name) => `removed ${name}`)],
    [
      'new objects that use later ones',
      `${CODE} CREATE POLICY "a;b" ON item USING (one() IN (';', E'\\';'));
      CREATE FUNCTION one() RETURNS text LANGUAGE sql AS 'SELECT two();';
      CREATE FUNCTION two() RETURNS text LANGUAGE sql AS $body$ SELECT $$;$$ $body$;`,
      ['added FUNCTION one()', 'added FUNCTION two()', 'added POLICY "a;b" ON item'],
    ],
  ])('covers %s', async (_, code, changes) => {
    await reset();
    const migration = await compareWith(code);
    expect(migration.changes).toEqual(changes);
    // `repairAccess` replays the migrations in another schema.
    expect(migration.sql).not.toContain('public');
    await migrate(migration.sql);
    expect(await compareWith(code)).toEqual({ changes: [], sql: '' });
  });

  test('is empty when only comments, layout and line endings differ', async () => {
    await reset();
    const code = `\uFEFF-- it's; new\n${CODE.replace('USING (size', '/* ; */\nusing ("size"')}-- end`;
    expect(await compareWith(code.replaceAll('\n', '\r\n'))).toEqual({ changes: [], sql: '' });
  });

  test('replaces a function that a constraint uses, but never drops the constraint', async () => {
    await reset('ALTER TABLE item ADD CONSTRAINT fits CHECK (size < max_size(9))');
    expect((await compareWith(CODE.replace('+ 1', '+ 2'))).sql).not.toContain('DROP');
    await expect(compareWith('')).rejects.toThrow(/constraint fits on table item.*by hand/s);
  });

  test.each([
    ['a syntax error in a body', CODE.replace('RETURN NEW', 'RETRUN NEW'), 'item.sql:3: syntax error'],
    ['a duplicate', CODE + CODE, 'item.sql:7: function "max_size" already exists'],
    [
      'a removed function that is in use',
      CODE.replace(/.*/, ''),
      'item.sql:5: function max_size(integer) does not exist',
    ],
    ['other SQL', `${CODE}DROP TABLE item;`, 'item.sql:7: expected CREATE FUNCTION'],
    ['a missing semicolon', CODE.slice(0, -2), 'item.sql:6: the statement lacks its semicolon'],
    [
      'a policy without effect',
      `${CODE}CREATE POLICY p ON plain USING (false);`,
      '"plain" ENABLE ROW LEVEL SECURITY',
    ],
  ])('is refused for %s', async (_, code, message) => {
    await reset();
    await expect(compareWith(code)).rejects.toThrow(message);
  });
});
