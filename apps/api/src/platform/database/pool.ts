import pg from 'pg';
import { configureSession, type SessionSettings } from './session-settings.js';

/** A request waits this long for a connection: under a burst it queues rather than fails. */
export const CONNECTION_WAIT_MS = 20_000;
/**
 * What recurs uses a connection again within this. A new one costs the server a process, a sign-in and all that it had
 * learnt of the tables.
 */
const IDLE_MS = 5 * 60_000;
/** Either end probes a connection that has been silent for this long. */
const PROBE_AFTER_MS = 10_000;
/**
 * After 16 s, the server rolls back the transactions of an API host that has vanished. With the system's defaults, their
 * row locks would block the other API processes for two hours.
 */
const LOST_CLIENT: SessionSettings = {
  tcp_keepalives_idle: `${PROBE_AFTER_MS}ms`,
  tcp_keepalives_interval: '2s',
  tcp_keepalives_count: '3',
  tcp_user_timeout: '16s',
};
/** A proxy may leave a handshake with a lost primary hanging. It must free its place in the pool before the failover ends. */
const HANDSHAKE_MS = 10_000;

/** A pool's own timeout covers both the wait for a place and the handshake. */
class PoolClient extends pg.Client {
  constructor(settings?: pg.ClientConfig) {
    super({ ...settings, connectionTimeoutMillis: HANDSHAKE_MS });
  }
}

interface PoolSettings extends Omit<pg.PoolConfig, 'options' | 'onConnect'> {
  application_name: string;
  /** A connection that cannot take these on is closed without being used. */
  session?: SessionSettings;
}

/** A pool of connections. One that breaks while idle is replaced. */
export function openPool({ session, ...settings }: PoolSettings): pg.Pool {
  const pool = new pg.Pool({
    Client: PoolClient,
    connectionTimeoutMillis: CONNECTION_WAIT_MS,
    idleTimeoutMillis: IDLE_MS,
    keepAlive: true,
    keepAliveInitialDelayMillis: PROBE_AFTER_MS,
    ...settings,
    onConnect: (client) => {
      // A checked-out connection that breaks fails its query. Without a listener it would also end the process.
      client.on('error', () => undefined);
      return configureSession(client, {
        application_name: settings.application_name,
        ...LOST_CLIENT,
        ...session,
      });
    },
  });
  pool.on('error', () => undefined);
  return pool;
}
