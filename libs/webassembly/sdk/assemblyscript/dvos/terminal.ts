// The terminal, if there is one: its size, and keys one by one.
import { isatty, tcgetattr, tcgetwinsize, tcsetattr } from "./calls";
import { Input } from "./input";
import { variable } from "./environment";
import { out, warn, warnings } from "./output";
import { isDigit, parseWhole } from "./text";
import { STDIN } from "./wasi";

const ATTRIBUTES_BYTES: i32 = 36;
/** Of iflag and lflag, by their names and numbers in MINIX. */
const ICRNL: u32 = 0x100;
const IXON: u32 = 0x200;
const ISIG: u32 = 0x80;
const ICANON: u32 = 0x100;
const ECHO: u32 = 8;
const IEXTEN: u32 = 0x400;
const LFLAG: usize = 12;

const kept: usize = memory.data(36, 4);
const changed: usize = memory.data(36, 4);
const size: usize = memory.data(4, 2);

export function isTerminal(fd: i32): bool {
  return isatty(fd) == 1;
}

export function terminalColumns(fd: i32): i32 {
  const told = variable("COLUMNS");
  const columns = told === null ? 0 : parseWhole(told);
  if (columns > 0 && columns < 1000) return <i32>columns;
  return tcgetwinsize(fd, size) == 0 && load<u16>(size, 2) > 0 ? load<u16>(size, 2) : 80;
}

export function terminalRows(fd: i32): i32 {
  return tcgetwinsize(fd, size) == 0 && load<u16>(size) > 0 ? load<u16>(size) : 24;
}

/** Whether it shows what is typed: somebody sits there. */
export function echoes(fd: i32): bool {
  return tcgetattr(fd, changed) == 0 && (load<u32>(changed, LFLAG) & ECHO) != 0;
}

/** From now on each key is read at once and nothing is shown by itself. @returns whether it is a terminal */
export function startKeys(): bool {
  if (tcgetattr(STDIN, kept) != 0) return false;
  memory.copy(changed, kept, ATTRIBUTES_BYTES);
  store<u32>(changed, load<u32>(changed) & ~(ICRNL | IXON));
  store<u32>(changed, load<u32>(changed, LFLAG) & ~(ISIG | ICANON | ECHO | IEXTEN), LFLAG);
  return tcsetattr(STDIN, 0, changed) == 0;
}

export function endKeys(): void {
  tcsetattr(STDIN, 0, kept);
}

// Keys beyond characters.
export const UP: i32 = -10;
export const DOWN: i32 = -11;
export const RIGHT: i32 = -12;
export const LEFT: i32 = -13;
export const HOME: i32 = -14;
export const END: i32 = -15;
export const DELETE: i32 = -16;
export const PAGE_UP: i32 = -17;
export const PAGE_DOWN: i32 = -18;
export const UNKNOWN_KEY: i32 = -19;
export const NO_MORE: i32 = -1;
export const ESCAPE: i32 = 27;

export const INTERRUPT: i32 = 3;
const END_OF_INPUT: i32 = 4;
const BACKSPACE: i32 = 8;
export const ENTER: i32 = 13;
const KILL_LINE: i32 = 21;
const RUBOUT: i32 = 127;

/** Keys as characters or as one of the names above. */
export class Keys {
  private input: Input;

  /**
   * With `takesAll` what is typed ahead is read, too, and an escape key can be told from the sequences that begin with it.
   * Without, it is left to the program that reads next.
   */
  constructor(private takesAll: bool) {
    this.input = new Input(STDIN, takesAll ? 256 : 1);
  }

  /** Whether the next key can be had without waiting. */
  get areWaiting(): bool {
    return this.input.size > 0;
  }

  next(): i32 {
    const byte = this.input.byte();
    if (byte == ESCAPE && (!this.takesAll || this.input.size > 0)) return this.sequence();
    if (byte < 0x80) return byte;
    let code = byte >= 0xf0 ? byte & 7 : byte >= 0xe0 ? byte & 15 : byte & 31;
    for (let i = byte >= 0xf0 ? 3 : byte >= 0xe0 ? 2 : 1; i > 0; i--) code = (code << 6) | (this.input.byte() & 63);
    return code;
  }

  /** Keys up to Enter; null when it is given up. Before each, `prompt` and the text so far are shown, if there is a prompt. */
  line(prompt: string | null): string | null {
    let text = "";
    while (true) {
      if (prompt !== null) out.put(prompt + text);
      const key = this.next();
      if (key == ENTER) return text;
      if (key == INTERRUPT || key == END_OF_INPUT || key == NO_MORE) return null;
      if (key == RUBOUT || key == BACKSPACE) text = text.substring(0, text.length - 1);
      else if (key == KILL_LINE) text = "";
      else if (key >= 32) text += String.fromCodePoint(key);
    }
  }

  /** What terminals send for keys without a character: all of it comes at once. */
  private sequence(): i32 {
    const kind = this.input.byte();
    if (kind != 91 && kind != 79) return UNKNOWN_KEY;
    let number = 0;
    let byte = this.input.byte();
    for (; isDigit(byte) || byte == 59; byte = this.input.byte()) number = byte == 59 ? 0 : number * 10 + byte - 48;
    if (byte >= 65 && byte <= 68) return UP - (byte - 65);
    if (byte == 72) return HOME;
    if (byte == 70) return END;
    if (byte != 126) return UNKNOWN_KEY;
    if (number == 1 || number == 7) return HOME;
    if (number == 4 || number == 8) return END;
    return number == 3 ? DELETE : number == 5 ? PAGE_UP : number == 6 ? PAGE_DOWN : UNKNOWN_KEY;
  }
}

/** A line that is not shown while it is typed. Null when there is none; where there is no terminal, the next line of the input. */
export function readSecret(prompt: string): string | null {
  if (!startKeys()) return new Input(STDIN, 1).line();
  warnings.put(prompt);
  warnings.flush();
  const text = new Keys(false).line(null);
  endKeys();
  warn("");
  return text;
}
