export interface HeapEntry {
  /** What the heap is ordered by: a time in the clock of its owner, ms. */
  heapKey: number;
  /** Index in the heap, -1 when it is not there; kept by the heap so that removal is O(log n). */
  heapIndex: number;
}

/** A binary heap; the entry with the least key is at the top. */
export class Heap<S extends HeapEntry> {
  readonly #heap: S[] = [];

  get size(): number {
    return this.#heap.length;
  }

  peek(): S | undefined {
    return this.#heap[0];
  }

  add(entry: S): void {
    entry.heapIndex = this.#heap.length;
    this.#heap.push(entry);
    this.#up(entry.heapIndex);
  }

  remove(entry: S): void {
    const index = entry.heapIndex;
    if (index < 0) return;
    const last = this.#heap.pop()!;
    entry.heapIndex = -1;
    if (last === entry) return;
    this.#heap[index] = last;
    last.heapIndex = index;
    this.#up(index);
    this.#down(last.heapIndex);
  }

  #up(start: number): void {
    const heap = this.#heap;
    let index = start;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (heap[parent].heapKey <= heap[index].heapKey) return;
      this.#swap(parent, index);
      index = parent;
    }
  }

  #down(start: number): void {
    const heap = this.#heap;
    let index = start;
    for (;;) {
      let min = index;
      for (let child = 2 * index + 1; child <= 2 * index + 2; child++) {
        if (child < heap.length && heap[child].heapKey < heap[min].heapKey) min = child;
      }
      if (min === index) return;
      this.#swap(min, index);
      index = min;
    }
  }

  #swap(a: number, b: number): void {
    const heap = this.#heap;
    [heap[a], heap[b]] = [heap[b], heap[a]];
    heap[a].heapIndex = a;
    heap[b].heapIndex = b;
  }
}
