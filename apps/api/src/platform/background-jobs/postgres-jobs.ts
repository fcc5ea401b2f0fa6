import { EventEmitter } from 'node:events';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { type BackendFactory, PostgresConnection, PostgresQueueBackend, runMigrations } from 'bullmq';
import type pg from 'pg';
import { openPool } from '../database/pool.js';

/** One listens, the others serve short queries. The number of nodes does not matter. */
const MAX_CONNECTIONS = 12;
/** BullMQ's event for a LISTEN connection that broke. */
const INVALIDATED = 'listenerinvalidated';

type ListenClient = Awaited<ReturnType<PostgresConnection['getListenClient']>>;

/**
 * BullMQ's PostgreSQL backend with one LISTEN connection for all workers. By default each worker keeps its own, and
 * there is a worker per node; all listen on the same channel and filter by queue name.
 */
export async function openPostgresJobs(
  connectionString: string,
  onError: (error: Error) => void,
): Promise<{ factory: BackendFactory; close(): Promise<void> }> {
  const pool = openPool({
    connectionString,
    max: MAX_CONNECTIONS,
    // Jobs lost in a crash of the server are added again, so commits need not wait for the disk.
    session: { search_path: 'bullmq', synchronous_commit: 'off' },
    application_name: 'drvs-jobs',
  });
  const client = await pool.connect();
  await runMigrations(client).finally(() => client.release(true));
  const listener = new SharedListener(new PostgresConnection(pool as never).on('error', onError));
  return {
    factory: (name, options) =>
      new PostgresQueueBackend(new QueueConnection(pool, listener), name, options as never),
    async close() {
      await listener.connection.close();
      await pool.end();
    },
  };
}

/** What the workers use as their LISTEN client. It outlives the connections behind it. */
class SharedListener extends EventEmitter {
  #client: ListenClient | null = null;
  readonly #queries = new SerialQueue();

  constructor(readonly connection: PostgresConnection) {
    super();
    this.setMaxListeners(0);
    connection.on(INVALIDATED, () => this.emit(INVALIDATED));
  }

  async query(text: string): Promise<unknown> {
    const client = await this.connection.getListenClient();
    if (client !== this.#client) client.on('notification', (notice) => this.emit('notification', notice));
    this.#client = client;
    return this.#queries.run(() => client.query(text));
  }
}

/** One queue's or worker's handle on the shared connections. Closing it leaves nothing behind on them. */
class QueueConnection extends PostgresConnection {
  constructor(
    pool: pg.Pool,
    private readonly listener: SharedListener,
  ) {
    // BullMQ would add an error listener to the pool and never remove it.
    const { connect, query, options } = pool;
    super({ connect: connect.bind(pool), query: query.bind(pool), options, end() {}, on() {} } as never);
    const forward = (): boolean => this.emit(INVALIDATED);
    listener.on(INVALIDATED, forward);
    this.once('close', () => listener.off(INVALIDATED, forward));
    setImmediate(() => this.emit('ready'));
  }

  /** The schema was checked at startup. BullMQ would check again, and remember for good a failure during an outage. */
  override async waitUntilReady(): Promise<void> {}

  override async getListenClient(): Promise<ListenClient> {
    return this.listener as unknown as ListenClient;
  }
}
