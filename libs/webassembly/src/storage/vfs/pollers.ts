import { type Endpoint, Message } from '@drvs/drvmm-core';

/** What calls wait for: an attached device's number, a pipe, a terminal. */
export type Awaited = number | object;

export interface Request {
  readonly message: Message;
  readonly data: Uint8Array;
}

interface Poller extends Request {
  readonly awaited: ReadonlySet<Awaited>;
}

/** The waiting calls that wait for any one of several things: those of `select`. One per process at most. */
export class Pollers {
  readonly #byCaller = new Map<Endpoint, Poller>();
  readonly #byAwaited = new Map<Awaited, Set<Endpoint>>();
  readonly #due = new Set<Endpoint>();

  get size(): number {
    return this.#byCaller.size;
  }

  has(caller: Endpoint): boolean {
    return this.#byCaller.has(caller);
  }

  /** A process's descriptors do not change while it waits, so neither does `awaited`. */
  add(awaited: ReadonlySet<Awaited>, request: Message, data: Uint8Array): void {
    const message = new Message();
    message.copyFrom(request);
    this.#byCaller.set(request.source, { awaited, message, data: new Uint8Array(data) });
    for (const on of awaited)
      this.#byAwaited.set(on, (this.#byAwaited.get(on) ?? new Set<Endpoint>()).add(request.source));
  }

  changed(on: Awaited): void {
    const callers = this.#byAwaited.get(on);
    if (callers !== undefined) for (const caller of callers) this.#due.add(caller);
  }

  /** @param again retries a call, and returns whether it has its reply */
  revive(again: (request: Request) => boolean): void {
    if (this.#due.size === 0) return;
    for (const caller of this.#due) {
      this.#due.delete(caller);
      if (again(this.#byCaller.get(caller)!)) this.remove(caller);
    }
  }

  remove(caller: Endpoint): void {
    const poller = this.#byCaller.get(caller);
    if (poller === undefined) return;
    this.#byCaller.delete(caller);
    this.#due.delete(caller);
    for (const on of poller.awaited) {
      const callers = this.#byAwaited.get(on)!;
      callers.delete(caller);
      if (callers.size === 0) this.#byAwaited.delete(on);
    }
  }

  /** Nobody waits here any more. @returns their calls */
  takeAll(): Request[] {
    const all = [...this.#byCaller.values()];
    for (const { message } of all) this.remove(message.source);
    return all;
  }
}
