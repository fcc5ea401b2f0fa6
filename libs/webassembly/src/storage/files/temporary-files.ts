/** Programs and input files that a client uploaded for one run. */
import { DrvsError, UPLOAD_FOLDER, UPLOAD_MODE } from '@drvs/contracts';
import type { FileControl } from '../vfs/file-control.js';

/** Longer than a client needs from an upload to the start of its program. */
const ABANDONED_AFTER_MS = 60 * 60_000;
const SWEEP_EVERY_MS = 60_000;

interface FileUser {
  readonly program: string;
  readonly stdinPath: string | null;
}

export class TemporaryFiles {
  #sweptAt = Number.NEGATIVE_INFINITY;

  /** @param users processes or jobs that may still have to open their files */
  constructor(
    private readonly vfs: FileControl,
    private readonly users: () => Iterable<FileUser>,
  ) {}

  /** Removes those that nothing needs any more. @returns them */
  release(paths: readonly string[] = []): string[] {
    const unused = new Set(paths);
    for (const { program, stdinPath } of this.users()) {
      if (unused.size === 0) break;
      unused.delete(program);
      if (stdinPath !== null) unused.delete(stdinPath);
    }
    for (const path of unused) attempt(() => this.vfs.remove(path));
    return [...unused];
  }

  /** Removes marked uploads that a killed client or a crash left behind. */
  sweep(now: number): void {
    if (now - this.#sweptAt < SWEEP_EVERY_MS) return;
    this.#sweptAt = now;
    attempt(() => {
      const abandoned = this.vfs
        .list(UPLOAD_FOLDER)
        .filter(({ kind, mode }) => kind === 'file' && mode === UPLOAD_MODE)
        .filter(({ modifiedAt }) => now - Date.parse(modifiedAt) > ABANDONED_AFTER_MS);
      this.release(abandoned.map(({ path }) => path));
    });
  }
}

/** A failed clean-up must not fail the program. */
function attempt(cleanUp: () => void): void {
  try {
    cleanUp();
  } catch (error) {
    const { code, message } = DrvsError.from(error);
    if (code !== 'NotFound') console.error(`a temporary file was not removed: ${message}`);
  }
}
