/** A power of two. */
const RECENT = 256;

/**
 * A map of numbers that only grow, most of which are taken out soon after they were put in: what is in progress, say.
 *
 * A Map makes itself a new table for every few of them. An old table refers to the next, and once one has outlived the young
 * garbage, all that was ever in those after it stays until the whole heap is collected. This one uses its places again; what
 * is still there when RECENT others have come goes into a Map.
 */
export class SlidingMap<Value> {
  readonly #recent = new Array<Value | undefined>(RECENT).fill(undefined);
  readonly #older = new Map<number, Value>();
  #recentSize = 0;
  /** Greater than all keys; those from `#next - RECENT` on are among the recent. */
  #next = 0;
  /** No recent key is smaller. */
  #first = 0;

  get size(): number {
    return this.#recentSize + this.#older.size;
  }

  get(key: number): Value | undefined {
    return this.#isRecent(key) ? this.#recent[key & (RECENT - 1)] : this.#older.get(key);
  }

  /** The key is greater than all before it, or than all since the map was cleared. */
  set(key: number, value: Value): void {
    if (key < this.#next) throw new Error(`key ${key} comes after ${this.#next - 1}`);
    if (this.#recentSize === 0) this.#first = key;
    else for (let next = this.#next; next <= key; next++) this.#retire(next - RECENT);
    this.#next = key + 1;
    this.#recent[key & (RECENT - 1)] = value;
    this.#recentSize++;
  }

  delete(key: number): void {
    if (!this.#isRecent(key)) this.#older.delete(key);
    else if (this.#recent[key & (RECENT - 1)] !== undefined) {
      this.#recent[key & (RECENT - 1)] = undefined;
      this.#recentSize--;
    }
  }

  clear(): void {
    this.#recent.fill(undefined);
    this.#older.clear();
    this.#recentSize = 0;
    this.#next = 0;
  }

  get firstKey(): number | undefined {
    if (this.#older.size > 0) return this.#older.keys().next().value;
    return this.#recentSize === 0 ? undefined : this.#firstRecent();
  }

  /** In ascending order. */
  *keys(): Generator<number> {
    yield* this.#older.keys();
    if (this.#recentSize === 0) return;
    for (let key = this.#firstRecent(); key < this.#next; key++)
      if (this.#recent[key & (RECENT - 1)] !== undefined) yield key;
  }

  /** In the order of their keys. */
  *values(): Generator<Value> {
    for (const key of this.keys()) yield this.get(key)!;
  }

  #firstRecent(): number {
    while (this.#recent[this.#first & (RECENT - 1)] === undefined) this.#first++;
    return this.#first;
  }

  #isRecent(key: number): boolean {
    return key < this.#next && key >= this.#next - RECENT;
  }

  #retire(key: number): void {
    const value = this.#recent[key & (RECENT - 1)];
    this.#first = Math.max(this.#first, key + 1);
    if (value === undefined) return;
    this.#older.set(key, value);
    this.#recent[key & (RECENT - 1)] = undefined;
    this.#recentSize--;
  }
}
