// Buffered output. What was put is written when the buffer is full, before the program waits for anything, and at its end.
import { EPIPE, reason } from "./errors";
import { characterEnd, decodeText, encodeText } from "./text";
import { fd_write, proc_exit, STDERR, STDOUT } from "./wasi";

const BUFFER: i32 = 32768;
/** As a shell tells that SIGPIPE ended a program. */
const BROKEN_PIPE: i32 = 128 + 13;
const vector: usize = memory.data(16, 8);

/** Writes all of the bytes. @returns 0, or the error's number */
export function writeAll(fd: i32, pointer: usize, length: i32): i32 {
  while (length > 0) {
    store<u32>(vector, <u32>pointer);
    store<u32>(vector, length, 4);
    const error = fd_write(fd, vector, 1, vector + 8);
    if (error != 0) return error;
    const written = load<i32>(vector, 8);
    pointer += written;
    length -= written;
  }
  return 0;
}

export class Output {
  private buffer: StaticArray<u8> | null = null;
  private used: i32 = 0;
  private captured: string | null = null;
  /** Otherwise a write that fails sets `error`, and the program goes on. */
  endsOnError: bool = true;
  error: i32 = 0;

  constructor(public fd: i32) {}

  put(text: string): void {
    const most = text.length * 3;
    if (most > BUFFER) {
      const half = characterEnd(text, text.length >> 1);
      this.put(text.substring(0, half));
      this.put(text.substring(half));
      return;
    }
    // Making room may write all that is there, so it comes before `used` is read.
    const place = this.room(most);
    this.used += encodeText(text, place);
  }

  line(text: string): void {
    this.put(text);
    this.byte(10);
  }

  byte(value: i32): void {
    store<u8>(this.room(1), value);
    this.used++;
  }

  bytes(pointer: usize, length: i32): void {
    if (length >= BUFFER && this.captured === null) {
      this.flush();
      this.check(writeAll(this.fd, pointer, length));
      return;
    }
    memory.copy(this.room(length), pointer, length);
    this.used += length;
  }

  /** From now on nothing is written: `endCapture` gives it back. */
  startCapture(): void {
    this.flush();
    this.captured = "";
  }

  endCapture(): string {
    this.flush();
    const text = this.captured;
    this.captured = null;
    return text === null ? "" : text;
  }

  flush(): void {
    const length = this.used;
    if (length == 0) return;
    this.used = 0;
    if (this.captured !== null) {
      this.captured = this.captured! + decodeText(changetype<usize>(this.buffer), length);
      return;
    }
    this.check(writeAll(this.fd, changetype<usize>(this.buffer), length));
  }

  /** Where `size` more bytes may be put. */
  private room(size: i32): usize {
    if (this.buffer === null) this.buffer = new StaticArray<u8>(BUFFER);
    if (this.used + size > BUFFER) this.flush();
    return changetype<usize>(this.buffer) + this.used;
  }

  private check(error: i32): void {
    if (error == 0) return;
    if (error == EPIPE) proc_exit(BROKEN_PIPE);
    if (this.fd != STDERR && this.error == 0) {
      warnings.line("write error: " + reason(error));
      warnings.flush();
    }
    if (this.endsOnError) proc_exit(1);
    this.error = error;
  }
}

export const out = new Output(STDOUT);
export const warnings = new Output(STDERR);

/** A message for people, at once. */
export function warn(line: string): void {
  out.flush();
  warnings.line(line);
  warnings.flush();
}
