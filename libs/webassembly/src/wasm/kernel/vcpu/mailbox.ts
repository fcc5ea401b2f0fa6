import type { MessagePort } from 'node:worker_threads';
import type { KnownImport } from '../../../loader/imports.js';
import type { ModuleMeta } from '../../../loader/meta.js';
import { MAX_STACK_BYTES, type SavedStack } from '../stack-slot.js';

/**
 * The shared memory between the kernel's thread and one vCPU thread. `state` says whose move it is, and only that side
 * touches the rest; `order` alone may be changed by the kernel at any time.
 *
 *     starting ─▶ idle ─kernel─▶ running ─▶ unwound, preempted, returned, trapped ─kernel─▶ idle
 *                                 ▲   │
 *                          kernel └───┴─▶ calling, faulting
 *
 * Each side has a bell, a counter that the other one raises. Only what cannot lie in memory (modules, memories, errors)
 * goes by a MessagePort, as `Mail`.
 */

/** A container outlives an upgrade, and may then start the thread of another release. Raise it with each change here. */
export const MAILBOX_VERSION = 1;

export const State = {
  starting: 0,
  idle: 1,
  running: 2,
  /** Waits for the result of the immediate call `Field.call`. */
  calling: 3,
  /** Waits for the page `Field.page`. */
  faulting: 4,
  /** The process stands before a system call that may block. */
  unwound: 5,
  /** It stands at a safe point. */
  preempted: 6,
  /** The program, or the handler of a signal, has returned. */
  returned: 7,
  /** The error is in the port. */
  trapped: 8,
} as const;
export type State = (typeof State)[keyof typeof State];

/** What the kernel wants of a turn under way: that it ends at the next safe point; that it ends, whatever becomes of the process. */
export const Order = { none: 0, recall: 1, abandon: 2 } as const;

/** Places in `fields`. */
export const Field = {
  machine: 0,
  memoryBytes: 1,
  handler: 2,
  signal: 3,
  hasResult: 4,
  result: 5,
  stackBytes: 6,
  turnMs: 7,
  /** NaN: the process is replicated, and reads its clocks through the kernel, which logs them. */
  clockOffsetMs: 8,
  processCpuMs: 9,
  /** Of the turn that is over. */
  ranMs: 10,
  /** All that the thread has used. */
  threadCpuMs: 11,
  page: 12,
  /** An index into `ThreadData.imports`, or GROW. */
  call: 13,
  /** Four of them. */
  arguments: 14,
} as const;
const FIELDS = Field.arguments + 4;
export const GROW = -1;

/** Compilers make a handful; a program with more stays on the kernel's thread. */
export const MAX_GLOBALS = 4096;

export interface ThreadData {
  readonly version: number;
  readonly buffer: SharedArrayBuffer;
  readonly port: MessagePort;
  readonly imports: readonly KnownImport[];
  /** Of the kernel's `performance.now()`. */
  readonly timeOrigin: number;
  /** For a process whose memory is arriving: its instrumented program, and its page table. */
  readonly paged?: { readonly bytes: Uint8Array; readonly pageTable: WebAssembly.Memory };
}

/** A machine that the thread is to make, or without `parts` to drop. */
export interface Mail {
  readonly machine: number;
  readonly parts?: {
    readonly module: WebAssembly.Module;
    readonly memory: WebAssembly.Memory;
    /** For a module that marks its writes. */
    readonly cards?: WebAssembly.Memory;
    readonly globals: ModuleMeta['globals'];
  };
}

const Word = { state: 0, order: 1, threadBell: 2, kernelBell: 3 } as const;
const FIELDS_AT = 16;
const GLOBALS_AT = FIELDS_AT + 8 * FIELDS;
const STACK_AT = GLOBALS_AT + 8 * MAX_GLOBALS;

export class Mailbox {
  readonly fields: Float64Array;
  readonly #words: Int32Array;
  readonly #numbers: Float64Array;
  readonly #integers: BigInt64Array;
  readonly #stack: Uint8Array;

  constructor(readonly buffer = new SharedArrayBuffer(STACK_AT + MAX_STACK_BYTES)) {
    this.#words = new Int32Array(buffer, 0, FIELDS_AT / 4);
    this.fields = new Float64Array(buffer, FIELDS_AT, FIELDS);
    this.#numbers = new Float64Array(buffer, GLOBALS_AT, MAX_GLOBALS);
    this.#integers = new BigInt64Array(buffer, GLOBALS_AT, MAX_GLOBALS);
    this.#stack = new Uint8Array(buffer, STACK_AT);
  }

  get state(): State {
    return Atomics.load(this.#words, Word.state) as State;
  }

  set state(state: State) {
    Atomics.store(this.#words, Word.state, state);
  }

  get order(): number {
    return Atomics.load(this.#words, Word.order);
  }

  set order(order: number) {
    Atomics.store(this.#words, Word.order, order);
  }

  // ---- the kernel's side

  /** Lets the thread begin a turn, or go on with one. */
  release(): void {
    this.state = State.running;
    this.ringThread();
  }

  ringThread(): void {
    this.#ring(Word.threadBell);
  }

  /** Calls `check` now and whenever the kernel's bell has rung, from the event loop, until it returns false. */
  async watch(check: () => boolean): Promise<void> {
    for (;;) {
      const rung = Atomics.waitAsync(
        this.#words,
        Word.kernelBell,
        Atomics.load(this.#words, Word.kernelBell),
      );
      // The wait that has just begun must end, too: V8 would keep the mailbox for it.
      if (!check()) return this.ringKernel();
      await rung.value;
    }
  }

  // ---- the thread's side

  ringKernel(): void {
    this.#ring(Word.kernelBell);
  }

  /** Hands the move to the kernel and blocks until it is released; `meanwhile` is called at each other ring. */
  yieldToKernel(state: State, meanwhile?: () => void): void {
    this.state = state;
    this.ringKernel();
    for (;;) {
      const rings = Atomics.load(this.#words, Word.threadBell);
      if (this.state === State.running) return;
      meanwhile?.();
      Atomics.wait(this.#words, Word.threadBell, rings);
    }
  }

  #ring(bell: number): void {
    Atomics.add(this.#words, bell, 1);
    Atomics.notify(this.#words, bell);
  }

  // ---- what a process has besides its memory

  putContext(exports: WebAssembly.Exports, globals: ModuleMeta['globals'], stack: SavedStack): void {
    for (let index = 0; index < globals.length; index++) {
      const { value } = exports[globals[index]!.export] as WebAssembly.Global;
      if (typeof value === 'bigint') this.#integers[index] = value;
      else this.#numbers[index] = value;
    }
    this.#stack.set(stack.savedStack);
    this.fields[Field.stackBytes] = stack.savedStackBytes;
  }

  takeContext(exports: WebAssembly.Exports, globals: ModuleMeta['globals'], stack: SavedStack): void {
    for (let index = 0; index < globals.length; index++) {
      const { export: name, type } = globals[index]!;
      (exports[name] as WebAssembly.Global).value = (type === 'i64' ? this.#integers : this.#numbers)[index]!;
    }
    const length = this.fields[Field.stackBytes]!;
    if (stack.savedStack.length < length) stack.savedStack = new Uint8Array(length);
    stack.savedStack.set(this.#stack.subarray(0, length));
    stack.savedStackBytes = length;
  }
}
