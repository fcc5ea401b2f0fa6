// vi: a small editor for the whole screen, with the commands that people's fingers know.
import { Command, Given, misused } from "dvos/command";
import { reason } from "dvos/errors";
import { close, open, READ, status } from "dvos/files";
import { Input } from "dvos/input";
import { out } from "dvos/output";
import { Regex } from "dvos/regex";
import {
  DELETE, DOWN, END, endKeys, ESCAPE, HOME, Keys, LEFT, NO_MORE, PAGE_DOWN, PAGE_UP, RIGHT, startKeys, terminalColumns, terminalRows, UP,
} from "dvos/terminal";
import { isDigit, isSpace, isWordUnit, parseWhole } from "dvos/text";
import { STDOUT } from "dvos/wasi";
import { resolved } from "./names";
import { Replacement } from "./replacement";

const UNDO_MOST: i32 = 200;
const TAB_WIDTH: i32 = 8;

/** The text as it was before a change. Lines are shared: only the list of them is copied. */
class Snapshot {
  constructor(public lines: string[], public row: i32, public column: i32) {}
}

class Editor {
  private lines: string[] = [""];
  private row: i32 = 0;
  private column: i32 = 0;
  private top: i32 = 0;
  private isInserting: bool = false;
  private isChanged: bool = false;
  private isDone: bool = false;
  private message: string = "";
  /** What y, d and x have taken, and whether it is whole lines. */
  private taken: string[] = [];
  private tookLines: bool = false;
  private past: Snapshot[] = [];
  private future: Snapshot[] = [];
  private pattern: string = "";
  /** What each row of the screen shows. */
  private painted: string[] = [];
  private width: i32 = 0;
  private keys: Keys = new Keys(true);

  constructor(private name: string) {}

  run(): void {
    this.load();
    out.put("\x1b[?1049h");
    while (!this.isDone) {
      this.show();
      const key = this.keys.next();
      if (key == NO_MORE) break;
      this.message = "";
      if (this.isInserting) this.insertKey(key);
      else this.commandKey(key, 0);
      this.keepInside();
    }
    out.put("\x1b[?1049l");
    out.flush();
  }

  // --- the file ---

  private load(): void {
    const fd = this.name == "" ? -1 : open(this.name, READ);
    if (fd < 0) {
      this.message = this.name == "" ? "" : status(this.name) === null ? "\"" + this.name + "\" [new file]" : reason();
      return;
    }
    const input = new Input(fd);
    this.lines = [];
    for (let line = input.line(); line !== null; line = input.line()) this.lines.push(line);
    if (this.lines.length == 0) this.lines.push("");
    close(fd);
    this.message = "\"" + this.name + "\" " + this.lines.length.toString() + " lines";
  }

  private save(name: string): bool {
    if (name == "") {
      this.message = "No file name";
      return false;
    }
    const path = resolved(name);
    const file: Replacement | null = path === null ? null : Replacement.of(path);
    if (file !== null) for (let i = 0; i < this.lines.length; i++) file.output.line(this.lines[i]);
    if (file === null || !file.commit()) {
      this.message = "Cannot write " + name + ": " + reason();
      return false;
    }
    this.name = name;
    this.isChanged = false;
    this.message = "\"" + name + "\" " + this.lines.length.toString() + " lines written";
    return true;
  }

  // --- the screen ---

  private get rows(): i32 {
    return max(2, terminalRows(STDOUT) - 1);
  }

  private shown(line: string): string {
    let text = "";
    for (let i = 0; i < line.length; i++) {
      const unit = line.charCodeAt(i);
      if (unit == 9) text += " ".repeat(TAB_WIDTH - text.length % TAB_WIDTH);
      else text += unit < 32 || unit == 127 ? "?" : line.charAt(i);
    }
    return text;
  }

  /** Writes a row of the screen unless it shows that already. */
  private paint(row: i32, text: string): void {
    if (this.painted[row] == text) return;
    this.painted[row] = text;
    out.put("\x1b[" + (row + 1).toString() + ";1H" + text + "\x1b[K");
  }

  private show(): void {
    // Keys that are there already change it again.
    if (this.keys.areWaiting) return;
    const rows = this.rows;
    const columns = terminalColumns(STDOUT);
    if (this.painted.length != rows + 1 || this.width != columns) {
      this.width = columns;
      this.painted = new Array<string>(rows + 1).fill("");
      out.put("\x1b[2J");
    }
    if (this.row < this.top) this.top = this.row;
    if (this.row >= this.top + rows) this.top = this.row - rows + 1;
    const cursor = this.shown(this.line.substring(0, this.column)).length;
    const left = cursor < columns ? 0 : cursor - columns + 1;
    out.put("\x1b[?25l");
    for (let i = 0; i < rows; i++) {
      const at = this.top + i;
      const text = at < this.lines.length ? this.shown(this.lines[at]) : "~";
      this.paint(i, at == this.row ? text.substring(left, left + columns) : text.substring(0, columns));
    }
    const place = (this.row + 1).toString() + "," + (this.column + 1).toString();
    const state = this.message != "" ? this.message : this.isInserting ? "-- INSERT --" : this.name + (this.isChanged ? " [+]" : "");
    const room = max(0, columns - place.length - 2);
    this.paint(rows, state.substring(0, room).padEnd(room) + " " + place);
    out.put("\x1b[" + (this.row - this.top + 1).toString() + ";" + (cursor - left + 1).toString() + "H\x1b[?25h");
    out.flush();
  }

