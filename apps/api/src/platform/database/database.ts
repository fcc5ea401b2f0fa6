import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import { Inject, Injectable, type OnApplicationShutdown } from '@nestjs/common';
import type pg from 'pg';
import { type Prisma, PrismaClient } from '../../gen/client.js';
import type { Actor } from '../access/actor.js';
import { CONFIG, type Config } from '../config/config.js';
import { ActorStatements, type Outcome, RESPONSE_TIMEOUT_MS, type Statement } from './actor-statements.js';
import { BatchLoader } from './batch-loader.js';
import { CONNECTION_WAIT_MS, openPool } from './pool.js';
import { SerialPrismaPg } from './prisma-adapter.js';
import { BIND_ACTOR, bindingOf, requireBound } from './row-security.js';
import { SERVER_START, serverOf } from './session-settings.js';
import { isRetryable } from './sql-state.js';

export type Transaction = Prisma.TransactionClient;

const TRANSACTION_TIMEOUT_MS = 20_000;
/** Deadlocks and serialization failures are done again this often. */
const TRANSACTION_ATTEMPTS = 6;
const RETRY_BASE_MS = 10;
/** Changes of the system that are one statement, at once: they are short, and mostly wait for one another. */
const MAX_SYSTEM_CHANGES = 8;
/** A transaction that writes nothing but a record of the log waits for the disk, and with it for all that came before. */
const FLUSH = {
  name: 'flush',
  text: `SELECT pg_logical_emit_message(true, 'drvs', ''), ${SERVER_START} AS server`,
};
const PROBE_PAUSE_MS = 200;

/**
 * Access to PostgreSQL.
 * - `as(actor, work)`: a transaction bound by row-level security to what the actor may see and change.
 * - `system(work)`: a transaction of the system itself (jobs, agents, placement, sign-in), bound by nothing but the
 *   constraints; whoever calls it has checked the actor before.
 * - `unrestricted`: single statements of the system itself, each done again after a deadlock.
 * - `read(actor, statement)`, `readSystem(statement)`: single reads that are asked often, prepared once.
 * - `change(actor, statement)`, `systemChange(statement)`: a change that is one statement, and so a transaction by itself.
 * `work` may be run again after a deadlock: it must not do anything but talk to the database; what is to follow a
 * successful end goes through `afterCommit`.
 */
