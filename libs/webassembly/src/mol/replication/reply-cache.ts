import type { Endpoint } from '@drvs/drvmm-core';

export const NO_BYTES = new Uint8Array(0);

/** A caller that has no reply by then has learnt that its primary is lost, and has resent the call. */
const KEPT_MS = 30_000;

interface Reply {
  readonly server: Endpoint;
  readonly sequence: number;
  readonly at: number;
  readonly message: Uint8Array;
  readonly data: Uint8Array;
}

/**
 * The latest reply to each process. Its call comes again when the primary was lost before the reply had arrived: then it is
 * given the same reply, and not executed twice.
 */
export class ReplyCache {
  readonly #byCaller = new Map<Endpoint, Reply>();

  get size(): number {
    return this.#byCaller.size;
  }

  keep(caller: Endpoint, reply: Reply): void {
    this.#byCaller.delete(caller);
    this.#byCaller.set(caller, reply);
    this.forget(reply.at);
  }

  /** Drops those that nobody can ask for any more. */
  forget(now: number): void {
    for (const [caller, { at }] of this.#byCaller) {
      if (now - at < KEPT_MS) return;
      this.#byCaller.delete(caller);
    }
  }

  find(server: Endpoint, caller: Endpoint, sequence: number): Reply | undefined {
    const reply = this.#byCaller.get(caller);
    return reply?.server === server && reply.sequence === sequence && sequence !== 0 ? reply : undefined;
  }
}
