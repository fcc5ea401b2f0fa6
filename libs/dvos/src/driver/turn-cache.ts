/** Shares a costly value among the synchronous callers of one piece of work, such as the rows of a listing. The next microtask drops it. */
export function cachedForTurn<T>(compute: () => T): () => T {
  let cache: { value: T } | undefined;
  return () => {
    if (cache === undefined) {
      cache = { value: compute() };
      queueMicrotask(() => {
        cache = undefined;
      });
    }
    return cache.value;
  };
}
