/** How much a console keeps for later viewers. */
export const SCREEN_BYTES = 131_072;
const NEWLINE = 0x0a;
/** A program that clears the screen begins a new picture there: ESC [2J, or ESC c. */
const CLEARS = ['\x1b[2J', '\x1bc'].map((text) => Buffer.from(text));

/** The latest bytes that a console has shown, found by their offsets in all of its output, and who views them. */
export class Screen {
  /** `next`: the offset that the viewer has reached. */
  readonly viewers = new Set<{ next: number }>();
  isSeen = false;
  readonly #ring: Buffer;
  #end = 0;
  #start = 0;
  #packed: string | null = null;

  constructor(keptBytes = SCREEN_BYTES) {
    this.#ring = Buffer.alloc(keptBytes);
  }

  get end(): number {
    return this.#end;
  }

  /** All that is kept, in base64. The primary needs it for each batch to its replicas. */
  pack(): string {
    this.#packed ??= this.read(0, this.#ring.length).bytes.toString('base64');
    return this.#packed;
  }

  append(bytes: Uint8Array): void {
    this.#packed = null;
    // Of more than all that is kept, only the last counts.
    const kept = bytes.subarray(Math.max(0, bytes.length - this.#ring.length));
    const at = (this.#end + bytes.length - kept.length) % this.#ring.length;
    const first = kept.subarray(0, this.#ring.length - at);
    this.#ring.set(first, at);
    this.#ring.set(kept.subarray(first.length));
    this.#end += bytes.length;
    this.#start = Math.max(this.#start, this.#end - this.#ring.length);
  }

  /** From `offset` on, or from the first byte kept when that is later, at most `maxBytes`. They are the caller's. */
  read(offset: number, maxBytes: number): { offset: number; bytes: Buffer } {
    const from = Math.min(Math.max(offset, this.#start), this.#end);
    const length = Math.min(maxBytes, this.#end - from);
    const at = from % this.#ring.length;
    const first = this.#ring.subarray(at, Math.min(at + length, this.#ring.length));
    return { offset: from, bytes: Buffer.concat([first, this.#ring.subarray(0, length - first.length)]) };
  }

  /** The offset from which a replay reproduces the last screen of so many rows. */
  lastScreen(rows: number): number {
    const { offset, bytes } = this.read(0, this.#ring.length);
    const cleared = Math.max(...CLEARS.map((clear) => bytes.lastIndexOf(clear)));
    let at = bytes.length;
    for (let row = 0; row < rows && at > 0; row++) at = bytes.lastIndexOf(NEWLINE, at - 1);
    const line = at > 0 ? at + 1 : this.#start === 0 ? 0 : bytes.indexOf(NEWLINE) + 1;
    return offset + Math.max(cleared, line);
  }

  /** Continues a saved screen. */
  restore(end: number, bytes: Uint8Array): void {
    this.#end = end - bytes.length;
    this.#start = this.#end;
    this.append(bytes);
  }
}
