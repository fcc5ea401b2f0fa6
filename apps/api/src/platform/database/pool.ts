import pg from 'pg';
import { configureSession, type SessionSettings } from './session-settings.js';

/** A request waits this long for a connection: under a burst it queues rather than fails. */
export const CONNECTION_WAIT_MS = 20_000;
/**
 * What recurs uses a connection again within this. A new one costs the server a process, a sign-in and all that it had
 * learnt of the tables.
 */
const IDLE_MS = 5 * 60_000;

interface PoolSettings extends Omit<pg.PoolConfig, 'options' | 'onConnect'> {
  application_name: string;
  /** A connection that cannot take these on is closed without being used. */
  session?: SessionSettings;
}

/** A pool of connections. One that breaks while idle is replaced. */
export function openPool({ session, ...settings }: PoolSettings): pg.Pool {
  const pool = new pg.Pool({
    connectionTimeoutMillis: CONNECTION_WAIT_MS,
    idleTimeoutMillis: IDLE_MS,
    ...settings,
    onConnect: (client) => {
      // A checked-out connection that breaks fails its query. Without a listener it would also end the process.
      client.on('error', () => undefined);
      return configureSession(client, { application_name: settings.application_name, ...session });
    },
  });
  pool.on('error', () => undefined);
  return pool;
}
