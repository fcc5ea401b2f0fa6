import { FAULT_AT } from '../../../loader/page-checks.js';
import { MAX_PAGES, PAGE_BYTES } from '../../../loader/shared-memory.js';

const TABLE_PAGES = FAULT_AT / PAGE_BYTES + 1;

/** Which pages of an arriving process are missing. The kernel writes it; the process's code and its thread read it. */
export class PageTable {
  /** Address and length of what the code wants to touch; length 0: nothing. */
  readonly fault: Uint32Array;
  readonly #isMissing: Uint8Array;

  constructor(
    readonly memory = new WebAssembly.Memory({ initial: TABLE_PAGES, maximum: TABLE_PAGES, shared: true }),
  ) {
    this.#isMissing = new Uint8Array(memory.buffer, 0, MAX_PAGES);
    this.fault = new Uint32Array(memory.buffer, FAULT_AT, 2);
  }

  /** Before the process runs: these pages are to come. */
  expect(first: number, end: number): void {
    this.#isMissing.fill(1, first, end);
  }

  /** After the page was written. */
  arrived(page: number): void {
    Atomics.store(this.#isMissing, page, 0);
  }

  isMissing(page: number): boolean {
    return page < MAX_PAGES && Atomics.load(this.#isMissing, page) !== 0;
  }
}
