import { DrvsError } from '@drvs/contracts';
import type pg from 'pg';

export type SessionSettings = Readonly<Record<string, string>>;

/** What our SQL and the drivers assume, whatever the server, database, role or URL has as its defaults. */
const REQUIRED: SessionSettings = {
  // Prisma's adapter writes timestamps without an offset and discards the offset of those it reads.
  TimeZone: 'UTC',
  // Prisma names this schema in its statements; ours must find the same tables.
  search_path: 'public',
  DateStyle: 'ISO, MDY',
  IntervalStyle: 'postgres',
  client_encoding: 'UTF8',
  bytea_output: 'hex',
  extra_float_digits: '1',
  standard_conforming_strings: 'on',
  array_nulls: 'on',
  transform_null_equals: 'off',
  // A statement that follows a lock must see what the lock's previous holder committed.
  default_transaction_isolation: 'read committed',
  row_security: 'on',
  // The pools close their idle connections; the server doing so would race with the next query.
  idle_session_timeout: '0',
};

/** An SQL expression that differs between servers, and between two starts of one. */
export const SERVER_START = 'extract(epoch FROM pg_postmaster_start_time())::text';
/** What was acknowledged is on disk. Levels other than `off` are the site's choice. */
const DESCRIBE = `SELECT replace(current_setting('synchronous_commit'), 'off', 'on') AS "commitLevel",
  pg_is_in_recovery() AS "isStandby", ${SERVER_START} AS server`;
const APPLY = 'SELECT set_config(key, value, false) FROM json_each_text($1)';

const direct = new WeakSet<pg.ClientBase>();
const servers = new WeakMap<pg.ClientBase, string>();

/** The SERVER_START of a configured connection. */
export const serverOf = (client: pg.ClientBase): string | undefined => servers.get(client);

/** Whether a configured connection is known to have one server process to itself, with no pooler in between. */
export const isDirect = (client: pg.ClientBase): boolean => direct.has(client);

export async function backendPid(client: pg.ClientBase): Promise<number> {
  return (await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')).rows[0]!.pid;
}

/** A pooler announces a process id of its own making at login. */
export async function isBehindPooler(client: pg.ClientBase): Promise<boolean> {
  return (await backendPid(client)) !== (client as { processID?: number }).processID;
}

/**
 * Prepares a new connection. Settings are sent as SQL, never as startup options: `?options=` in the URL replaces
 * those, and PgBouncer rejects or silently drops them.
 * @throws DrvsError Timeout for a standby, to which a proxy may lead during a failover: a pool would keep the connection
 */
export async function configureSession(client: pg.ClientBase, settings: SessionSettings): Promise<void> {
  // A pooler may hand over a server connection in the state that its last client left.
  if (await isBehindPooler(client)) await client.query('DISCARD ALL');
  else direct.add(client);
  const { rows } = await client.query<{ commitLevel: string; isStandby: boolean; server: string }>(DESCRIBE);
  const { commitLevel, isStandby, server } = rows[0]!;
  if (isStandby) {
    throw new DrvsError('Timeout', 'the database is a read-only standby', {
      hint: 'During a failover, try again in a moment. Otherwise point DATABASE_URL to an address that follows the primary.',
      details: { retryAfterSeconds: 2 },
    });
  }
  servers.set(client, server);
  await client.query(APPLY, [JSON.stringify({ synchronous_commit: commitLevel, ...REQUIRED, ...settings })]);
}
