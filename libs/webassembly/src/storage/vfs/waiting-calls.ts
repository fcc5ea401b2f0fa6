/** Calls that cannot be carried out yet (MINIX's suspend and revive). */
import { EINTR, type Endpoint, Message } from '@drvs/drvmm-core';
import type { ServerPort } from '../../abi/server.js';
import { type Awaited, Pollers, type Request } from './pollers.js';

interface WaitingCall {
  readonly caller: Endpoint;
  readonly on: Awaited;
  readonly message: Message;
  data: Uint8Array;
  /** No: it has completed, and is kept for the next one of its caller that waits for the same. */
  isWaiting: boolean;
  /** Those that wait for the same are a ring, in order of arrival. */
  next: WaitingCall;
  previous: WaitingCall;
}

const NO_BYTES = new Uint8Array(0);

/**
 * A call that waits has had no effect yet: when what it waits for changes, it is made again from its beginning, and may
 * then wait again. So nothing of it is state: it can be forgotten, or given back for the next primary to serve.
 *
 * `changed` may be said in the middle of a call; the others are made again by `revive`, when that one has completed.
 */
export class WaitingCalls {
  readonly pollers = new Pollers();
  /** One per process at most. */
  readonly #byCaller = new Map<Endpoint, WaitingCall>();
  /** The first of each ring. */
  readonly #byAwaited = new Map<Awaited, WaitingCall>();
  #changed: Awaited[] = [];

  constructor(
    private readonly port: ServerPort,
    /** Retries the call. @returns whether it has completed. */
    private readonly again: (call: Request) => boolean,
  ) {}

  add(on: Awaited, request: Message, data: Uint8Array): void {
    const { source: caller } = request;
    let call = this.#byCaller.get(caller);
    if (call?.on === on && call.isWaiting) return;
    if (call?.on !== on) {
      // What it waited for has come, and now it lacks something else.
      if (call !== undefined) this.#remove(call);
      call = this.#enter(caller, on);
    }
    call.message.copyFrom(request);
    call.data = data.length === 0 ? NO_BYTES : data.slice();
    call.isWaiting = true;
  }

  #enter(caller: Endpoint, on: Awaited): WaitingCall {
    const call = { caller, on, message: new Message(), data: NO_BYTES, isWaiting: true } as WaitingCall;
    call.next = call;
    call.previous = call;
    this.#byCaller.set(caller, call);
    const first = this.#first(on);
    if (first === undefined) {
      const kept = this.#byAwaited.get(on);
      if (kept !== undefined) this.#remove(kept);
      this.#byAwaited.set(on, call);
      return call;
    }
    call.next = first;
    call.previous = first.previous;
    first.previous.next = call;
    first.previous = call;
    return call;
  }

  /** Who waits for it first, if anybody does. (One that is kept is alone in its ring.) */
  #first(on: Awaited): WaitingCall | undefined {
    const first = this.#byAwaited.get(on);
    return first?.isWaiting ? first : undefined;
  }

  /** Those who wait for it may have what they wait for. */
  changed(on: Awaited): void {
    if (this.pollers.size > 0) this.pollers.changed(on);
    if (this.#first(on) !== undefined && !this.#changed.includes(on)) this.#changed.push(on);
  }

  /** Makes again what waits for something that has changed, until nobody gets on any more. */
  revive(): void {
    while (this.#changed.length > 0) {
      const on = this.#changed.length === 1 ? this.#changed.pop()! : this.#changed.shift()!;
      const first = this.#first(on);
      if (first === undefined) continue;
      if (first.next === first) this.#revive(first);
      else for (const call of ringOf(first)) this.#revive(call);
    }
    // Last, for what readers and writers have left.
    this.pollers.revive(this.again);
  }

  #revive(call: WaitingCall): void {
    if (this.#byCaller.get(call.caller) !== call || !call.isWaiting || !this.again(call)) return;
    // What one gets may be what the next one waited for.
    const isAlone = call.next === call;
    if (isAlone) {
      call.isWaiting = false;
      call.data = NO_BYTES;
    } else {
      this.#remove(call);
      this.changed(call.on);
    }
  }

  /** `caller` waits no longer. */
  gone(caller: Endpoint): void {
    this.pollers.remove(caller);
    const call = this.#byCaller.get(caller);
    if (call !== undefined) this.#remove(call);
  }

  /** A signal has come for it: the call ends, without having had an effect. */
  interrupt(caller: Endpoint): void {
    const call = this.#byCaller.get(caller);
    if (!call?.isWaiting) return;
    this.#remove(call);
    const reply = new Message();
    reply.type = EINTR;
    this.port.reply(caller, reply);
  }

  /** For a switchover: returns the waiting calls to IPC, which resends them to whichever node is the primary then. */
  putBack(): void {
    for (const { caller, message, data, isWaiting } of this.#byCaller.values())
      if (isWaiting) this.port.putBack(caller, message, data);
    for (const { message, data } of this.pollers.takeAll()) this.port.putBack(message.source, message, data);
    this.#byCaller.clear();
    this.#byAwaited.clear();
    this.#changed = [];
  }

  #remove(call: WaitingCall): void {
    const { caller, on, next, previous } = call;
    this.#byCaller.delete(caller);
    if (next === call) this.#byAwaited.delete(on);
    else {
      if (this.#byAwaited.get(on) === call) this.#byAwaited.set(on, next);
      previous.next = next;
      next.previous = previous;
    }
  }
}

/** All of a ring as it is now: calls that are made again may leave it. */
function ringOf(first: WaitingCall): WaitingCall[] {
  const calls = [first];
  for (let call = first.next; call !== first; call = call.next) calls.push(call);
  return calls;
}
