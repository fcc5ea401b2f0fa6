// Compares the source files with a migrated database, and derives the SQL that makes the database equal to them.
import pg from 'pg';
import { differing, isFunction, readCatalog } from './catalog.mjs';
import { newlinesBefore, statementsOf } from './sources.mjs';

/** @import { CodeObject } from './catalog.mjs' */
/** @import { Statement } from './sources.mjs' */

/** Lets a function be created before the functions that it calls. */
const SKIP_BODY_CHECKS = 'SET LOCAL check_function_bodies = off;';
const UNPROTECTED_TABLES = `SELECT relname FROM pg_class WHERE NOT relrowsecurity AND oid IN (SELECT polrelid FROM pg_policy)`;

/** @type {(sql: string) => string} */
const orReplace = (sql) => sql.replace(/^CREATE/i, 'CREATE OR REPLACE');

/**
 * Commits nothing, but locks the tables: use a scratch database.
 * @param {string} databaseUrl
 * @param {Record<string, string>} sources the text of each file
 * @returns {Promise<{ changes: string[], sql: string }>} a line for each object that differs, and the migration
 */
export async function compare(databaseUrl, sources) {
  const statements = Object.entries(sources).flatMap(([file, text]) => statementsOf(file, text));
  const client = new pg.Client({ connectionString: databaseUrl });
  await client.connect();
  try {
    await client.query('SET search_path = public');
    await client.query('BEGIN');
    const migrated = await readCatalog(client);
    await clear(client, migrated);
    const wanted = await load(client, statements);
    await requireRowSecurity(client);
    await client.query('ROLLBACK AND CHAIN');
    const sql = migrationBetween(migrated, wanted);
    await verify(client, sql, wanted);
    return { changes: changesBetween(migrated, wanted), sql };
  } finally {
    await client.end();
  }
}

/**
 * Functions are moved to another schema rather than dropped, because an index or a constraint may use one.
 * @type {(client: pg.Client, objects: CodeObject[]) => Promise<void>}
 */
async function clear(client, objects) {
  const removals = objects.map((object) =>
    isFunction(object) ? `ALTER ${object.name} SET SCHEMA migrated` : `DROP ${object.name}`,
  );
  await client.query(['CREATE SCHEMA migrated', ...removals].join(';'));
}

/** @type {(client: pg.Client, statements: Statement[]) => Promise<(CodeObject & Statement)[]>} functions first */
async function load(client, statements) {
  const functions = statements.filter(isFunction);
  const ordered = [...functions, ...statements.filter((statement) => !isFunction(statement))];
  await client.query(SKIP_BODY_CHECKS);
  for (const statement of ordered) await execute(client, statement);
  await client.query('SET LOCAL check_function_bodies = on');
  for (const statement of functions) await execute(client, { ...statement, sql: orReplace(statement.sql) });
  // Each statement has created one object, so the two lists match by position.
  const objects = await readCatalog(client);
  if (objects.length !== ordered.length)
    throw new Error('a function in prisma/code names another schema: remove the schema from its name');
  return objects.map((object, index) => ({ ...ordered[index], ...object }));
}

/** @type {(client: pg.Client, statement: Statement) => Promise<void>} */
async function execute(client, { sql, file, line }) {
  await client.query(sql).catch((cause) => {
    throw new Error(`${file}:${line + newlinesBefore(sql, Number(cause.position ?? 0))}: ${cause.message}`, {
      cause,
    });
  });
}

/** @type {(client: pg.Client) => Promise<void>} */
async function requireRowSecurity(client) {
  const table = (await client.query(UNPROTECTED_TABLES)).rows[0]?.relname;
  if (!table) return;
  throw new Error(
    `the policies of ${table} have no effect: put ALTER TABLE "${table}" ENABLE ROW LEVEL SECURITY in a migration`,
  );
}

/** @type {(migrated: CodeObject[], wanted: CodeObject[]) => string[]} */
function changesBetween(migrated, wanted) {
  const added = differing(wanted, migrated, 'name');
  return [
    ...differing(migrated, wanted, 'name').map(({ name }) => `removed ${name}`),
    ...differing(wanted, migrated, 'definition').map(
      (object) => `${added.includes(object) ? 'added' : 'changed'} ${object.name}`,
    ),
  ];
}

/**
 * Copies the statements from the files. PostgreSQL's own text would name the schema `public`, and `repairAccess`
 * replays the migrations in another one.
 * @type {(migrated: CodeObject[], wanted: (CodeObject & Statement)[]) => string}
 */
function migrationBetween(migrated, wanted) {
  const droppedFunctions = differing(migrated.filter(isFunction), wanted, 'signature');
  const outdated = differing(migrated, wanted, 'definition');
  const usesDropped = ({ uses }) => droppedFunctions.some(({ name }) => uses.includes(name));
  const dropped = [
    ...migrated.filter((object) => !isFunction(object) && (outdated.includes(object) || usesDropped(object))),
    ...droppedFunctions,
  ];
  const created = differing(wanted, differing(migrated, dropped, 'name'), 'definition');
  return [
    ...dropped.map(({ name }) => `DROP ${name};`),
    ...(created.filter(isFunction).length > 1 ? [SKIP_BODY_CHECKS] : []),
    ...created.map((object) => (isFunction(object) ? orReplace(object.sql) : object.sql)),
  ].join('\n\n');
}

/** @type {(client: pg.Client, sql: string, wanted: CodeObject[]) => Promise<void>} */
async function verify(client, sql, wanted) {
  const remedy = 'Write the migration for this change by hand.';
  await client.query(sql).catch((cause) => {
    throw new Error([cause.message, cause.detail, remedy].filter(Boolean).join('\n'), { cause });
  });
  const remaining = changesBetween(await readCatalog(client), wanted);
  if (remaining.length > 0) throw new Error(`the migration would miss: ${remaining.join(', ')}\n${remedy}`);
}
