import type { Endpoint } from '@drvs/drvmm-core';
import { type Birth, SLOTS_PER_NODE, type Slot, type SlotRequest, type SlotResponse } from './protocol.js';

/** With fewer free slots a node asks for more; the rest lasts while it waits for them. */
const FREE_LOW = SLOTS_PER_NODE / 2;

/** A node's side of the protocol (protocol.ts): the free slots that it owns, and the births that the primary has yet to confirm. */
export class SlotStock {
  #free: Slot[] = [];
  #births: Birth[] = [];
  #inFlight: SlotRequest | null = null;
  #wantsSlots = false;

  /** The slot for the next fork; null: there is none, and the next request asks for some. */
  next(): Slot | null {
    this.#wantsSlots = this.#free.length <= FREE_LOW;
    return this.#free[0] ?? null;
  }

  /** `parent` has forked in the slot that `next` gave. */
  forked(parent: Endpoint): void {
    this.#births.push({ parent, child: this.#free.shift()!.endpoint });
  }

  get hasBirths(): boolean {
    return this.#births.length > 0;
  }

  /** Whether the process is parent or child in a birth that the primary may not know. Asked at each system call: no allocation. */
  isPending(endpoint: Endpoint): boolean {
    for (let at = 0; at < this.#births.length; at++) {
      const { parent, child } = this.#births[at]!;
      if (parent === endpoint || child === endpoint) return true;
    }
    return false;
  }

  /** These processes, and those of their descendants that the primary may not know. */
  withOffspring(endpoints: readonly Endpoint[]): Endpoint[] {
    const family = new Set(endpoints);
    for (const { parent, child } of this.#births) if (family.has(parent)) family.add(child);
    return [...family];
  }

  /** What is to be sent to the primary now, if anything. The caller owes `answered` or `failed`. */
  request(): SlotRequest | null {
    if (this.#inFlight !== null || (this.#births.length === 0 && !this.#wantsSlots)) return null;
    this.#inFlight = { births: [...this.#births], wantsSlots: this.#wantsSlots };
    this.#wantsSlots = false;
    return this.#inFlight;
  }

  /** @returns the children that must end */
  answered(request: SlotRequest, { refused, slots }: SlotResponse): readonly Endpoint[] {
    if (request !== this.#inFlight) return [];
    this.#inFlight = null;
    this.#births.splice(0, request.births.length);
    if (slots !== null) this.#free = slots.filter(({ endpoint }) => !this.isPending(endpoint));
    else if (refused.length > 0) this.#free = [];
    return refused;
  }

  /** No response has come: its births are in the next request. */
  failed(request: SlotRequest): void {
    if (request === this.#inFlight) this.#inFlight = null;
  }

  /** The primary is another, or has reconnected, and may have inherited the free slots: only its next response counts. */
  primaryChanged(): void {
    this.#wantsSlots ||= this.#free.length > 0;
    this.#free = [];
    this.#inFlight = null;
  }

  /** The primary has given up the processes of this node. */
  clear(): void {
    this.primaryChanged();
    this.#births = [];
  }
}
