import { EventEmitter, once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import {
  type BeforeApplicationShutdown,
  Inject,
  Injectable,
  Logger,
  type OnApplicationShutdown,
  type OnModuleInit,
} from '@nestjs/common';
import pg from 'pg';
import { CONFIG, type Config } from '../config/config.js';
import { BatchLoader } from '../database/batch-loader.js';
import { configureSession } from '../database/session-settings.js';

const CHANNELS = [
  'drvs_operation',
  'drvs_event',
  'drvs_job',
  'drvs_frame',
  'drvs_takeover',
  'drvs_access',
] as const;
export type LedgerChannel = (typeof CHANNELS)[number];
const RECONNECT_MS = 1_000;
const PING_EVERY_MS = 2_000;
/** A connection that does not respond for this long counts as lost. */
const RESPONSE_TIMEOUT_MS = 15_000;
/** The server frees the locks of a process that is frozen or cut off; later than that process gives them up itself. */
const SERVER_TIMEOUT_MS = 30_000;
const eachOf = (call: string): string =>
  `SELECT name, ${call}(hashtext('drvs.session'), hashtext(name)) AS done FROM unnest($1::text[]) AS name`;
const TRY_LOCKS = eachOf('pg_try_advisory_lock');
const UNLOCKS = eachOf('pg_advisory_unlock');
const NOTIFY = 'SELECT pg_notify($1, $2)';
const lockLost = (): Error => new Error('the lock was lost with the connection to the database');

/**
 * One long connection to PostgreSQL, for what lives as long as this process:
 * - Notices: what any API process changed in the ledger is announced (LISTEN), so that waiting requests and subscriptions
 *   wake at once. A notice is only a hint to check: while the connection is down none come, so whoever waits also polls
 *   by itself now and then.
 * - Locks: advisory locks of this session. PostgreSQL frees them when the process dies, however it dies. They also
 *   end with the connection, and the work done under them is aborted.
 */
@Injectable()
export class LedgerSession implements OnModuleInit, BeforeApplicationShutdown, OnApplicationShutdown {
  readonly #logger = new Logger('Ledger');
  readonly #emitter = new EventEmitter().setMaxListeners(0);
  readonly #stop = new AbortController();
  readonly #closing = new AbortController();
  /** Each aborts when the lock is lost. */
  readonly #locks = new Map<string, AbortController>();
  /** Names with work under way in `alone`, which may outlast a lost lock. */
  readonly #working = new Set<string>();
  readonly #asking = new Set<string>();
  /** Who takes up a hundred operations asks once for all their locks. */
  readonly #taking = new BatchLoader<null, boolean>((_, names) => this.#ask(TRY_LOCKS, names));
  readonly #freeing = new BatchLoader<null, boolean>((_, names) => this.#ask(UNLOCKS, names));
  #client: pg.Client | null = null;
  readonly #queries = new SerialQueue();
  #supervisor: Promise<void> = Promise.resolve();

  constructor(@Inject(CONFIG) private readonly config: Config) {}

  async onModuleInit(): Promise<void> {
    this.#client = await this.#connect();
    this.#supervisor = this.#superviseConnection(this.#client);
  }

  /** Requests that wait would keep the server from closing. */
  beforeApplicationShutdown(): void {
    this.#closing.abort(
      new DrvsError('NodeUnreachable', 'The API is shutting down', { hint: 'Try again in a moment.' }),
    );
  }

  async onApplicationShutdown(): Promise<void> {
    this.#stop.abort();
    await this.#client?.end().catch(() => undefined);
    await this.#supervisor;
  }

  /** Notifies all API processes, this one too; nobody while the connection is down. */
  async notify(channel: LedgerChannel, id: string): Promise<void> {
    await this.#query(NOTIFY, [channel, id]);
  }

  /** Calls the listener with each notice of a channel. */
  onNotice(channel: LedgerChannel, listener: (id: string) => void): void {
    this.#emitter.on(channel, listener);
  }

  /** Resolves at the next notice about `id`, or after `ms`; rejects when `signal` aborts. */
  next(channel: LedgerChannel, id: string, ms: number, signal: AbortSignal): Promise<void> {
    return this.#next(`${channel}/${id}`, ms, signal);
  }

  /** Resolves at the next notice of a channel, or after `ms`; rejects when `signal` aborts. */
  nextOf(channel: LedgerChannel, ms: number, signal: AbortSignal): Promise<void> {
    return this.#next(channel, ms, signal);
  }

  async #next(name: string, ms: number, signal: AbortSignal): Promise<void> {
    const end = new AbortController();
    const either = AbortSignal.any([signal, end.signal, this.#closing.signal]);
    try {
      await Promise.race([
        once(this.#emitter, name, { signal: either }),
        delay(Math.max(1, ms), undefined, { signal: either }),
      ]);
    } catch (error) {
      this.#closing.signal.throwIfAborted();
      throw error;
    } finally {
      end.abort();
    }
  }

  /** Takes a lock of this session; false when somebody holds it, here or elsewhere, or there is no connection. */
  async tryLock(name: string): Promise<boolean> {
    // PostgreSQL gives a session the lock that it holds a second time.
    if (this.#locks.has(name) || this.#asking.has(name)) return false;
    this.#asking.add(name);
    try {
      const client = this.#client;
      const isTaken = (await this.#taking.load('', null, name)) ?? false;
      if (client !== this.#client) {
        if (isTaken) await this.#freeing.load('', null, name);
        return false;
      }
      if (isTaken) this.#locks.set(name, new AbortController());
      return isTaken;
    } finally {
      this.#asking.delete(name);
    }
  }

  /** Whether this process has the lock, or gets it now: whoever asks first has it until it unlocks, or ends. */
  async lead(name: string): Promise<boolean> {
    // The server may have ended the session without this process having heard of it.
    if (this.#locks.has(name)) await this.#ping();
    return this.#locks.has(name) || this.tryLock(name);
  }

  /** Aborts when the lock that this process holds now is lost, or with `stop`. Already aborted if it is not held. */
  whileHeld(name: string, stop?: AbortSignal): AbortSignal {
    const lost = this.#locks.get(name)?.signal ?? AbortSignal.abort(lockLost());
    return stop ? AbortSignal.any([lost, stop]) : lost;
  }

  /**
   * Does the work while nobody else does it under this name; false, and nothing is done, when somebody does.
   * @param work must end when its signal aborts: the lock is lost, or `stop` has aborted
   */
  async alone(
    name: string,
    work: (signal: AbortSignal) => Promise<void>,
    stop?: AbortSignal,
  ): Promise<boolean> {
    if (this.#working.has(name) || !(await this.tryLock(name))) return false;
    this.#working.add(name);
    try {
      await work(this.whileHeld(name, stop));
    } finally {
      this.#working.delete(name);
      await this.unlock(name);
    }
    return true;
  }

  async unlock(name: string): Promise<void> {
    if (!this.#locks.delete(name)) return;
    await this.#freeing.load('', null, name);
  }

  async #ask(text: string, names: readonly string[]): Promise<ReadonlyMap<string, boolean>> {
    const rows = await this.#query<{ name: string; done: boolean }>(text, [names]);
    return new Map(rows.map(({ name, done }) => [name, done]));
  }

  async #ping(): Promise<void> {
    await this.#query('SELECT 1', []);
  }

  /** One statement at a time. No rows without a connection; a failure leaves the locks in doubt, so it ends the session. */
  #query<Row extends pg.QueryResultRow>(text: string, values: unknown[]): Promise<Row[]> {
    return this.#queries.run(async () => {
      const client = this.#client;
      if (!client) return [];
      try {
        return (await client.query<Row>(text, values)).rows;
      } catch (error) {
        if (!this.#stop.signal.aborted) this.#logger.warn((error as Error).message);
        this.#drop(client);
        return [];
      }
    });
  }

  #drop(client: pg.Client): void {
    client.connection.stream.destroy();
    if (client !== this.#client) return;
    this.#client = null;
    const lost = [...this.#locks.values()];
    this.#locks.clear();
    for (const lock of lost) lock.abort(lockLost());
  }

  async #connect(): Promise<pg.Client> {
    const client = new pg.Client({
      connectionString: this.config.databaseUrl,
      application_name: 'drvs-session',
      connectionTimeoutMillis: RESPONSE_TIMEOUT_MS,
      query_timeout: RESPONSE_TIMEOUT_MS,
    });
    client.on('error', () => this.#drop(client));
    client.on('notification', ({ channel, payload }) => {
      this.#emitter.emit(channel, payload);
      this.#emitter.emit(`${channel}/${payload}`);
    });
    try {
      await client.connect();
      await configureSession(client, { idle_session_timeout: String(SERVER_TIMEOUT_MS) });
      for (const channel of CHANNELS) await client.query(`LISTEN ${channel}`);
    } catch (error) {
      this.#drop(client);
      throw error;
    }
    return client;
  }

  async #superviseConnection(first: pg.Client): Promise<void> {
    for (let client: pg.Client = first; ;) {
      const pings = setInterval(() => void this.#ping(), PING_EVERY_MS).unref();
      await new Promise<void>((resolve) => client.once('end', resolve));
      clearInterval(pings);
      this.#drop(client);
      for (;;) {
        if (this.#stop.signal.aborted) return;
        this.#logger.warn('the session with the database was lost; connecting again');
        await delay(RECONNECT_MS, undefined, { signal: this.#stop.signal }).catch(() => undefined);
        if (this.#stop.signal.aborted) return;
        try {
          client = await this.#connect();
          break;
        } catch (error) {
          this.#logger.warn((error as Error).message);
        }
      }
      if (this.#stop.signal.aborted) return client.end();
      this.#client = client;
    }
  }
}
