import { type Endpoint, Message, NONE, PM, SUSPENDED, VFS } from '@drvs/drvmm-core';
import { PM_GETPGID, PM_GETPID } from '../../abi/pm-calls.js';
import type { ServerPort } from '../../abi/server.js';
import type { Storage } from '../../storage/storage.js';
import { READS } from '../../storage/vfs/reads.js';
import type { PrimaryTables } from '../primary/primary-state.js';
import type { CallLedger } from '../process-replication/call-ledger.js';
import { suspendedAtStop, writeMark } from '../suspend/suspension-mark.js';
import type { AskedEntry, ControlEntry, LogEntry, StampEntry } from './log.js';
import { type Change, PrimaryRows } from './primary-rows.js';
import { ReplicaJournal } from './replica-journal.js';
import { NO_BYTES, ReplyCache } from './reply-cache.js';

/** Calls of PM that can be served from its rows. */
const READS_OF_PM: ReadonlySet<number> = new Set([PM_GETPID, PM_GETPGID]);

/** Whether a follower can serve the call, as far as its kind says. */
export const mayBeRead = (server: Endpoint, type: number): boolean =>
  server === VFS ? READS.has(type) : server === PM && READS_OF_PM.has(type);

/**
 * The servers of a primary that is elsewhere, kept in the same state: they are asked what those are asked, and what they
 * reply is kept in case this container becomes the primary.
 */
export class Follower {
  readonly replies = new ReplyCache();
  /** Calls of programs that were served here instead of on the primary. */
  readonly reads = { vfs: 0, pm: 0 };
  readonly #rows = new PrimaryRows();
  readonly #request = new Message();
  readonly #storage: Storage;
  readonly #journal: ReplicaJournal;
  #suspendedAtStop: number | null;
  /** Of the latest call of each process. */
  readonly #calls = new Map<Endpoint, { server: Endpoint; sequence: number }>();
  #live: ((endpoint: Endpoint) => ServerPort) | null = null;
  #at = Date.now();
  /** Whose call is being replayed, and its reply. */
  #caller = NONE;
  #result = SUSPENDED;
  /** Syncs of the batches taken so far that have not ended. */
  #syncing: Promise<boolean> | null = null;

  constructor(
    readonly folder: string,
    open: (port: (endpoint: Endpoint) => ServerPort) => Storage,
    tables: PrimaryTables,
    private readonly ledger: CallLedger,
  ) {
    this.#suspendedAtStop = suspendedAtStop(folder) ?? null;
    writeMark(folder, this.#suspendedAtStop);
    this.#rows.update(tables);
    this.#journal = new ReplicaJournal(folder, this.#rows, tables);
    try {
      this.#storage = open((endpoint) => this.#portOf(endpoint));
    } catch (error) {
      this.#journal.close();
      throw error;
    }
    this.#storage.deferSyncs();
  }

  /** @throws Error when the servers here reply differently from those on the primary: they are not in the same state. */
  take(entries: readonly LogEntry[]): void {
    for (const entry of entries) {
      if (entry.kind === 'home') this.#takeRows(entry.rows);
      else if (entry.kind === 'kept') this.ledger.keep(entry.caller, entry);
      else if (entry.kind === 'deposit') this.ledger.deposit(entry.caller, entry);
      else if (entry.kind === 'stamp') this.#stamp(entry);
      else {
        this.#at = entry.at;
        if (entry.kind === 'asked') this.#ask(entry);
        else if (entry.kind === 'control') this.#use(entry);
        else if (entry.kind === 'cancelled') this.#serverOf(entry.server).onCancelled?.(entry.caller);
        else this.replies.keep(entry.caller, entry);
      }
    }
  }

  get storage(): Storage {
    return this.#storage;
  }

  /** Whether all that was synced in the batches so far is on this disk too. Promises resolve in order. */
  synced(): true | Promise<boolean> {
    const syncs = this.#storage.files.syncDeferred();
    if (syncs === null) return this.#syncing ?? true;
    const syncing = Promise.all([this.#syncing ?? true, syncs]).then((results) => {
      if (this.#syncing === syncing) this.#syncing = null;
      return !results.includes(false);
    });
    this.#syncing = syncing;
    return syncing;
  }

  #takeRows(changes: readonly Change[]): void {
    this.#rows.take(changes);
    this.#journal.changed(changes);
  }

  #stamp({ drvmId, version, suspendedAtStop: stops = null }: StampEntry): void {
    if (stops !== this.#suspendedAtStop) {
      this.#journal.sync();
      writeMark(this.folder, stops);
      this.#suspendedAtStop = stops;
    }
    this.#storage.files.setStamp({ drvmId, version });
    void this.#storage.files.syncJournal();
  }

