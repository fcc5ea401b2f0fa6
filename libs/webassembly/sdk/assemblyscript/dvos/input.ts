// Buffered input, by bytes or by lines; no more is held than one buffer and one line.
import { EINTR, errno, succeeded } from "./errors";
import { out } from "./output";
import { decodeText } from "./text";
import { fd_read, fd_seek } from "./wasi";

const SEEK_CUR: i32 = 1;
const BUFFER: i32 = 32768;
/** What one call carries at most. A long input gets such a buffer: with replicas, each call costs a round trip. */
const LARGE_BUFFER: i32 = 65536;
const vector: usize = memory.data(16, 8);

/** Reads once. @returns the bytes read, 0 at the end, or -1 with `errno` */
export function readSome(fd: i32, pointer: usize, length: i32): i32 {
  out.flush();
  store<u32>(vector, <u32>pointer);
  store<u32>(vector, length, 4);
  return succeeded(fd_read(fd, vector, 1, vector + 8)) ? load<i32>(vector, 8) : -1;
}

export class Input {
  private buffer: StaticArray<u8>;
  private at: i32 = 0;
  private end: i32 = 0;
  /** Whether the last line was ended by the separator, and not by the end of the file. */
  isWhole: bool = false;
  hasFailed: bool = false;
  /** A read that a signal's handler has interrupted is made again. */
  outlastsSignals: bool = false;

  /** With a `size` of 1 nothing is taken that the next reader of the descriptor needs. */
  constructor(public fd: i32, size: i32 = BUFFER) {
    this.buffer = new StaticArray<u8>(size);
  }

  /** Fills the buffer once all of it was taken. @returns whether there is anything */
  fill(): bool {
    if (this.at < this.end) return true;
    if (this.end == BUFFER && this.buffer.length == BUFFER) this.buffer = new StaticArray<u8>(LARGE_BUFFER);
    let count = 0;
    do count = readSome(this.fd, changetype<usize>(this.buffer), this.buffer.length);
    while (count < 0 && errno == EINTR && this.outlastsSignals);
    this.at = 0;
    this.end = max(count, 0);
    if (count < 0) this.hasFailed = true;
    return count > 0;
  }

  /** What the buffer holds: `size` bytes from `pointer` on, which `take` counts as read. */
  get pointer(): usize {
    return changetype<usize>(this.buffer) + this.at;
  }

  get size(): i32 {
    return this.end - this.at;
  }

  take(count: i32): void {
    this.at += count;
  }

  /** Leaves what was not taken to the next reader of the descriptor, if that is a file. */
  giveBack(): void {
    if (this.size > 0 && fd_seek(this.fd, -this.size, SEEK_CUR, vector) == 0) this.at = this.end;
  }

  /** @returns the next byte, or -1 at the end */
  byte(): i32 {
    if (!this.fill()) return -1;
    return unchecked(this.buffer[this.at++]);
  }

  /** The next line without its end, or null after the last. */
  line(separator: i32 = 10): string | null {
    if (!this.fill()) return null;
    let whole: StaticArray<u8> | null = null;
    do {
      const from = this.pointer;
      const size = this.size;
      let length = 0;
      while (length < size && load<u8>(from + length) != separator) length++;
      this.isWhole = length < size;
      this.at += length;
      if (this.isWhole) this.at++;
      if (whole === null && this.isWhole) return decodeText(from, length);
      whole = append(whole, from, length);
    } while (!this.isWhole && this.fill());
    return decodeText(changetype<usize>(whole), whole.length);
  }
}

function append(start: StaticArray<u8> | null, from: usize, length: i32): StaticArray<u8> {
  const before = start === null ? 0 : start.length;
  const both = new StaticArray<u8>(before + length);
  if (start !== null) memory.copy(changetype<usize>(both), changetype<usize>(start), before);
  memory.copy(changetype<usize>(both) + before, from, length);
  return both;
}
