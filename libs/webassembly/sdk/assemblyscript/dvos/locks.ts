// Locks and their kin, by name, for the processes of all nodes. What fails says so by its result; `errno` tells why.
import * as dvos from "./calls";
import { fromStatus } from "./errors";
import { decodeText, Encoded } from "./text";

export const SHARED: i32 = 1;
export const EXCLUSIVE: i32 = 2;
/** Fails with EAGAIN instead of waiting. */
export const NO_WAIT: i32 = 4;

const VALUE_BYTES: i32 = 256;
const granted: usize = memory.data(8, 8);

/** What a process holds until it releases it or ends. */
export abstract class Holdable {
  /** Of the latest grant: larger than that of every grant before. */
  token: u64 = 0;

  constructor(readonly name: Encoded) {}

  release(): bool {
    return fromStatus(dvos.unlock(this.name.pointer, this.name.length)) >= 0;
  }
}

function take(held: Holdable, status: i32): bool {
  if (status >= 0) held.token = load<u64>(granted);
  return fromStatus(status) >= 0;
}

/** A lock; with SHARED, a read-write lock. */
export class Lock extends Holdable {
  constructor(name: string) {
    super(new Encoded(name));
  }

  acquire(flags: i32 = EXCLUSIVE): bool {
    return take(this, dvos.lock(this.name.pointer, this.name.length, flags, granted));
  }
}

export class Semaphore extends Holdable {
  constructor(name: string, private capacity: i32) {
    super(new Encoded(name));
  }

  acquire(permits: i32 = 1, flags: i32 = 0): bool {
    return take(this, dvos.sem_acquire(this.name.pointer, this.name.length, permits, this.capacity, flags, granted));
  }
}

export class Election extends Holdable {
  constructor(name: string) {
    super(new Encoded(name));
  }

  /** Returns when the caller leads; `value` is what `leader` tells others then. */
  campaign(value: string, flags: i32 = 0): bool {
    const bytes = new Encoded(value);
    return take(this, dvos.elect(this.name.pointer, this.name.length, bytes.pointer, bytes.length, flags, granted));
  }

  leader(): string | null {
    const value = memory.data(VALUE_BYTES);
    const length = fromStatus(dvos.leader(this.name.pointer, this.name.length, value, VALUE_BYTES, 0));
    return length < 0 ? null : decodeText(value, length);
  }
}

export class Condition {
  private name: Encoded;

  constructor(name: string) {
    this.name = new Encoded(name);
  }

  /** Releases the lock, waits for a signal and acquires the lock again. After EINTR it is not held. */
  wait(lock: Lock): bool {
    return take(lock, dvos.cond_wait(this.name.pointer, this.name.length, lock.name.pointer, lock.name.length, granted));
  }

  /** @returns how many were woken, or -1 */
  signal(all: bool = false): i32 {
    return fromStatus(dvos.cond_signal(this.name.pointer, this.name.length, all ? 1 : 0));
  }
}

/** Waits until so many processes do. @returns 1 for the last to arrive, 0 for the others, or -1 */
export function barrier(name: string, parties: i32): i32 {
  const bytes = new Encoded(name);
  return fromStatus(dvos.barrier(bytes.pointer, bytes.length, parties));
}
