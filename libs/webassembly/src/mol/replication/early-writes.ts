import type { Endpoint } from '@drvs/drvmm-core';
import { knownImport } from '../../loader/imports.js';
import type { Caller } from '../../wasm/kernel/caller.js';
import { type CallTables, guardedCall, mapCalls } from '../../wasm/kernel/guarded-call.js';
import type { GuestProcess } from '../../wasm/kernel/process.js';

/** Writes of all processes that followers may lag behind: 4 MiB at most. */
export const MAX_EARLY_WRITES = 64;
/** On the descriptor that was written, these reveal nothing except through VFS. */
const CONTINUATIONS: ReadonlySet<string> = new Set(['fd_write', 'fd_pwrite', 'fd_sync', 'fd_datasync']);

interface EarlyWriter {
  readonly fd: number;
  /** The batch with its latest write. */
  batch: number;
  writes: number;
  /** What waits for followers to have them. */
  resume: (() => void) | null;
}

export interface EarlyWritesHost {
  /** Whether others can learn of the process's progress in no other way than by the system calls that it begins. */
  isContained(caller: Caller): boolean;
  rouse(endpoint: Endpoint): void;
}

const grantsByModule = new WeakMap<WebAssembly.Module, boolean>();

/** A signal handler may return into the middle of another call, and memory that is granted is read without any. */
export function isContained({ handler, module: { module } }: GuestProcess): boolean {
  if (!grantsByModule.has(module))
    grantsByModule.set(
      module,
      WebAssembly.Module.imports(module).some(({ name }) => name === 'grant'),
    );
  return handler === 0 && !grantsByModule.get(module);
}

/**
 * External synchrony (Nightingale, Veeraraghavan, Chen and Flinn 2006) for processes on the primary node. Such a process is lost
 * when the primary is, so its write to a file can return before followers have it, as long as it reveals that to nobody. Until they have, it may
 * compute, write more to the same descriptor and sync it; any other blocking call, and the report of its end, wait.
 * A write and its `fsync` then share one round trip.
 */
export class EarlyWrites {
  readonly #host: EarlyWritesHost;
  readonly #writers = new Map<Endpoint, EarlyWriter>();
  #writes = 0;
  #waiting: { readonly batch: number; resolve(): void }[] = [];
  /** Whose write is being served within its system call. */
  #current: Caller | null = null;

  constructor(host: EarlyWritesHost) {
    this.#host = host;
  }

  /** The system calls of a container that may acknowledge writes early. */
  guard(tables: CallTables): CallTables {
    return mapCalls(tables, (call, name, module) => {
      if (knownImport(module, name)?.kind !== 'blocking') return call;
      if (!CONTINUATIONS.has(name)) return guardedCall(call, (caller) => this.#mustWait(caller, null));
      return guardedCall(
        (caller, ...args) => {
          this.#current = caller;
          const result = call(caller, ...args);
          this.#current = null;
          return result;
        },
        (caller, fd) => this.#mustWait(caller, fd),
      );
    });
  }

  /** VFS has written to a file, as `batch` will report to followers. @returns whether the writer may get its reply now */
  admit(endpoint: Endpoint, fd: number, batch: number): boolean {
    const caller = this.#current;
    if (caller?.endpoint !== endpoint || this.#writes >= MAX_EARLY_WRITES) return false;
    if (!this.#host.isContained(caller)) return false;
    const writer = this.#writers.getOrInsert(endpoint, { fd, batch, writes: 0, resume: null });
    writer.batch = batch;
    writer.writes++;
    this.#writes++;
    return true;
  }

  /** Resolves when followers have all of the process's acknowledged writes; null: they have. */
  unreleased(endpoint: Endpoint): Promise<void> | null {
    const batch = this.#writers.get(endpoint)?.batch;
    return batch === undefined ? null : new Promise((resolve) => this.#waiting.push({ batch, resolve }));
  }

  /** Calls `report` as soon as followers have all acknowledged writes of the process, which has ended. */
  ended(endpoint: Endpoint, report: () => void): void {
    const writer = this.#writers.get(endpoint);
    if (writer === undefined) report();
    else writer.resume = report;
  }

  /** All followers have the batches up to this one. */
  release(upTo: number): void {
    for (const [endpoint, { batch, writes, resume }] of this.#writers) {
      if (batch > upTo) continue;
      this.#writers.delete(endpoint);
      this.#writes -= writes;
      resume?.();
    }
    if (this.#waiting.length === 0) return;
    for (const { batch, resolve } of this.#waiting) if (batch <= upTo) resolve();
    this.#waiting = this.#waiting.filter(({ batch }) => batch > upTo);
  }

  #mustWait(caller: Caller, fd: number | null): boolean {
    const writer = this.#writers.get(caller.endpoint);
    if (writer === undefined || writer.fd === fd) return false;
    writer.resume = () => this.#host.rouse(caller.endpoint);
    caller.sleepUntil(Number.POSITIVE_INFINITY, true);
    return true;
  }
}
