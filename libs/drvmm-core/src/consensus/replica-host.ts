import { performance } from 'node:perf_hooks';
import { DeadlineTimer } from '../transport/deadline-timer.js';
import { type RecoveredLog, type StorageOperation } from './durable-log.js';
import { FileStorage } from './file-storage.js';
import type { ReplicaId } from './log-entry.js';
import type { Replica, ReplicaEffect, ReplicaEvent } from './replica.js';

/** While the disk is full it is tried again so often. */
const ROOM_RETRY_MS = 500;

export interface ReplicaHostOptions {
  readonly group: number;
  /** The voters that the group begins with; read only while `folder` has no log. */
  readonly founders: readonly ReplicaId[];
  /** Holds the log, and nothing else. */
  readonly folder: string;
  readonly replica: (recovered: RecoveredLog, nowMs: number) => Replica;
  /** All but what is to be stored. */
  readonly carryOut: (effect: Exclude<ReplicaEffect, { kind: 'storage' }>) => void;
  /** The replica has ended: nobody knows what is on its disk, or what it was to assert is not so. */
  readonly failed: (error: unknown) => void;
}

/** Gives a replica on this host its clock and its folder. */
export class ReplicaHost {
  readonly #options: ReplicaHostOptions;
  readonly #storage: FileStorage;
  readonly #replica: Replica;
  readonly #timer: DeadlineTimer;
  #isClosed = false;
  #writing: Promise<void> = Promise.resolve();

  private constructor(options: ReplicaHostOptions, storage: FileStorage, replica: Replica) {
    this.#options = options;
    this.#storage = storage;
    this.#replica = replica;
    this.#timer = new DeadlineTimer(
      () => replica.nextDeadlineMs,
      () => this.step({ kind: 'tick' }),
    );
  }

  /** @throws LogCorrupt */
  static async open(options: ReplicaHostOptions): Promise<ReplicaHost> {
    const { group, founders, folder } = options;
    const { storage, recovered } = await FileStorage.open(folder, group, founders);
    return new ReplicaHost(options, storage, options.replica(recovered, performance.now()));
  }

  /** To be called once, when effects can be carried out. */
  start(): void {
    this.#carryOut(this.#replica.start());
    this.#timer.set();
  }

  step(event: ReplicaEvent): void {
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
    await this.#storage.close();
  }

  #carryOut(effects: readonly ReplicaEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'storage') this.#writing = this.#write(effect.operations);
      else this.#options.carryOut(effect);
    }
  }

  async #write(operations: readonly StorageOperation[]): Promise<void> {
    try {
      // Never within the step that asked for it: the effects after this one come first.
      const isStored = await this.#storage.perform(operations);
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
