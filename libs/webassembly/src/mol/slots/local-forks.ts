import { DrvsError } from '@drvs/contracts';
import { EAGAIN, type Endpoint, SUSPENDED } from '@drvs/drvmm-core';
import { SIGKILL } from '@drvs/dvos/processes';
import { knownImport } from '../../loader/imports.js';
import type { SystemCall } from '../../wasm/kernel/caller.js';
import { type CallTables, mapCalls } from '../../wasm/kernel/guarded-call.js';
import type { Kernel } from '../../wasm/kernel/kernel.js';
import { type GuestProcess, Wait } from '../../wasm/kernel/process.js';
import type { Slot, SlotRequest, SlotResponse } from './protocol.js';
import { SlotStock } from './stock.js';

/** Births that the primary has not acknowledged are sent again after this. */
const RETRY_MS = 100;
const REFUSED = 'the primary had already dropped its parent when the fork was reported';

export interface LocalForksHost {
  kernel(): Kernel;
  /** At the primary, asking PM is a function call. */
  isPrimary(): boolean;
  /** Rejects when the primary does not respond, or is elsewhere. */
  askPrimary(request: SlotRequest): Promise<SlotResponse>;
}

/**
 * fork in the slots of this node: the shell around SlotStock. It returns in parent and child before the primary knows of it.
 * Until the primary has confirmed the birth both may compute, fork and exit, but their other system calls, the reports of their
 * ends and their migrations wait. So VFS copies the descriptors as they were at the fork, and no server hears of a
 * process that it does not know.
 */
export class LocalForks {
  readonly #host: LocalForksHost;
  readonly #stock = new SlotStock();
  /** What is to be done when a process has no pending birth any more. */
  readonly #deferred = new Map<Endpoint, (() => void)[]>();
  #immediate: NodeJS.Immediate | null = null;
  /** Every fork asks PM. */
  isPaused = false;

  constructor(host: LocalForksHost) {
    this.#host = host;
  }

  /** The same system calls, with fork done here where it can be, and the others in order behind it. */
  wrap(tables: CallTables): CallTables {
    return mapCalls(tables, (call, name, module) => {
      if (knownImport(module, name)?.kind !== 'blocking' || name === 'proc_exit') return call;
      return name === 'fork' ? this.#forkHereOr(this.#ordered(call)) : this.#ordered(call);
    });
  }

  #forkHereOr(askPm: SystemCall): SystemCall {
    return (caller) => {
      const parent = caller as GuestProcess;
      if (parent.step !== 0 || this.#slotFor(parent) === null) return askPm(parent);
      // Its stack must have been unwound first.
      queueMicrotask(() => this.#fork(parent));
      return suspend(parent);
    };
  }

  #ordered(call: SystemCall): SystemCall {
    const stock = this.#stock;
    return (caller, ...args) =>
      stock.isPending(caller.endpoint) ? this.#postpone(caller as GuestProcess) : call(caller, ...args);
  }

  #postpone(process: GuestProcess): number {
    this.whenRegistered(process.endpoint, () => process.host.wake(process));
    return suspend(process);
  }

  /** Null: PM is to be asked, which alone can count processes against a limit and give a child its backup. */
  #slotFor({ endpoint, terms, chargedBytes }: GuestProcess): Slot | null {
    const kernel = this.#host.kernel();
    if (this.isPaused || this.#host.isPrimary() || terms.limits.processes.soft !== null) return null;
    if (terms.isReplicated) return null;
    if (!kernel.memory.hasRoom(terms, chargedBytes)) return null;
    // A migration waits for it, and would forever if it went on forking.
    if (this.#deferred.has(endpoint)) return null;
    this.#sendSoon();
    return this.#stock.next();
  }

  #fork(parent: GuestProcess): void {
    const kernel = this.#host.kernel();
    // Where others were faster, the call is entered again.
    const slot = this.#slotFor(parent);
    if (slot !== null) {
      try {
        kernel.fork(parent.endpoint, slot);
        this.#stock.forked(parent.endpoint);
        parent.result = slot.pid;
      } catch (error) {
        if (!(error instanceof DrvsError)) console.error(`process ${parent.pid} could not fork:`, error);
        parent.result = EAGAIN;
      }
      parent.hasResult = true;
    }
    kernel.wake(parent);
  }

  get hasPendingBirths(): boolean {
    return this.#stock.hasBirths;
  }

  /** Calls `then` as soon as the primary knows the process and all its children, which may be at once. */
  whenRegistered(endpoint: Endpoint, then: () => void): void {
    if (this.#stock.isPending(endpoint))
      this.#deferred.set(endpoint, [...(this.#deferred.get(endpoint) ?? []), then]);
    else then();
  }

  /** These processes, and those of their descendants that the primary may not know. */
  withOffspring(endpoints: readonly Endpoint[]): Endpoint[] {
    return this.#stock.withOffspring(endpoints);
  }

  primaryChanged(): void {
    this.#stock.primaryChanged();
    this.#sendSoon();
  }

  /** All processes here have ended, and the primary needs no reports of them. */
  clear(): void {
    this.#stock.clear();
    this.#release();
  }

  #sendSoon(): void {
    this.#immediate ??= setImmediate(() => {
      this.#immediate = null;
      this.#send();
    });
  }

  #send(): void {
    const request = this.#stock.request();
    if (request === null) return;
    this.#host.askPrimary(request).then(
      (response) => {
        for (const child of this.#stock.answered(request, response))
          this.#host.kernel().signal(child, SIGKILL, REFUSED);
        this.#release();
        this.#send();
      },
      () =>
        setTimeout(() => {
          this.#stock.failed(request);
          this.#send();
        }, RETRY_MS).unref(),
    );
  }

  #release(): void {
    for (const [endpoint, deferred] of this.#deferred) {
      if (this.#stock.isPending(endpoint)) continue;
      this.#deferred.delete(endpoint);
      for (const then of deferred) then();
    }
  }
}

/** Until it is woken; as in a call to a server, a signal that it catches does not end the wait. */
function suspend(process: GuestProcess): number {
  process.wait = Wait.ipc;
  return SUSPENDED;
}