  private get line(): string {
    return this.lines[this.row];
  }

  private keepInside(): void {
    this.row = max(0, min(this.row, this.lines.length - 1));
    const last = this.isInserting ? this.line.length : this.line.length - 1;
    this.column = max(0, min(this.column, last));
  }

  // --- changes ---

  private remember(): void {
    this.past.push(new Snapshot(this.lines.slice(0), this.row, this.column));
    if (this.past.length > UNDO_MOST) this.past.shift();
    this.future.length = 0;
    this.isChanged = true;
  }

  private restore(from: Snapshot[], to: Snapshot[], otherwise: string): void {
    if (from.length == 0) {
      this.message = otherwise;
      return;
    }
    to.push(new Snapshot(this.lines, this.row, this.column));
    const snapshot = from.pop();
    this.lines = snapshot.lines;
    this.row = snapshot.row;
    this.column = snapshot.column;
    this.isChanged = true;
  }

  private type(text: string): void {
    this.lines[this.row] = this.line.substring(0, this.column) + text + this.line.substring(this.column);
    this.column += text.length;
  }

  private addLine(at: i32, text: string): void {
    this.lines.push("");
    for (let i = this.lines.length - 1; i > at; i--) this.lines[i] = this.lines[i - 1];
    this.lines[at] = text;
  }

  private dropLines(from: i32, count: i32): void {
    this.lines.splice(from, count);
    if (this.lines.length == 0) this.lines.push("");
  }

  private insertKey(key: i32): void {
    if (key == ESCAPE || key == 3) {
      this.isInserting = false;
      this.column--;
    } else if (key == 13 || key == 10) {
      const rest = this.line.substring(this.column);
      this.lines[this.row] = this.line.substring(0, this.column);
      this.addLine(++this.row, rest);
      this.column = 0;
    } else if (key == 8 || key == 127) {
      if (this.column > 0) {
        this.column--;
        this.lines[this.row] = this.line.substring(0, this.column) + this.line.substring(this.column + 1);
      } else if (this.row > 0) {
        const rest = this.line;
        this.dropLines(this.row--, 1);
        this.column = this.line.length;
        this.lines[this.row] += rest;
      }
    } else if (key == DELETE) this.lines[this.row] = this.line.substring(0, this.column) + this.line.substring(this.column + 1);
    else if (key >= 32 || key == 9) this.type(String.fromCodePoint(key));
    else this.move(key, 1);
  }

  // --- commands ---

  /** @returns whether the key moves the cursor */
  private move(key: i32, count: i32): bool {
    const letter = key >= 0 ? String.fromCodePoint(key) : "";
    if (key == LEFT || letter == "h" || key == 8 || key == 127) this.column -= count;
    else if (key == RIGHT || letter == "l" || letter == " ") this.column += count;
    else if (key == UP || letter == "k") this.row -= count;
    else if (key == DOWN || letter == "j" || key == 13) this.row += count;
    else if (key == HOME || letter == "0") this.column = 0;
    else if (key == END || letter == "$") this.column = this.line.length;
    else if (letter == "^") {
      this.column = 0;
      while (this.column < this.line.length && isSpace(this.line.charCodeAt(this.column))) this.column++;
    } else if (key == PAGE_DOWN || key == 6) this.row += this.rows - 1;
    else if (key == PAGE_UP || key == 2) this.row -= this.rows - 1;
    else if (letter == "w") for (let i = 0; i < count; i++) this.nextWord();
    else if (letter == "b") for (let i = 0; i < count; i++) this.formerWord();
    else if (letter == "e") for (let i = 0; i < count; i++) this.wordEnd();
    else return false;
    return true;
  }

  private kindAt(column: i32): i32 {
    if (column >= this.line.length) return 0;
    const unit = this.line.charCodeAt(column);
    return isSpace(unit) ? 0 : isWordUnit(unit) || unit > 127 ? 1 : 2;
  }

  private nextWord(): void {
    const kind = this.kindAt(this.column);
    while (this.column < this.line.length && this.kindAt(this.column) == kind) this.column++;
    while (this.column < this.line.length && this.kindAt(this.column) == 0) this.column++;
    if (this.column < this.line.length || this.row + 1 >= this.lines.length) return;
    this.row++;
    this.column = 0;
    while (this.column < this.line.length && this.kindAt(this.column) == 0) this.column++;
  }

