import type { ModeRule } from '@drvs/contracts';
import type { ApiClient } from '../api/client.js';
import { Failure, usage } from '../failure.js';
import type { Progress } from '../output/progress.js';
import { formatBytes } from '../quantities.js';
import type { Shell } from '../shell.js';
import { DownloadNames } from './download-names.js';

/** What both directions of one `drvs cp` share. */
export class Transfer {
  readonly counts = { files: 0, bytes: 0, links: 0 };
  readonly progress: Progress;
  readonly names = new DownloadNames();
  #failures = 0;

  constructor(
    readonly shell: Shell,
    readonly api: ApiClient,
    readonly drvm: string,
    readonly isRecursive: boolean,
    readonly signal: AbortSignal,
    readonly modes: ModeRule = 'copy',
  ) {
    this.progress = shell.progress();
  }

  copied(bytes: number): void {
    this.counts.files++;
    this.counts.bytes += bytes;
    this.progress.show(`${this.counts.files} files, ${formatBytes(this.counts.bytes)}`);
  }

  async *withProgress(chunks: AsyncIterable<Buffer>, name: string, size: number): AsyncGenerator<Buffer> {
    let done = 0;
    for await (const chunk of chunks) {
      done += chunk.length;
      this.progress.show(
        `${printable(name)} ${formatBytes(done)} of ${formatBytes(size)}`,
        done / (size || 1),
      );
      yield chunk;
    }
  }

  skipSpecial(path: string): void {
    this.#note(`${path} is a special file: skipped`);
  }

  /** The copy continues, and fails at its end. */
  failed(path: string, reason: string): void {
    this.signal.throwIfAborted();
    this.#failures++;
    this.#note(`${path} was not copied: ${reason}`);
  }

  assertRecursive(path: string): void {
    if (!this.isRecursive) throw usage(`${path} is a directory`, 'Add --recursive to copy its contents.');
  }

  assertComplete(): void {
    if (this.#failures === 0) return;
    throw new Failure('CopyIncomplete', `${this.#failures} of the entries could not be copied`, {
      hint: 'Everything else was copied. Fix the causes listed above, and copy again.',
    });
  }

  #note(text: string): void {
    this.progress.clear();
    this.shell.note(`drvs: ${printable(text)}`);
  }
}

const printable = (text: string): string => text.replace(/\p{Cc}/gu, '?');

/** Owners are not copied, so a file must not keep its set-user-ID and set-group-ID bits. */
export const copiedMode = (mode: number, kind: string): number =>
  mode & (kind === 'directory' ? 0o7777 : 0o777);
