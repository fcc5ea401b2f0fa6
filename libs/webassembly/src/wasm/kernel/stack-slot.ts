import { PAGE_BYTES } from '../../loader/shared-memory.js';

/** V8's own stack (about 1 MB) overflows before a guest's frames fill 4 MiB, unless the frames hold very many locals. */
const STACK_PAGES = 64;
/** Where the asyncify header `{i32 position, i32 end}` is; the slot begins behind it. Any place but 0. */
export const STACK_HEADER = 16;
const STACK_BASE = STACK_HEADER + 8;
export const MAX_STACK_BYTES = STACK_PAGES * PAGE_BYTES - STACK_BASE;
/**
 * A saved stack gets room in steps of this, so that a process whose depth varies a little does not allocate; and it is copied
 * with all its room, from views that are there already: making one takes longer than copying so little.
 */
const SAVED_STACK_STEP = 256;
const VIEWS = 16;

/** Who keeps a stack between two turns. */
export interface SavedStack {
  savedStack: Uint8Array;
  savedStackBytes: number;
}

/** The memory into which the guests of one thread unwind their stacks, and from which they rewind them. */
export class StackSlot {
  readonly memory = new WebAssembly.Memory({ initial: STACK_PAGES, maximum: STACK_PAGES });
  readonly #bytes: Uint8Array;
  /** Of the stack's first steps. */
  readonly #views: readonly Uint8Array[];
  readonly #header: Int32Array;

  constructor() {
    const { memory } = this;
    this.#bytes = new Uint8Array(memory.buffer, STACK_BASE);
    this.#views = Array.from({ length: VIEWS }, (_, steps) =>
      this.#bytes.subarray(0, steps * SAVED_STACK_STEP),
    );
    this.#header = new Int32Array(memory.buffer, STACK_HEADER, 2);
  }

  /** Before unwinding. */
  clear(): void {
    this.#setLength(0);
  }

  /** Before rewinding. */
  load({ savedStack, savedStackBytes }: SavedStack): void {
    this.#bytes.set(savedStack);
    this.#setLength(savedStackBytes);
  }

  /** After unwinding. */
  store(keeper: SavedStack): void {
    const length = this.#header[0] - STACK_BASE;
    if (keeper.savedStack.length < length || keeper.savedStack.length > 4 * length + SAVED_STACK_STEP) {
      const room = Math.ceil(length / SAVED_STACK_STEP) * SAVED_STACK_STEP;
      keeper.savedStack = new Uint8Array(Math.min(room, MAX_STACK_BYTES));
    }
    const { savedStack } = keeper;
    savedStack.set(
      this.#views[savedStack.length / SAVED_STACK_STEP] ?? this.#bytes.subarray(0, savedStack.length),
    );
    keeper.savedStackBytes = length;
  }

  #setLength(length: number): void {
    this.#header[0] = STACK_BASE + length;
    this.#header[1] = STACK_BASE + MAX_STACK_BYTES;
  }
}
