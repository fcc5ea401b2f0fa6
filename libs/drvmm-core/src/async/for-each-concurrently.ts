import pMap from 'p-map';

/**
 * Runs `work` for the items in their order, at most `limit` at once. After a failure no more work starts, and the first
 * error is thrown when all started work has ended; p-map alone would throw at once.
 */
export async function forEachConcurrently<T>(
  limit: number,
  items: Iterable<T>,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  const failures: unknown[] = [];
  const attempt = (item: T): unknown =>
    failures.length === 0 && work(item).catch((error: unknown) => failures.push(error));
  await pMap([...items], attempt, { concurrency: limit });
  if (failures.length > 0) throw failures[0];
}
