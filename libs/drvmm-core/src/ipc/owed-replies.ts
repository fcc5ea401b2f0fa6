import { NONE } from './endpoint.js';

/**
 * Who waits for a reply of a process, and the sequence of each one's call.
 *
 * The latest is kept beside the others: most get their reply before the next one waits, and a Map that becomes empty makes itself a
 * new table each time.
 */
export class OwedReplies implements Iterable<[caller: number, sequence: number]> {
  #latest: number = NONE;
  #sequence = 0;
  readonly #others = new Map<number, number>();

  get size(): number {
    return this.#others.size + (this.#latest === NONE ? 0 : 1);
  }

  get(caller: number): number | undefined {
    if (caller === this.#latest) return this.#sequence;
    return this.#others.size === 0 ? undefined : this.#others.get(caller);
  }

  has(caller: number): boolean {
    return this.get(caller) !== undefined;
  }

  set(caller: number, sequence: number): void {
    if (this.#latest !== caller) {
      if (this.#latest !== NONE) this.#others.set(this.#latest, this.#sequence);
      if (this.#others.size > 0) this.#others.delete(caller);
      this.#latest = caller;
    }
    this.#sequence = sequence;
  }

  delete(caller: number): void {
    if (caller === this.#latest) this.#latest = NONE;
    else if (this.#others.size > 0) this.#others.delete(caller);
  }

  /** Those who wait now: what happens to them meanwhile does not show. */
  [Symbol.iterator](): IterableIterator<[caller: number, sequence: number]> {
    const all = [...this.#others];
    if (this.#latest !== NONE) all.push([this.#latest, this.#sequence]);
    return all.values();
  }
}