  #ask({ server, sequence, result, message: bytes, data }: AskedEntry): void {
    const message = this.#request;
    message.bytes.set(bytes);
    const { source, type } = message;
    if (sequence !== 0) this.#calls.set(source, { server, sequence });
    if (sequence !== 0 && this.ledger.size > 0) this.ledger.asked(source, server, sequence);
    this.#caller = source;
    this.#result = SUSPENDED;
    this.#serverOf(server).onMessage(message, data);
    if (this.#result !== result)
      throw new Error(`call ${type} of ${source} returned ${this.#result} here and ${result} on the primary`);
  }

  #use({ server, method, args, isDone }: ControlEntry): void {
    const control = this.#storage[server] as unknown as Record<string, (...args: unknown[]) => unknown>;
    let failure: unknown = null;
    try {
      control[method]!(...args);
    } catch (error) {
      failure = error;
    }
    if ((failure === null) !== isDone)
      throw new Error(`${server}.${method} ${isDone ? 'failed here' : 'failed on the primary'}`, {
        cause: failure,
      });
    this.ledger.controlled(server, method, args);
    if (method === 'detach') this.#calls.delete(args[0] as Endpoint);
  }

  /**
   * Serves a call that `mayBeRead`, as the primary would.
   * @returns the inline payload of the reply in `message`; null: only the primary can
   */
  read(server: Endpoint, pid: number, message: Message, data: Uint8Array): Uint8Array | null {
    const reply =
      server === VFS ? this.#storage.vfs.answerRead(message, data) : this.#readProcessTable(pid, message);
    if (reply !== null) this.reads[server === VFS ? 'vfs' : 'pm']++;
    return reply;
  }

  #readProcessTable(caller: number, message: Message): Uint8Array | null {
    const { type, words } = message;
    const process = this.#rows.process(type === PM_GETPID || words[2] === 0 ? caller : words[2]!);
    if (process === null || process.ending !== null) return null;
    message.type = type === PM_GETPID ? process.pid : process.pgid;
    words[2] = type === PM_GETPID ? process.ppid : process.sid;
    return NO_BYTES;
  }

  #serverOf(endpoint: Endpoint) {
    return this.#storage.servers.find((server) => server.endpoint === endpoint)!;
  }

  #portOf(endpoint: Endpoint): ServerPort {
    return {
      reply: (to, message, data) => {
        if (this.#live !== null) this.#live(endpoint).reply(to, message, data);
        else this.#replied(endpoint, to, message, data);
      },
      notify: (to) => this.#live?.(endpoint).notify(to),
      post: (to, message, data) => this.#live?.(endpoint).post(to, message, data),
      putBack: (caller, message, data) => this.#live?.(endpoint).putBack(caller, message, data),
      isOwn: () => this.#live?.(endpoint).isOwn(),
      now: () => this.#live?.(endpoint).now() ?? this.#at,
    };
  }

  #replied(server: Endpoint, caller: Endpoint, message: Message, data?: Uint8Array): void {
    if (caller === this.#caller) this.#result = message.type;
    const call = this.#calls.get(caller);
    if (call?.server !== server) return;
    const { sequence } = call;
    this.replies.keep(caller, {
      server,
      sequence,
      at: this.#at,
      message: message.bytes.slice(),
      data: data?.slice() ?? NO_BYTES,
    });
  }

  /**
   * Everything is in the host's files, so that a container that is killed now begins with it. Resolves when what programs have
   * synced is on the disk, too.
   */
  flush(): Promise<void> {
    this.#storage.flush();
    return this.#storage.catchUp();
  }

  /**
   * From now on the servers speak through these ports. Calls that wait in them are forgotten: they come again.
   * @returns what the primary knew.
   */
  succeed(portOf: (endpoint: Endpoint) => ServerPort): { storage: Storage; tables: PrimaryTables } {
    const { vfs, ds } = this.#storage;
    vfs.putBackWaiting();
    ds.putBackWaiting();
    // Replies of devices may be lost with the former primary. Their containers announce them to the new one.
    vfs.reconnectDevices({ ...vfs.deviceContacts(), heard: [], lost: [] });
    this.#live = portOf;
    this.#journal.close();
    return { storage: this.#storage, tables: this.#rows.read() };
  }

  /** The copy stays on disk, where a cold start may need it. */
  close(): void {
    this.#journal.close();
    try {
      this.#storage.close();
    } catch (error) {
      console.error('the replica could not store its last changes:', error);
      this.#storage.abandon();
    }
  }
}
