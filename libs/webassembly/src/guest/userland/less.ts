// less: text, a screen at a time. It reads only as it needs more.
import { dup, dup2 } from "dvos/calls";
import { Command, complainOf, Given, missingOperand } from "dvos/command";
import { open, READ } from "dvos/files";
import { Input } from "dvos/input";
import { out } from "dvos/output";
import {
  DOWN, END, endKeys, ENTER, HOME, INTERRUPT, isTerminal, Keys, NO_MORE, PAGE_DOWN, PAGE_UP, startKeys, terminalColumns, terminalRows, UP,
} from "dvos/terminal";
import { STDERR, STDIN, STDOUT } from "dvos/wasi";
import { closeInput, hasTooMany, openInput, orStandardInput } from "./inputs";

const TAB: i32 = 9;
const NEWLINE: i32 = 10;
const TAB_STOP: i32 = 8;
const CLEAR_ROW = "\r\x1b[K";

/** What stands for a character at a column: control characters must not reach the terminal. */
function shown(code: i32, column: i32): string {
  if (code == TAB) return " ".repeat(TAB_STOP - (column % TAB_STOP));
  if (code < 32 || code == 127) return "^" + String.fromCharCode(code ^ 64);
  const isNoText = (code >= 0x80 && code < 0xa0) || (code >= 0xd800 && code < 0xe000);
  return isNoText ? "?" : String.fromCodePoint(code);
}

class Pager {
  /** What was read so far, folded; and for each row the line that begins there, or "". */
  private rows: string[] = [];
  private lines: string[] = [];
  private columns: i32 = terminalColumns(STDOUT);
  private keys: Keys = new Keys(false);
  private isAtEnd: bool = false;
  private top: i32 = 0;
  private sought: string = "";
  private notice: string = "";

  constructor(private input: Input) {}

  run(): void {
    for (;;) {
      const height = max(1, terminalRows(STDOUT) - 1);
      this.draw(height);
      const key = this.keys.next();
      const letter = key > 0 ? String.fromCodePoint(key) : "";
      if (letter == "q" || key == INTERRUPT || key == NO_MORE) return;
      if (letter == " " || letter == "f" || key == PAGE_DOWN) this.scroll(this.top + height, height);
      else if (letter == "j" || key == ENTER || key == DOWN) this.scroll(this.top + 1, height);
      else if (letter == "G" || key == END) this.scroll(i32.MAX_VALUE - height, height);
      else if (letter == "b" || key == PAGE_UP) this.top = max(0, this.top - height);
      else if (letter == "k" || key == UP) this.top = max(0, this.top - 1);
      else if (letter == "g" || key == HOME) this.top = 0;
      else if (letter == "n") this.search(this.top + 1, 1);
      else if (letter == "N") this.search(this.top - 1, -1);
      else if (letter == "/") this.ask();
    }
  }

  /** Reads until there is such a row, or no more. */
  private has(row: i32): bool {
    if (row >= this.rows.length && !this.isAtEnd) {
      // A pipe may be silent, or endless: meanwhile ^C is a signal.
      endKeys();
      while (!this.isAtEnd && (row >= this.rows.length || this.hasBufferedLine)) {
        const line = this.input.line();
        if (line === null) this.isAtEnd = true;
        else this.fold(line);
      }
      startKeys();
    }
    return row >= 0 && row < this.rows.length;
  }

  private get hasBufferedLine(): bool {
    for (let at = 0; at < this.input.size; at++) if (load<u8>(this.input.pointer + at) == NEWLINE) return true;
    return false;
  }

  private fold(line: string): void {
    let row = "";
    this.lines.push(line);
    for (let at = 0; at < line.length; at++) {
      const code = line.codePointAt(at);
      if (code > 0xffff) at++;
      if (row.length + shown(code, row.length).length > this.columns) {
        this.rows.push(row);
        this.lines.push("");
        row = "";
      }
      row += shown(code, row.length);
    }
    this.rows.push(row);
  }

  /** Forward, and no further than the last screen. */
  private scroll(to: i32, height: i32): void {
    this.top = this.has(to + height) ? to : max(this.top, this.rows.length - height);
  }

  private ask(): void {
    const text = this.keys.line(CLEAR_ROW + "/");
    if (text === null) return;
    if (text != "") this.sought = text;
    this.search(this.top, 1);
  }

  private search(from: i32, step: i32): void {
    let row = from;
    while (this.has(row) && !this.lines[row].includes(this.sought)) row += step;
    if (this.has(row)) this.top = row;
    else this.notice = "Not found";
  }

  private draw(height: i32): void {
    out.put("\x1b[H");
    for (let row = this.top; row < this.top + height; row++) out.line(CLEAR_ROW + (this.has(row) ? this.rows[row] : "~"));
    out.put(CLEAR_ROW + (this.notice != "" ? this.notice : this.has(this.top + height) ? ":" : "(END)"));
    out.flush();
    this.notice = "";
  }
}

export const less = new Command("less", "[FILE]", "shows text a screen at a time", "", (given: Given): i32 => {
  if (hasTooMany(given.operands, 1)) return 1;
  const name = orStandardInput(given.operands)[0];
  if (name == "-" && isTerminal(STDIN)) return missingOperand();
  const input = openInput(name);
  if (input === null) return 1;
  if (!isTerminal(STDOUT)) {
    for (; input.fill(); input.take(input.size)) out.bytes(input.pointer, input.size);
    return closeInput(input, name);
  }
  // Keys are read from standard input, where the text may be.
  if (name == "-") input.fd = dup(STDIN, STDERR + 1);
  const terminal = open("/dev/tty", READ);
  if (terminal < 0) return complainOf("/dev/tty");
  dup2(terminal, STDIN);
  startKeys();
  new Pager(input).run();
  out.put(CLEAR_ROW);
  out.flush();
  endKeys();
  return closeInput(input, name);
}, `
Space and b turn the page, j and k or the arrows move by a line, g and G go to the start and the end.
/TEXT looks for a text, n and N for the next and the former place. q quits.
`);
