import { EIO, OK } from '../../abi/statuses.js';

/** No content has this number: only the journal is synced. */
export const NO_FILE = 0;
/** A disk is fast while its syncs take less than this on average. */
const FAST_SYNC_MS = 1;

export interface SyncRequest {
  /** Null: all files. */
  readonly inode: number | null;
  readonly isDataOnly: boolean;
  readonly done: (status: number) => void;
}

/** Group commit: runs one round of syncs at a time, for all requests that arrived before it began. */
export class SyncQueue {
  isSyncing = false;
  isClosed = false;
  #requests: SyncRequest[] = [];
  /** Moving average of a round's duration. */
  #syncMs = FAST_SYNC_MS;
  /** `isDataOnly` of the deferred requests, by inode; null while syncs are not deferred. */
  #deferred: Map<number | null, boolean> | null = null;
  readonly #journalWaiters = new Set<(status: number) => void>();

  constructor(
    private readonly commit: (round: readonly SyncRequest[], isDiskFast: boolean) => number | Promise<number>,
  ) {}

  request(request: SyncRequest): void {
    const { inode, isDataOnly, done } = request;
    if (this.#deferred === null) {
      this.#enqueue(request);
      return;
    }
    this.#deferred.set(inode, isDataOnly && this.#deferred.get(inode) !== false);
    queueMicrotask(() => done(OK));
  }

  /** Resolves with EIO if the queue is closed first. */
  syncJournal(): Promise<number> {
    if (this.isClosed) return Promise.resolve(EIO);
    return new Promise((resolve) => {
      const done = (status: number): void => {
        this.#journalWaiters.delete(done);
        resolve(status);
      };
      this.#journalWaiters.add(done);
      this.request({ inode: NO_FILE, isDataOnly: false, done });
    });
  }

  /** For a replica: requests succeed at once, and are carried out together by `syncDeferred`. */
  defer(): void {
    this.#deferred = new Map();
  }

  /** Stops deferring. Resolves when the deferred syncs are done, or the queue is closed. */
  async catchUp(): Promise<void> {
    void this.syncDeferred();
    this.#deferred = null;
    await this.syncJournal();
  }

  /** @returns whether all succeeded; null if none was deferred */
  syncDeferred(): Promise<boolean> | null {
    if (!this.#deferred?.size) return null;
    const syncs = Array.from(
      this.#deferred,
      ([inode, isDataOnly]) => new Promise((done) => this.#enqueue({ inode, isDataOnly, done })),
    );
    this.#deferred.clear();
    return Promise.all(syncs).then((statuses) => statuses.every((status) => status === OK));
  }

  close(): void {
    this.isClosed = true;
    for (const done of this.#journalWaiters) done(EIO);
  }

  #enqueue(request: SyncRequest): void {
    this.#requests.push(request);
    if (!this.isSyncing) void this.#syncRounds();
  }

  async #syncRounds(): Promise<void> {
    this.isSyncing = true;
    // Requests of one event loop turn share the first round, and messages to replicas are sent before it.
    await new Promise(setImmediate);
    try {
      while (this.#requests.length > 0 && !this.isClosed) {
        const round = this.#requests;
        this.#requests = [];
        const began = performance.now();
        const result = this.commit(round, this.#syncMs < FAST_SYNC_MS);
        const status = typeof result === 'number' ? result : await result;
        // Clamped, so that it takes three slow rounds in a row to make the disk count as slow.
        this.#syncMs += (Math.min(performance.now() - began, 4 * FAST_SYNC_MS) - this.#syncMs) / 8;
        if (this.isClosed) return;
        for (const { done } of round) done(status);
      }
    } finally {
      this.isSyncing = false;
    }
  }
}
