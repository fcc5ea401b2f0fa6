import { DrvsError, type Localizable, msg } from '@drvs/contracts';

export interface Limits {
  maxBytes: number;
  maxFiles: number;
}

export const tooLarge = (maxBytes: number): DrvsError =>
  new DrvsError('PayloadTooLarge', msg`the image needs more than ${Math.floor(maxBytes / 2 ** 20)} MiB`, {
    hint: 'Make it smaller. Files that a later layer deletes count too.',
    details: { maxBytes },
  });

export const refusal = (
  message: Localizable,
  hint: Localizable = 'Fix the image, and import it again.',
): DrvsError => new DrvsError('InvalidInput', message, { hint });

export const damaged = (reason: string): DrvsError =>
  refusal(msg`the archive is truncated or damaged: ${reason}`, 'Create or download it again.');

/** A name from an archive, safe to show in a message. */
export const shown = (name: string): string => JSON.stringify(name.slice(0, 200));

/** Counts what is unpacked, and refuses as soon as a limit is passed. */
export class Budget {
  #bytes = 0;
  #files = 0;

  constructor(private readonly limits: Limits) {}

  /** Before the bytes are read: a header announces them. */
  expect(bytes: number): void {
    if (bytes > this.limits.maxBytes) throw tooLarge(this.limits.maxBytes);
  }

  addBytes(bytes: number): void {
    this.#bytes += bytes;
    this.expect(this.#bytes);
  }

  addFile(): void {
    if (++this.#files <= this.limits.maxFiles) return;
    throw new DrvsError('PayloadTooLarge', msg`the image has more than ${this.limits.maxFiles} files`, {
      hint: 'Remove files that programs do not need.',
    });
  }
}