@Injectable()
export class Database implements OnApplicationShutdown {
  readonly unrestricted: Transaction;
  readonly pool: pg.Pool;
  /** Only for the nodes' heartbeats, which must not queue behind requests. */
  readonly heartbeatPool: pg.Pool;
  readonly #client: PrismaClient;
  readonly #reads: ActorStatements;
  readonly #changes: ActorStatements;
  readonly #systemChanges: pg.Pool;
  /** Of its own: who waits for the disk does not wait behind transactions too. One flush is under way at a time. */
  readonly #flusher: pg.Pool;
  readonly #flushed = new BatchLoader<null, string>(async (_, keys) => {
    const { rows } = await this.#flusher.query<{ server: string }>(FLUSH);
    return new Map(keys.map((key) => [key, rows[0]!.server]));
  });
  readonly #probes = new BatchLoader<null, boolean>(async (_, keys) => {
    const responds = await this.ping().then(
      () => true,
      () => sleep(PROBE_PAUSE_MS, false),
    );
    return new Map(keys.map((key) => [key, responds]));
  });
  readonly #followUps = new WeakMap<Transaction, (() => void | Promise<void>)[]>();

  constructor(@Inject(CONFIG) config: Config) {
    const connectionString = config.databaseUrl;
    this.pool = openPool({ connectionString, max: config.databasePool, application_name: 'drvs-api' });
    this.#client = new PrismaClient({ adapter: new SerialPrismaPg(this.pool) });
    // Triggers make one statement lock rows of several tables, in another order than the heartbeats do.
    this.unrestricted = this.#client.$extends({
      query: { $allOperations: ({ args, query }) => retried(() => query(args)) },
    }) as unknown as Transaction;
    this.#reads = new ActorStatements(connectionString, 'read-only');
    this.#changes = new ActorStatements(connectionString, 'read-write');
    this.#systemChanges = openPool({
      connectionString,
      max: MAX_SYSTEM_CHANGES,
      application_name: 'drvs-changes',
      // Whoever changes something waits for the disk after the commit, with others.
      session: { synchronous_commit: 'off' },
    });
    this.#flusher = openPool({ connectionString, max: 1, application_name: 'drvs-flush' });
    this.heartbeatPool = openPool({
      connectionString,
      max: 1,
      application_name: 'drvs-heartbeats',
      query_timeout: RESPONSE_TIMEOUT_MS,
      session: { synchronous_commit: 'off' },
    });
  }

  as<T>(actor: Actor, work: (tx: Transaction) => Promise<T>): Promise<T> {
    return this.#transaction(async (tx) => {
      requireBound(await tx.$queryRawUnsafe(BIND_ACTOR, ...bindingOf(actor, true)));
      return work(tx);
    });
  }

  system<T>(work: (tx: Transaction) => Promise<T>): Promise<T> {
    return this.#transaction(work);
  }

  /** One statement that only reads, bound by row-level security to what the actor may see. */
  async read<Row extends pg.QueryResultRow>(
    actor: Actor,
    statement: Statement,
    values: unknown[],
  ): Promise<Row[]> {
    return (await this.#reads.query<Row>(actor, statement, values)).rows;
  }

  /**
   * One statement that changes something, bound as those of `as`: it stands as a whole or not at all.
   *
   * It is on the disk when this resolves, but commits before that: the locks that it took (that of the audit's chain
   * orders all changes) are not held while the disk turns, and those who wait for the disk share one flush. What is
   * committed later is never on the disk without what was committed before.
   */
  async change<Row extends pg.QueryResultRow>(
    actor: Actor,
    statement: Statement,
    values: unknown[],
  ): Promise<Row[]> {
    return this.#durable(await this.#changes.query<Row>(actor, statement, values));
  }

  /** As `change`, by the system itself: bound by nothing but the constraints; done again after a deadlock. */
  async systemChange<Row extends pg.QueryResultRow>(statement: Statement, values: unknown[]): Promise<Row[]> {
    const query = { ...statement, values, query_timeout: RESPONSE_TIMEOUT_MS };
    return this.#durable(await retried(() => outcomeOf<Row>(this.#systemChanges, query)));
  }

  /** A flush on another server proves nothing: a failover in between may have discarded the change. */
  async #durable<Row>({ rows, server }: Outcome<Row>): Promise<Row[]> {
    if ((await this.#flushed.load('', null, '')) === server) return rows;
    throw new DrvsError('Timeout', 'the database failed over or restarted during the change', {
      hint: 'Before you repeat the change, check whether it was made.',
      details: { retryAfterSeconds: 2 },
    });
  }

  /** One statement of the system itself, bound by nothing. */
  async readSystem<Row extends pg.QueryResultRow>(statement: Statement, values: unknown[]): Promise<Row[]> {
    const query = { ...statement, values, query_timeout: RESPONSE_TIMEOUT_MS };
    return (await this.pool.query<Row>(query)).rows;
  }

  /** Whether a `readSystem` query has a row. For polls that mostly find nothing: a Prisma query costs several times as much. */
  async exists({ name, text }: Statement, values: unknown[] = []): Promise<boolean> {
    return (await this.readSystem({ name, text: `${text} LIMIT 1` }, values)).length > 0;
  }

  /** Runs once the transaction has been committed, before its caller goes on; never when it was rolled back. */
  afterCommit(tx: Transaction, followUp: () => void | Promise<void>): void {
    const followUps = this.#followUps.get(tx);
    if (!followUps) throw new Error('afterCommit outside a transaction of Database');
    followUps.push(followUp);
  }

  async #transaction<T>(work: (tx: Transaction) => Promise<T>): Promise<T> {
    return retried(async () => {
      const followUps: (() => void | Promise<void>)[] = [];
      const result = await this.#client.$transaction(
        (tx) => {
          this.#followUps.set(tx, followUps);
          return work(tx);
        },
        { maxWait: CONNECTION_WAIT_MS, timeout: TRANSACTION_TIMEOUT_MS },
      );
      for (const followUp of followUps) await followUp();
      return result;
    });
  }

  /** A transaction for statements that Prisma cannot send, such as prepared ones. It is not retried. */
  async plainTransaction(work: (client: pg.PoolClient) => Promise<void>): Promise<void> {
    const client = await this.pool.connect();
    try {
      await client.query('BEGIN');
      await work(client);
      await client.query('COMMIT');
    } catch (error) {
      await client.query('ROLLBACK').catch(() => undefined);
      throw error;
    } finally {
      client.release();
    }
  }

  async ping(): Promise<void> {
    await this.pool.query('SELECT 1');
  }

  /** Whether the database responds. For loops that wait for it: callers share one ping, and a failure includes a pause. */
  async responds(): Promise<boolean> {
    return (await this.#probes.load('', null, '')) === true;
  }

  async onApplicationShutdown(): Promise<void> {
    await this.#client.$disconnect();
    await this.#reads.end();
    await this.#changes.end();
    for (const pool of [this.#systemChanges, this.#flusher, this.heartbeatPool, this.pool])
      if (!pool.ended) await pool.end();
  }
}

async function outcomeOf<Row extends pg.QueryResultRow>(
  pool: pg.Pool,
  query: pg.QueryConfig,
): Promise<Outcome<Row>> {
  const client = await pool.connect();
  try {
    const { rows } = await client.query<Row>(query);
    client.release();
    return { rows, server: serverOf(client) };
  } catch (error) {
    client.release(true);
    throw error;
  }
}

/** Deadlocks and serialization failures are done again, a little later each time. */
async function retried<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (attempt >= TRANSACTION_ATTEMPTS || !isRetryable(error)) throw error;
      await sleep(Math.random() * RETRY_BASE_MS * 2 ** attempt);
    }
  }
}

/** A value as a JSON column stores it. */
export const toJson = (value: object): Prisma.InputJsonObject => JSON.parse(JSON.stringify(value));
