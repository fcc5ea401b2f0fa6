import DataLoader from 'dataloader';

/** An SQL list of this length is still planned and executed at once. */
const MAX_BATCH_SIZE = 256;

/**
 * One DataLoader for each scope, without a cache and with one batch in flight.
 *
 * A key never joins a batch that has been sent, so a caller sees everything that was committed before its call. Keys that
 * arrive during a batch form the next one. Callers that ask for the same key in one batch share the value and must not change it.
 */
export class BatchLoader<Scope, Value> {
  /** Only those with work to do. */
  readonly #loaders = new Map<string, DataLoader<string, Value | undefined>>();

  /** @param read gets the keys of one scope, each once, and returns the values of those that exist */
  constructor(
    private readonly read: (scope: Scope, keys: readonly string[]) => Promise<ReadonlyMap<string, Value>>,
  ) {}

  /** @param group names the scope: only keys of the same group share a batch. @returns undefined when there is none */
  load(group: string, scope: Scope, key: string): Promise<Value | undefined> {
    return (this.#loaders.get(group) ?? this.#newLoader(group, scope)).load(key);
  }

  #newLoader(group: string, scope: Scope): DataLoader<string, Value | undefined> {
    /** Dispatchers of the batches that have not ended; the first is in flight or about to be. */
    const batches: (() => void)[] = [];
    const dispatchNext = (): void => {
      // After all sockets that are readable now have been read.
      if (batches[0]) setImmediate(batches[0]);
      else this.#loaders.delete(group);
    };
    const loader = new DataLoader<string, Value | undefined>(
      async (keys) => {
        try {
          const values = await this.read(scope, [...new Set(keys)]);
          return keys.map((key) => values.get(key));
        } finally {
          batches.shift();
          dispatchNext();
        }
      },
      {
        cache: false,
        maxBatchSize: MAX_BATCH_SIZE,
        batchScheduleFn: (dispatch) => {
          if (batches.push(dispatch) === 1) dispatchNext();
        },
      },
    );
    this.#loaders.set(group, loader);
    return loader;
  }
}
