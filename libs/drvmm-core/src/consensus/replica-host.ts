import { performance } from 'node:perf_hooks';
import { DeadlineTimer } from '../transport/deadline-timer.js';
import { type RecoveredLog, recoverLog, type StorageOperation } from './durable-log.js';
import { FileStorage } from './file-storage.js';
import type { ReplicaId } from './log-entry.js';
import type { ReplicaEffect, ReplicaEvent } from './replica.js';

/** While the disk is full it is tried again so often. */
const ROOM_RETRY_MS = 500;

/** A Replica, or what has one in it and passes on what it owes. */
export interface HostedReplica<Event, Effect> {
  readonly nextDeadlineMs: number;
  start(): (Effect | ReplicaEffect)[];
  step(event: Event | ReplicaEvent, nowMs: number): (Effect | ReplicaEffect)[];
}

export interface ReplicaHostOptions<Event, Effect> {
  readonly group: number;
  /** The voters that the group begins with; read only while `folder` has no log. */
  readonly founders: readonly ReplicaId[];
  /**
   * The log's own. Null: in memory only; then a replica that ends may never come back under its id, and what most of
   * the voters forgot is gone.
   */
  readonly folder: string | null;
  readonly replica: (recovered: RecoveredLog, nowMs: number) => HostedReplica<Event, Effect>;
  /** All but what is to be stored. */
  readonly carryOut: (effect: Exclude<Effect | ReplicaEffect, { kind: 'storage' }>) => void;
  /** The replica has ended: nobody knows what is on its disk, or what it was to assert is not so. */
  readonly failed: (error: unknown) => void;
}

/**
 * Gives a replica on this host its clock and its folder.
 *
 * The clock does not count the time that a host is suspended. So a group whose hosts may be suspended must not read
 * by lease; those that ask a majority (isLeaseEnough: false) assume nothing of clocks.
 */
export class ReplicaHost<Event = ReplicaEvent, Effect = ReplicaEffect> {
  readonly #options: ReplicaHostOptions<Event, Effect>;
  readonly #storage: FileStorage | null;
  readonly #replica: HostedReplica<Event, Effect>;
  readonly #timer: DeadlineTimer;
  #isClosed = false;
  #writing: Promise<void> = Promise.resolve();

  private constructor(
    options: ReplicaHostOptions<Event, Effect>,
    storage: FileStorage | null,
    replica: HostedReplica<Event, Effect>,
  ) {
    this.#options = options;
    this.#storage = storage;
    this.#replica = replica;
    this.#timer = new DeadlineTimer(
      () => replica.nextDeadlineMs,
      () => this.step({ kind: 'tick' }),
    );
  }

  /** @throws LogCorrupt */
  static async open<Event = ReplicaEvent, Effect = ReplicaEffect>(
    options: ReplicaHostOptions<Event, Effect>,
  ): Promise<ReplicaHost<Event, Effect>> {
    const { group, founders, folder } = options;
    const { storage, recovered } =
      folder === null
        ? { storage: null, recovered: { ...recoverLog(group, [], founders), isVolatile: true } }
        : await FileStorage.open(folder, group, founders);
    return new ReplicaHost(options, storage, options.replica(recovered, performance.now()));
  }

  /** To be called once, when effects can be carried out. */
  start(): void {
    this.#carryOut(this.#replica.start());
    this.#timer.set();
  }

  step(event: Event | ReplicaEvent): void {
    if (this.#isClosed) return;
    try {
      this.#carryOut(this.#replica.step(event, performance.now()));
    } catch (error) {
      this.#end(error);
      return;
    }
    this.#timer.set();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer.stop();
    await this.#writing;
    await this.#storage?.close();
  }

  #carryOut(effects: readonly (Effect | ReplicaEffect)[]): void {
    for (const effect of effects) {
      const { kind } = effect as ReplicaEffect;
      if (kind === 'storage')
        this.#writing = this.#write((effect as { operations: StorageOperation[] }).operations);
      else this.#options.carryOut(effect as Exclude<Effect | ReplicaEffect, { kind: 'storage' }>);
    }
  }

  async #write(operations: readonly StorageOperation[]): Promise<void> {
    try {
      // Never within the step that asked for it: the effects after this one come first.
      const isStored = await (this.#storage?.perform(operations) ?? true);
      if (isStored) this.step({ kind: 'stored' });
      else {
        this.step({ kind: 'noRoom' });
        setTimeout(() => this.step({ kind: 'room' }), ROOM_RETRY_MS).unref();
      }
    } catch (error) {
      this.#end(error);
    }
  }

  #end(error: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer.stop();
    this.#options.failed(error);
  }
}