  private formerWord(): void {
    if (this.column == 0 && this.row > 0) {
      this.row--;
      this.column = this.line.length;
    }
    while (this.column > 0 && this.kindAt(this.column - 1) == 0) this.column--;
    const kind = this.kindAt(this.column - 1);
    while (this.column > 0 && this.kindAt(this.column - 1) == kind) this.column--;
  }

  private wordEnd(): void {
    this.column++;
    while (this.column < this.line.length && this.kindAt(this.column) == 0) this.column++;
    const kind = this.kindAt(this.column);
    while (this.column + 1 < this.line.length && this.kindAt(this.column + 1) == kind) this.column++;
  }

  private insertAt(column: i32): void {
    this.remember();
    this.column = column;
    this.isInserting = true;
  }

  private openLine(at: i32): void {
    this.remember();
    this.addLine(at, "");
    this.row = at;
    this.column = 0;
    this.isInserting = true;
  }

  private commandKey(key: i32, count: i32): void {
    const letter = key >= 0 ? String.fromCodePoint(key) : "";
    if (key >= 48 && isDigit(key) && (key != 48 || count > 0)) {
      this.commandKey(this.keys.next(), min(count * 10 + key - 48, 100000));
      return;
    }
    const times = max(count, 1);
    if (letter == "G") {
      this.row = count > 0 ? count - 1 : this.lines.length - 1;
      return;
    }
    if (this.move(key, times)) return;
    if (letter == "i") this.insertAt(this.column);
    else if (letter == "a") this.insertAt(min(this.column + 1, this.line.length));
    else if (letter == "I") this.insertAt(0);
    else if (letter == "A") this.insertAt(this.line.length);
    else if (letter == "o") this.openLine(this.row + 1);
    else if (letter == "O") this.openLine(this.row);
    else if (letter == "x" || key == DELETE) this.cut(this.column, min(this.column + times, this.line.length));
    else if (letter == "D") this.cut(this.column, this.line.length);
    else if (letter == "C") {
      this.cut(this.column, this.line.length);
      this.isInserting = true;
    } else if (letter == "J") this.joinLines();
    else if (letter == "r") this.replaceOne(this.keys.next());
    else if (letter == "d" || letter == "y" || letter == "c") this.operate(letter, times);
    else if (letter == "p" || letter == "P") this.put(letter == "p");
    else if (letter == "u") this.restore(this.past, this.future, "Already at the oldest change");
    else if (key == 18) this.restore(this.future, this.past, "Already at the newest change");
    else if (letter == "g") {
      if (this.keys.next() == 103) this.row = 0;
    } else if (letter == "/") this.search(this.ask("/"));
    else if (letter == "n") this.search(this.pattern);
    else if (letter == ":") this.execute(this.ask(":"));
    else if (letter == "Z" && this.keys.next() == 90) this.execute("wq");
  }

  private cut(from: i32, to: i32): void {
    if (from >= to) return;
    this.remember();
    this.taken = [this.line.substring(from, to)];
    this.tookLines = false;
    this.lines[this.row] = this.line.substring(0, from) + this.line.substring(to);
    this.column = from;
  }

  private joinLines(): void {
    if (this.row + 1 >= this.lines.length) return;
    this.remember();
    this.column = this.line.length;
    this.lines[this.row] = this.line.trimEnd() + " " + this.lines[this.row + 1].trimStart();
    this.dropLines(this.row + 1, 1);
  }

  private replaceOne(key: i32): void {
    if (key < 32 || this.column >= this.line.length) return;
    this.remember();
    this.lines[this.row] = this.line.substring(0, this.column) + String.fromCodePoint(key) + this.line.substring(this.column + 1);
  }

  /** `dd`, `yy`, `cc` of lines; `dw`, `d$` and their like up to where the cursor would go. */
  private operate(letter: string, count: i32): void {
    const key = this.keys.next();
    if (key == letter.charCodeAt(0)) {
      const lines = min(count, this.lines.length - this.row);
      this.taken = this.lines.slice(this.row, this.row + lines);
      this.tookLines = true;
      if (letter == "y") {
        this.message = lines.toString() + " lines yanked";
        return;
      }
      this.remember();
      if (letter == "d") this.dropLines(this.row, lines);
      else {
        this.dropLines(this.row + 1, lines - 1);
        this.lines[this.row] = "";
        this.isInserting = true;
      }
      return;
    }
    const row = this.row;
    const column = this.column;
    // `cw` changes the word, not the blanks behind it.
    if (!this.move(letter == "c" && key == 119 ? 101 : key, count)) return;
    let end = this.row == row ? this.column : this.lines[row].length;
    if (key == 101 || (letter == "c" && key == 119)) end++;
    this.row = row;
    const from = max(0, min(column, end));
    const to = min(max(column, end), this.line.length);
    if (letter == "y") {
      this.taken = [this.line.substring(from, to)];
      this.tookLines = false;
      this.column = from;
    } else this.cut(from, to);
    if (letter == "c") this.isInserting = true;
  }

