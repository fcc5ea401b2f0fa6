const ignore = (): void => {};

/** Runs work one at a time, in the order of the calls. A failure reaches only its own caller. */
export class SerialQueue {
  #tail: Promise<void> = Promise.resolve();

  run<T>(work: () => T | PromiseLike<T>): Promise<T> {
    const result = this.#tail.then(work);
    this.#tail = result.then(ignore, ignore);
    return result;
  }

  /** Resolves when all that is queued now has ended. */
  settled(): Promise<void> {
    return this.#tail;
  }
}

/** A SerialQueue for each key that has work. */
export class KeyedQueue<Key = string> {
  readonly #queues = new Map<Key, SerialQueue>();

  run<T>(key: Key, work: () => T | PromiseLike<T>): Promise<T> {
    const queue = this.#queues.getOrInsertComputed(key, () => new SerialQueue());
    const result = queue.run(work);
    const tail = queue.settled();
    void tail.then(() => {
      if (queue.settled() === tail) this.#queues.delete(key);
    });
    return result;
  }

  has(key: Key): boolean {
    return this.#queues.has(key);
  }

  /** Resolves when all that is queued now has ended. */
  async settled(): Promise<void> {
    await Promise.all([...this.#queues.values()].map((queue) => queue.settled()));
  }
}
