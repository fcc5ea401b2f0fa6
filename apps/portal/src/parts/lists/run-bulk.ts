/** Browsers open six connections to a host; two stay free for the page. */
const MAX_CONCURRENT = 4;

export interface Begun<Failure> {
  error?: Failure;
  /** The id of the operation that the request started. */
  operation?: string;
}

export interface BulkProgress<Item, Failure> {
  sent: number;
  succeeded: number;
  failures: { item: Item; error: Failure }[];
}

/**
 * Sends a request for each item, and only then waits for the operations, so that a slow one delays no other.
 * A failure affects only its item. After `signal`, nothing more is sent or awaited.
 */
export async function runBulk<Item, Failure>(
  items: readonly Item[],
  work: {
    begin: (item: Item) => Promise<Begun<Failure>>;
    failureOf: (operation: string) => Promise<Failure | undefined>;
    onProgress: (progress: BulkProgress<Item, Failure>) => void;
    signal: AbortSignal;
  },
): Promise<void> {
  let progress: BulkProgress<Item, Failure> = { sent: 0, succeeded: 0, failures: [] };
  const update = (change: Partial<typeof progress>): void => {
    progress = { ...progress, ...change };
    work.onProgress(progress);
  };
  const end = (item: Item, error: Failure | undefined): void =>
    update(
      error ? { failures: [...progress.failures, { item, error }] } : { succeeded: progress.succeeded + 1 },
    );
  const each = async <Task>(tasks: readonly Task[], run: (task: Task) => Promise<void>): Promise<void> => {
    const queue = tasks.values();
    const worker = async (): Promise<void> => {
      for (const task of queue) if (!work.signal.aborted) await run(task);
    };
    await Promise.all(Array.from({ length: MAX_CONCURRENT }, worker));
  };

  const running: { item: Item; operation: string }[] = [];
  update({});
  await each(items, async (item) => {
    const { error, operation } = await work.begin(item);
    update({ sent: progress.sent + 1 });
    if (error || operation === undefined) end(item, error);
    else running.push({ item, operation });
  });
  await each(running, async ({ item, operation }) => end(item, await work.failureOf(operation)));
}