  private put(isBehind: bool): void {
    if (this.taken.length == 0) return;
    this.remember();
    if (!this.tookLines) {
      if (isBehind) this.column = min(this.column + 1, this.line.length);
      this.type(this.taken[0]);
      this.column--;
      return;
    }
    const at = isBehind ? this.row + 1 : this.row;
    for (let i = 0; i < this.taken.length; i++) this.addLine(at + i, this.taken[i]);
    this.row = at;
    this.column = 0;
  }

  /** A line at the bottom; empty when it was given up. */
  private ask(mark: string): string {
    let text = "";
    for (;;) {
      this.paint(this.rows, mark + text);
      out.flush();
      const key = this.keys.next();
      if (key == 13 || key == 10) break;
      if (key == ESCAPE || key == 3 || key == NO_MORE || ((key == 8 || key == 127) && text == "")) {
        text = "";
        break;
      }
      if (key == 8 || key == 127) text = text.substring(0, text.length - 1);
      else if (key >= 32) text += String.fromCodePoint(key);
    }
    return text;
  }

  private search(pattern: string): void {
    if (pattern == "") return;
    this.pattern = pattern;
    const regex = new Regex(pattern, false);
    if (regex.error != "") {
      this.message = regex.error;
      return;
    }
    for (let i = 0; i <= this.lines.length; i++) {
      const row = (this.row + i) % this.lines.length;
      if (!regex.matches(this.lines[row], i == 0 ? min(this.column + 1, this.lines[row].length) : 0)) continue;
      this.row = row;
      this.column = regex.places[0];
      return;
    }
    this.message = "Pattern not found: " + pattern;
  }

  private execute(text: string): void {
    const line = text.trim();
    if (line == "") return;
    const number = parseWhole(line);
    if (number >= 0) {
      this.row = <i32>min<i64>(number, this.lines.length) - 1;
      return;
    }
    if (line.startsWith("s/") || line.startsWith("%s/")) {
      this.substitute(line);
      return;
    }
    const space = line.indexOf(" ");
    const command = space < 0 ? line : line.substring(0, space);
    const name = space < 0 ? this.name : line.substring(space + 1).trim();
    if (command == "w") this.save(name);
    else if (command == "wq" || command == "x" || command == "wq!") this.isDone = this.save(name);
    else if (command == "q!") this.isDone = true;
    else if (command == "q") {
      if (this.isChanged) this.message = "No write since the last change (:q! gives it up)";
      else this.isDone = true;
    } else this.message = "Not an editor command: " + line;
  }

  /** `s/a/b/g`, in this line or with `%` in all. */
  private substitute(line: string): void {
    const isAll = line.startsWith("%");
    const parts = line.split("/");
    const regex = new Regex(parts[1], false);
    if (parts.length < 3 || regex.error != "") {
      this.message = regex.error == "" ? "s/PATTERN/TEXT/ is expected" : regex.error;
      return;
    }
    const isGlobal = parts.length > 3 && parts[3].includes("g");
    this.remember();
    let count = 0;
    const end = isAll ? this.lines.length : this.row + 1;
    for (let row = isAll ? 0 : this.row; row < end; row++) {
      let rest = this.lines[row];
      let result = "";
      while (regex.matches(rest) && regex.places[1] > regex.places[0]) {
        result += rest.substring(0, regex.places[0]) + parts[2].replaceAll("&", regex.textOf(rest, 0));
        rest = rest.substring(regex.places[1]);
        count++;
        if (!isGlobal) break;
      }
      this.lines[row] = result + rest;
    }
    this.message = count == 0 ? "Pattern not found: " + parts[1] : count.toString() + " substitutions";
  }
}

export const vi = new Command("vi", "[FILE]", "edits a file on the whole screen", "", (given: Given): i32 => {
  if (given.operands.length > 1) return misused("one file at a time");
  if (!startKeys()) return misused("standard input is not a terminal");
  new Editor(given.operands.length > 0 ? given.operands[0] : "").run();
  endKeys();
  return 0;
}, `
i a I A o O   write before or behind the cursor, at the ends of the line, on a new line; Escape ends it
h j k l w b e 0 $ gg G   move; a number before a command repeats it
x dd D dw cw cc J r      delete, change, join, replace
yy p P u ^R              copy, put, undo, redo
/TEXT n :s/A/B/g :%s/A/B/g   find and replace
:w :q :wq :q! :NUMBER    write, leave, go to a line
`);
