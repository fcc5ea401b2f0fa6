import type { Endpoint, Message } from '@drvs/drvmm-core';

/**
 * A DVOS server: a state machine that is given one message at a time and replies through its port, now or later.
 * It has no clock, randomness or I/O of its own; what it needs of them comes with its construction, so that it can be
 * tested without a container, checkpointed and replicated.
 */
export interface Server {
  readonly endpoint: Endpoint;
  /**
   * A request (sendrec), a message, or a notification (`type` NOTIFY_MESSAGE) has arrived. INTERRUPT_MESSAGE: a signal has come
   * for its source, which gets EINTR if it is made to wait for an event. `message.source` is the
   * kernel's word for who sent it. `message` and `data` are valid only during the call.
   */
  onMessage(message: Message, data: Uint8Array): void;
  /** `caller` has stopped waiting for its reply. */
  onCancelled?(caller: Endpoint): void;
}

/** A server's way out, given at its construction. */
export interface ServerPort {
  /**
   * Replies to a sendrec; never blocks. `message.type` is the status or result. `data` (at most MAX_RIDING_BYTES) is
   * copied before this returns. A reply to a caller that no longer waits is dropped.
   */
  reply(to: Endpoint, message: Message, data?: Uint8Array): void;
  notify(to: Endpoint): void;
  /** A message to a task or server that is not waited for. `message` and `data` are copied. */
  post(to: Endpoint, message: Message, data?: Uint8Array): void;
  /** Gives back a call that was taken and of which nothing was done; only while servers are paused. */
  putBack(caller: Endpoint, message: Message, data: Uint8Array): void;
  /**
   * The message being served is about what this container alone has (a terminal): replicas of the server, which receive
   * all of its requests, are only given the reply. It must leave no trace in the server's state.
   */
  isOwn(): void;
  /** Milliseconds since 1970 at the arrival of the message being served. */
  now(): number;
}

/** Packs what a server knows for its next instance. `isDamaged`: what cannot be packed is left out. */
export function packEach<Item, Packed>(
  items: Iterable<Item>,
  pack: (item: Item) => Packed,
  isDamaged: boolean,
): Packed[] {
  return [...items].flatMap((item) => {
    try {
      return [pack(item)];
    } catch (error) {
      if (isDamaged) return [];
      throw error;
    }
  });
}

/** The same for one thing. */
export function packOne<Packed>(pack: () => Packed, isDamaged: boolean): Packed | undefined {
  return packEach([null], pack, isDamaged)[0];
}
