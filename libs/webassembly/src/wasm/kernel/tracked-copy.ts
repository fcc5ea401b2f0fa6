import { PAGE_BYTES } from '../../loader/shared-memory.js';
import {
  BLOCK_BYTES,
  memoryParts,
  NO_PART,
  nonZeroBlocks,
  PART_BYTES,
  STRETCH_BYTES,
} from './machine-state.js';
import type { GuestProcess } from './process.js';
import type { WriteWatch } from './write-tracker.js';

export const PART_BLOCKS = PART_BYTES / BLOCK_BYTES;

/** The parts of one round, and the size of the memory that they belong to. */
export interface Round {
  readonly memoryPages: number;
  readonly parts: Iterable<Uint8Array>;
}

/**
 * Pre-copy without a shadow: the memory of a running process, then the blocks that it has written meanwhile. Between two
 * parts the process may run, grow or end. A block that changes while it is read is marked, and so is sent again.
 */
export class TrackedCopy {
  private constructor(
    private readonly process: GuestProcess,
    private readonly watch: WriteWatch,
  ) {}

  /** Null: there is no room for the build of its program that marks writes, or the process has ended. */
  static async begin(process: GuestProcess): Promise<TrackedCopy | null> {
    if ((await process.module.markingBuild(process.isShared).ready) === null) return null;
    return process.atRest(() => {
      if (process.ending !== null) return null;
      process.materialize();
      return new TrackedCopy(process, process.watchWrites());
    });
  }

  /** The first round: all that is not zero. */
  everything(): Round {
    const { memoryBytes } = this.process;
    return { memoryPages: memoryBytes / PAGE_BYTES, parts: this.#nonZeroParts(memoryBytes) };
  }

  /** How much the next round would have. */
  writtenBytes(): Promise<number> {
    return this.process.atRest(() => this.watch.count() * BLOCK_BYTES);
  }

  /** The numbers of the blocks that were written since they were sent; all of them if the process is frozen. */
  takeWritten(): number[] {
    return this.watch.take();
  }

  /** A later round. */
  changes(): Round {
    const blocks = this.takeWritten();
    return { memoryPages: this.process.memoryBytes / PAGE_BYTES, parts: this.#partsOf(blocks) };
  }

  close(): void {
    this.watch.close();
  }

  *#nonZeroParts(bytes: number): Generator<Uint8Array> {
    for (let at = 0; at < bytes && this.process.ending === null; at += PART_BYTES) {
      const piece = this.#memory().subarray(at, Math.min(bytes, at + PART_BYTES));
      const blocks = [...nonZeroBlocks(piece)];
      if (blocks.length > 0) yield* memoryParts(piece, blocks, at / BLOCK_BYTES);
      else if ((at + PART_BYTES) % STRETCH_BYTES === 0) yield NO_PART;
    }
  }

  *#partsOf(blocks: readonly number[]): Generator<Uint8Array> {
    for (let at = 0; at < blocks.length && this.process.ending === null; at += PART_BLOCKS)
      yield* memoryParts(this.#memory(), blocks.slice(at, at + PART_BLOCKS));
  }

  /** Valid for one part: growth detaches it. */
  #memory(): Uint8Array {
    this.process.materialize();
    return this.process.memory;
  }
}
