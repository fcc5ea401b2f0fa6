import { copyTarget } from '../../abi/copy-target.js';

/** As much as the processes that leave a node side by side need, if they are small: where emptying it takes many. */
const KEPT_BYTES = 16 * 1024 * 1024;
const KEPT_MS = 5_000;

/**
 * Buffers for copies of memories that are leaving. What is given back serves the next for a while: a node that is emptied
 * would otherwise ask the system for the memory of all its processes once more, page by page, and the engine would search
 * through all that it has for what it can throw away.
 */
export class Shadows {
  #spare: Uint8Array[] = [];
  #spareBytes = 0;
  #expiry: NodeJS.Timeout | null = null;

  /** Its contents are undefined. */
  take(bytes: number): Uint8Array {
    const index = this.#spare.findIndex(({ byteLength }) => byteLength >= bytes);
    if (index === -1) return copyTarget(bytes);
    const [buffer] = this.#spare.splice(index, 1);
    this.#spareBytes -= buffer!.byteLength;
    return buffer!.subarray(0, bytes);
  }

  giveBack(shadow: Uint8Array): void {
    const buffer = new Uint8Array(shadow.buffer, shadow.byteOffset);
    if (this.#spareBytes + buffer.byteLength > KEPT_BYTES) return;
    this.#spare.push(buffer);
    this.#spareBytes += buffer.byteLength;
    this.#expiry ??= setTimeout(() => this.#forget(), KEPT_MS).unref();
    this.#expiry.refresh();
  }

  #forget(): void {
    this.#spare = [];
    this.#spareBytes = 0;
    this.#expiry = null;
  }
}
