/** Snapshots that are read and written bit by bit, so that several can be open at once. */
import { once } from 'node:events';
import { PassThrough, type Readable } from 'node:stream';
import { DrvsError } from '@drvs/contracts';
import type { Restic } from './restic.js';

/** On each side of the stream, so that the source keeps working while restic starts. An item has up to 256 KiB. */
const BUFFERED_ITEMS = 32;

/** A failure to read one snapshot. Other backups may need the same snapshot. */
export class UnreadableSnapshot extends DrvsError {
  constructor(
    readonly snapshot: string,
    cause: unknown,
  ) {
    const texts = cause instanceof DrvsError ? cause.texts : undefined;
    super('BackupFailed', texts?.message ?? (cause as Error).message, { hint: texts?.hint, cause });
  }
}

/** restic checks each blob before it prints it, so a reader may stop early. @throws UnreadableSnapshot */
export async function* readSnapshot<T>(
  restic: Restic,
  snapshot: string,
  name: string,
  parse: (data: Readable) => AsyncIterable<T>,
): AsyncGenerator<T, void> {
  const opened = Promise.withResolvers<Readable>();
  let use: PromiseWithResolvers<void> | undefined;
  const ended = restic.read(snapshot, name, (data) => {
    opened.resolve(data);
    use = Promise.withResolvers();
    return use.promise;
  });
  const settled = ended.catch(opened.reject);
  try {
    yield* parse(await opened.promise);
    use?.resolve();
    await ended;
  } catch (error) {
    use?.reject(error);
    // restic's own error says more than the truncated data does.
    throw new UnreadableSnapshot(snapshot, await ended.catch((cause: unknown) => cause));
  } finally {
    use?.reject(new Error('the reader has stopped'));
    await settled;
  }
}

/** A snapshot that is being written. Disposing of it before `end` stores nothing. */
export class SnapshotWriter<T> implements AsyncDisposable {
  readonly #input = new PassThrough({ objectMode: true, highWaterMark: BUFFERED_ITEMS });
  readonly #failed = new AbortController();
  readonly #stored: Promise<string>;

  constructor(store: (items: AsyncIterable<T>) => Promise<string>) {
    this.#stored = store(this.#input.iterator({ destroyOnReturn: false }));
    this.#stored.catch((error: unknown) => this.#failed.abort(error));
  }

  async write(item: T): Promise<void> {
    const { signal } = this.#failed;
    signal.throwIfAborted();
    if (!this.#input.write(item)) await once(this.#input, 'drain', { signal }).catch(() => this.#stored);
  }

  /** @returns the snapshot's id */
  end(): Promise<string> {
    if (!this.#input.writableEnded) this.#input.end();
    return this.#stored;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#input.destroy();
    await Promise.allSettled([this.#stored]);
  }
}
