import { Heap, type HeapEntry } from '../heap.js';

/** So much further behind a process must be to be taken from another vCPU, whose caches have its memory. */
const AFFINITY_MS = 16;
/** Nobody is further behind than this: turns that a process did not want, or could not use, are not saved up. */
const MAX_LAG_MS = 4 * AFFINITY_MS;

/** `heapKey` is its virtual time: the milliseconds that it has run, divided by its weight. */
export interface Queued extends HeapEntry {
  /** Where it ran last, and waits. */
  vcpu: number;
}

/**
 * A run queue for each vCPU, ordered by virtual time as in Linux's CFS, with work stealing (Blumofe and Leiserson, 1999): a
 * vCPU takes from another one's queue when its own is empty, or when somebody there has fallen behind, so that
 * three processes on two vCPUs have two thirds of one each. Costs O(vCPUs + log n) a turn. No clock, no threads.
 */
export class RunQueues<Entry extends Queued> {
  size = 0;
  readonly #queues: Heap<Entry>[] = [];
  /** The virtual time of those who have their turns now; it never goes back. */
  #now = 0;

  add(entry: Entry): void {
    entry.heapKey = Math.max(entry.heapKey, this.#now - MAX_LAG_MS);
    while (this.#queues.length <= entry.vcpu) this.#queues.push(new Heap());
    this.#queues[entry.vcpu]!.add(entry);
    this.size++;
  }

  remove(entry: Entry): void {
    if (entry.heapIndex < 0) return;
    this.#queues[entry.vcpu]!.remove(entry);
    this.size--;
  }

  /** Who runs next on that vCPU. */
  take(vcpu: number): Entry | undefined {
    let next = this.#queues[vcpu]?.peek();
    let bound = next === undefined ? Number.POSITIVE_INFINITY : next.heapKey - AFFINITY_MS;
    for (const queue of this.#queues) {
      const head = queue.peek();
      if (head === undefined || head.heapKey >= bound) continue;
      next = head;
      bound = head.heapKey;
    }
    if (next === undefined) return undefined;
    this.remove(next);
    next.vcpu = vcpu;
    this.#now = Math.max(this.#now, next.heapKey);
    return next;
  }
}
