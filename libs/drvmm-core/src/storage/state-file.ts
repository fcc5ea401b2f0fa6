import { hash } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { z } from 'zod';
import { writeDurably } from './durable-file.js';

const CHECKSUM_LENGTH = 64;

/**
 * A small state file that repairs itself. `<path>.copy` holds the SHA-256 of the contents, then the contents.
 * The copy is removed before the file is replaced, so a copy that matches its checksum is never outdated.
 */
export class StateFile<T> {
  readonly #copy: string;

  /** @param parse throws for contents that are damaged */
  constructor(
    private readonly path: string,
    private readonly parse: (text: string) => T,
  ) {
    this.#copy = `${path}.copy`;
  }

  static json<T>(path: string, schema: z.ZodType<T>): StateFile<T> {
    return new StateFile(path, (text) => schema.parse(JSON.parse(text)));
  }

  /** Repairs whichever of the two files is damaged. @returns null when neither is usable */
  read(): T | null {
    const text = readIfPossible(this.path);
    const copy = readIfPossible(this.#copy);
    const copied = copy.slice(CHECKSUM_LENGTH);
    const isCopyIntact = copy.startsWith(hash('sha256', copied));
    let value: T;
    try {
      value = this.parse(isCopyIntact ? copied : text);
    } catch {
      return null;
    }
    if (!isCopyIntact) this.#writeCopy(text);
    else if (text !== copied) unlessUnwritable(() => writeDurably(this.path, copied));
    return value;
  }

  write(text: string): void {
    rmSync(this.#copy, { force: true });
    writeDurably(this.path, text);
    this.#writeCopy(text);
  }

  remove(): void {
    for (const path of [this.#copy, this.path]) rmSync(path, { force: true });
  }

  /** Not synced: a copy that a power loss tears fails its checksum and is written again. */
  #writeCopy(text: string): void {
    unlessUnwritable(() => writeFileSync(this.#copy, hash('sha256', text) + text, { mode: 0o600 }));
  }
}

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? '';

function readIfPossible(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (['ENOENT', 'EIO'].includes(codeOf(error))) return '';
    throw error;
  }
}

/** A repair waits for the next read when the disk is full or read-only. */
function unlessUnwritable(write: () => void): void {
  try {
    write();
  } catch (error) {
    if (!['ENOSPC', 'EDQUOT', 'EROFS'].includes(codeOf(error))) throw error;
  }
}
