import { CardTable } from './card-table.js';
import type { GuestExports } from './guest-exports.js';
import { BLOCK_BYTES } from './machine-state.js';
import type { GuestProcess } from './process.js';

/**
 * Dirty-block tracking. While somebody watches a process, it runs the build of its program that marks its writes, over
 * the same memory. Whenever it has run without that build (before it was compiled, after `exec`), every block counts as
 * written, so a watch may report too much but never too little.
 *
 * Marks are collected only while no thread runs the process, so they need no atomic instructions.
 */
export class WriteTracker {
  readonly cards = new CardTable();
  /** The build that the process runs, and the machine that it had before; null: its writes are not seen. */
  marking: { readonly build: WebAssembly.Module; readonly plain: GuestExports } | null = null;
  readonly #watches = new Set<WriteWatch>();

  constructor(private readonly process: GuestProcess) {}

  watch(): WriteWatch {
    this.collect();
    const watch = new WriteWatch(this);
    this.#watches.add(watch);
    return watch;
  }

  /** Hands the marks to every watch. Does nothing while the process runs. */
  collect(): void {
    const { process } = this;
    if (process.thread !== null || process === process.host.processor.current) return;
    const watches = [...this.#watches];
    const written = (block: number): void => {
      for (const watch of watches) watch.add(block);
    };
    this.cards.drain(process.memoryBytes, written);
    if (this.marking !== null) return;
    for (let block = 0; block < process.memoryBytes / BLOCK_BYTES; block++) written(block);
    this.#beginMarking();
  }

  /** The process has lost its machine, or is about to get another one. */
  machineLost(): void {
    this.marking = null;
    for (const watch of this.#watches) watch.clear();
  }

  unwatch(watch: WriteWatch): void {
    if (!this.#watches.delete(watch)) return;
    this.process.whenAtRest(() => {
      if (this.#watches.size > 0 || this.process.tracker !== this) return;
      this.process.tracker = null;
      if (this.marking !== null) this.process.changeBuild(this.marking.plain);
    });
  }

  #beginMarking(): void {
    const { process } = this;
    if (!process.isLive) return;
    const build = process.module.markingBuild(process.isShared).module;
    if (build === null) return;
    const plain = process.exports;
    this.marking = { build, plain };
    process.changeBuild(process.host.machines.makeMarking(build, plain.memory, this.cards.memory));
  }
}

/** The blocks of a process's memory that were written since the last `take`. */
export class WriteWatch {
  /** A byte for each block. */
  #isWritten = new Uint8Array(0);
  #count = 0;

  constructor(private readonly tracker: WriteTracker) {}

  /** How many blocks `take` would give. */
  count(): number {
    this.tracker.collect();
    return this.#count;
  }

  /** Their numbers, in order. If the process is running, what it wrote since it last rested comes with a later call. */
  take(): number[] {
    this.tracker.collect();
    const blocks: number[] = [];
    const isWritten = Buffer.from(this.#isWritten.buffer);
    for (let block = -1; blocks.length < this.#count;) {
      block = isWritten[block + 1] === 1 ? block + 1 : isWritten.indexOf(1, block + 1);
      isWritten[block] = 0;
      blocks.push(block);
    }
    this.#count = 0;
    return blocks;
  }

  close(): void {
    this.tracker.unwatch(this);
  }

  add(block: number): void {
    if (block >= this.#isWritten.length) {
      const larger = new Uint8Array(2 * (block + 1));
      larger.set(this.#isWritten);
      this.#isWritten = larger;
    }
    this.#count += 1 - this.#isWritten[block]!;
    this.#isWritten[block] = 1;
  }

  /** For the tracker: the next memory may be smaller. */
  clear(): void {
    this.#isWritten.fill(0);
    this.#count = 0;
  }
}
