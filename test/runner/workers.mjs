// Shares the batches of test files among a fixed number of workers, so that a file meets similar neighbours in each run.

/**
 * Long files start clusters, which often wait; short ones keep a processor busy. So every third worker begins at the
 * short end of the list, and all meet in its middle, where no batch is long enough to leave the others idle.
 * @type {<T>(longestFirst: T[], workers: number, run: (batch: T) => Promise<void>) => Promise<void>}
 */
export async function runOnWorkers(longestFirst, workers, run) {
  const waiting = [...longestFirst];
  await Promise.all(
    Array.from({ length: workers }, async (_, worker) => {
      while (waiting.length > 0) await run(worker % 3 === 2 ? waiting.pop() : waiting.shift());
    }),
  );
}
