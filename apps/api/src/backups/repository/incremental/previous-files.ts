import { type KnownFiles, MAX_KNOWN_FILES } from '@drvs/contracts';
import type { IndexEntry } from './backup-index.js';

/** One page at a time of the previous backup's index, so that memory does not grow with the number of files. */
export class PreviousFiles implements AsyncDisposable {
  readonly #byStamp = new Map<string, IndexEntry>();
  #until: string | undefined;

  /** @param entries undefined for a first backup */
  constructor(private readonly entries: AsyncGenerator<IndexEntry, void> | undefined) {}

  get page(): KnownFiles {
    return { stamps: [...this.#byStamp.keys()], until: this.#until };
  }

  find(stamp: string | undefined): IndexEntry | undefined {
    return stamp === undefined ? undefined : this.#byStamp.get(stamp);
  }

  async nextPage(): Promise<void> {
    this.#byStamp.clear();
    while (this.#byStamp.size < MAX_KNOWN_FILES) {
      const entry = (await this.entries?.next())?.value || undefined;
      this.#until = entry?.path;
      if (entry === undefined) return;
      if (entry.stamp !== undefined) this.#byStamp.set(entry.stamp, entry);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.entries?.return();
  }
}
