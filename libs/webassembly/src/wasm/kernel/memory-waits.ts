import type { GuestProcess } from './process.js';

/** From `memory.grow` on a vCPU: the call must wait, so it is to be made on the kernel's thread. */
export const MUST_WAIT = -2;

/** Tries to make room for `bytes` more of the process, here or by moving it. Resolves to false when there is none. */
export type FindMemory = (process: GuestProcess, bytes: number) => Promise<boolean>;

/** Other processes may take the room that was found, so it is sought again, up to so many times. */
const MAX_ATTEMPTS = 5;
/** A program that keeps asking for as much is refused at once for so long. */
const REFUSAL_MS = 10_000;

interface Search {
  isUnderWay: boolean;
  attempts: number;
  /** The size that it could not reach, and until when that holds. */
  refused: { bytes: number; untilMs: number } | null;
}

/**
 * Processes that sleep in `memory.grow` while room is sought for them. Nothing of this is in their image: they are light
 * sleepers, which ask again wherever they wake.
 */
export class MemoryWaits {
  readonly #searches = new WeakMap<GuestProcess, Search>();

  constructor(
    private readonly find: FindMemory | undefined,
    private readonly rouse: (process: GuestProcess) => void,
  ) {}

  /** Whether a request that only the slice's limit forbids is to wait. */
  mayWait(process: GuestProcess, bytes: number): boolean {
    if (this.find === undefined) return false;
    const refused = this.#searches.get(process)?.refused;
    return !refused || performance.now() >= refused.untilMs || process.memoryBytes + bytes < refused.bytes;
  }

  /** Puts the running process to sleep until the search has ended. */
  wait(process: GuestProcess, bytes: number): void {
    process.sleepUntil(Number.POSITIVE_INFINITY, true);
    const search = this.#searches.getOrInsert(process, { isUnderWay: false, attempts: 0, refused: null });
    if (!search.isUnderWay) void this.#search(process, bytes, search);
  }

  granted(process: GuestProcess): void {
    const search = this.#searches.get(process);
    if (search !== undefined) search.attempts = 0;
  }

  async #search(process: GuestProcess, bytes: number, search: Search): Promise<void> {
    search.isUnderWay = true;
    // Not within its turn: it has to be suspended first.
    await Promise.resolve();
    const isFound = ++search.attempts <= MAX_ATTEMPTS && (await this.find!(process, bytes));
    search.isUnderWay = false;
    if (!isFound) {
      search.attempts = 0;
      search.refused = { bytes: process.memoryBytes + bytes, untilMs: performance.now() + REFUSAL_MS };
    }
    this.rouse(process);
  }
}
