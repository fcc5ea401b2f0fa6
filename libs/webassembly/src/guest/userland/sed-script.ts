// The script of sed: read once into commands.
import { open, REPLACE } from "dvos/files";
import { out, Output } from "dvos/output";
import { reason } from "dvos/errors";
import { Regex } from "dvos/regex";
import { isDigit, isSpace } from "dvos/text";
import { CharacterEscape, posixPattern } from "./escapes";

export const NO_ADDRESS: i32 = 0;
export const LINE: i32 = 1;
export const LAST: i32 = 2;
export const PATTERN: i32 = 3;
/** `first~step`. */
export const STEP: i32 = 4;
/** `,+N` and `,~N`, behind a first address. */
export const MORE: i32 = 5;
export const MULTIPLE: i32 = 6;

/** At which `l` breaks lines. */
const LIST_WIDTH: i32 = 70;

export class Address {
  kind: i32 = NO_ADDRESS;
  line: i64 = 0;
  step: i64 = 0;
  /** Null: the last pattern used. */
  pattern: Regex | null = null;
}

/** What takes the place of a match: pieces of text and numbers of groups, with changes of case between. */
export class Replacement {
  texts: string[] = [];
  /** A group, or -1 for the text; below that one of \U \L \u \l \E. */
  groups: i32[] = [];

  add(text: string, group: i32): void {
    this.texts.push(text);
    this.groups.push(group);
  }
}

export const UPPER: i32 = -2;
export const LOWER: i32 = -3;
export const UPPER_ONE: i32 = -4;
export const LOWER_ONE: i32 = -5;
export const AS_IT_IS: i32 = -6;

export class Instruction {
  first: Address = new Address();
  second: Address = new Address();
  isNegated: bool = false;
  /** Within a range that began at an earlier line; `end`: the line where it ends, when that is known. */
  isInRange: bool = false;
  end: i64 = 0;
  /** Text, label, or file. */
  text: string = "";
  pattern: Regex | null = null;
  replacement: Replacement = new Replacement();
  isGlobal: bool = false;
  prints: bool = false;
  which: i32 = 1;
  /** Of `{` the instruction after its `}`; of branches where they lead. */
  target: i32 = -1;
  file: Output | null = null;

  constructor(public letter: string) {}
}

class File {
  constructor(public name: string, public output: Output) {}
}

export class Script {
  instructions: Instruction[] = [];
  error: string = "";
  files: File[] = [];
  private at: i32 = 0;
  private text: string = "";
  private open: i32[] = [];

  constructor(private isExtended: bool) {}

  read(text: string): void {
    this.text = text;
    this.at = 0;
    while (this.error == "") {
      while (this.at < text.length && (isSpace(text.charCodeAt(this.at)) || text.charAt(this.at) == ";")) this.at++;
      if (this.at >= text.length) return;
      this.instruction();
    }
  }

  /** When all is read: labels get their places. */
  finish(): void {
    if (this.error != "") return;
    if (this.open.length > 0) this.error = "unmatched `{'";
    for (let i = 0; i < this.instructions.length; i++) {
      const branch = this.instructions[i];
      if (!"btT".includes(branch.letter)) continue;
      branch.target = branch.text == "" ? this.instructions.length : this.placeOf(branch.text);
      if (branch.target < 0) this.error = "can't find label for jump to `" + branch.text + "'";
    }
  }

  private placeOf(label: string): i32 {
    for (let i = 0; i < this.instructions.length; i++) {
      if (this.instructions[i].letter == ":" && this.instructions[i].text == label) return i;
    }
    return -1;
  }

  private get here(): string {
    return this.at < this.text.length ? this.text.charAt(this.at) : "";
  }

  private skipBlanks(): void {
    while (this.here == " " || this.here == "\t") this.at++;
  }

  private number(): i64 {
    let value: i64 = 0;
    while (this.at < this.text.length && isDigit(this.text.charCodeAt(this.at))) value = value * 10 + this.text.charCodeAt(this.at++) - 48;
    return value;
  }

  /** Up to the delimiter, which is skipped; `\n` and an escaped delimiter are resolved where `isPattern`. */
  private delimited(delimiter: string, isPattern: bool): string {
    let found = "";
    let isInBrackets = false;
    while (this.at < this.text.length) {
      const letter = this.here;
      this.at++;
      if (letter == delimiter && !isInBrackets) return found;
      if (letter == "\\" && this.at < this.text.length) {
        const next = this.here;
        this.at++;
        found += next == delimiter && (isPattern || next != "&") ? next : "\\" + next;
        continue;
      }
      if (isPattern && letter == "[" && !isInBrackets) {
        isInBrackets = true;
        found += letter;
        if (this.here == "^") {
          found += "^";
          this.at++;
        }
        if (this.here == "]") {
          found += "]";
          this.at++;
        }
        continue;
      }
      if (letter == "]") isInBrackets = false;
      found += letter;
    }
    this.error = "unterminated address regex";
    return found;
  }

  private regex(pattern: string, ignoresCase: bool): Regex | null {
    if (pattern == "") return null;
    const regex = new Regex(posixPattern(pattern, false), this.isExtended, ignoresCase);
    if (regex.error != "") this.error = regex.error;
    return regex;
  }

  private address(address: Address, isSecond: bool): void {
    const letter = this.here;
    if (isDigit(letter == "" ? 0 : letter.charCodeAt(0))) {
      address.kind = LINE;
      address.line = this.number();
      if (this.here == "~" && !isSecond) {
        this.at++;
        address.kind = STEP;
        address.step = this.number();
      }
    } else if (letter == "$") {
      this.at++;
      address.kind = LAST;
    } else if (letter == "/" || letter == "\\") {
      this.at++;
      let delimiter = "/";
      if (letter == "\\") {
        delimiter = this.here;
        this.at++;
      }
      const pattern = this.delimited(delimiter, true);
      const ignoresCase = this.here == "I";
      if (ignoresCase) this.at++;
      address.kind = PATTERN;
      address.pattern = this.regex(pattern, ignoresCase);
    } else if (isSecond && (letter == "+" || letter == "~")) {
      this.at++;
      address.kind = letter == "+" ? MORE : MULTIPLE;
      address.line = this.number();
    } else if (isSecond) this.error = "unexpected `,'";
  }

  private instruction(): void {
    const first = new Address();
    const second = new Address();
    this.address(first, false);
    this.skipBlanks();
    if (first.kind != NO_ADDRESS && this.here == ",") {
      this.at++;
      this.skipBlanks();
      this.address(second, true);
      this.skipBlanks();
    }
    if (first.kind == LINE && first.line == 0 && second.kind != PATTERN) this.error = "invalid usage of line address 0";
    let isNegated = false;
    while (this.here == "!") {
      isNegated = true;
      this.at++;
      this.skipBlanks();
    }
    if (this.error != "") return;
    const letter = this.here;
    this.at++;
    if (letter == "#") {
      this.restOfLine();
      return;
    }
    const instruction = new Instruction(letter);
    instruction.first = first;
    instruction.second = second;
    instruction.isNegated = isNegated;
    this.instructions.push(instruction);
    this.argument(instruction);
  }

  private argument(instruction: Instruction): void {
    const letter = instruction.letter;
    if (letter == "") this.error = "missing command";
    else if (letter == "{") this.open.push(this.instructions.length - 1);
    else if (letter == "}") {
      if (this.open.length == 0) this.error = "unexpected `}'";
      else this.instructions[this.open.pop()].target = this.instructions.length;
      this.end();
    } else if (letter == "s") this.substitution(instruction);
    else if (letter == "y") this.transliteration(instruction);
    else if ("aic".includes(letter)) this.lines(instruction);
    else if (":btT".includes(letter)) {
      this.skipBlanks();
      while (this.here != "" && !"\n;".includes(this.here) && (this.here != "}" || letter == ":")) {
        instruction.text += this.here;
        this.at++;
      }
      instruction.text = instruction.text.trim();
    } else if ("rw".includes(letter)) {
      this.skipBlanks();
      instruction.text = this.restOfLine();
      if (instruction.text == "") this.error = "missing filename in r/R/w/W commands";
      if (letter == "w") instruction.file = this.fileFor(instruction.text);
    } else if ("qQl".includes(letter)) {
      this.skipBlanks();
      instruction.which = letter == "l" && !isDigit(this.text.charCodeAt(this.at)) ? LIST_WIDTH : <i32>this.number();
      this.end();
    } else if ("dDpPnNgGhHx=".includes(letter)) this.end();
    else this.error = "unknown command: `" + letter + "'";
  }

  private end(): void {
    this.skipBlanks();
    if (this.error == "" && this.here != "" && !";\n}#".includes(this.here)) this.error = "extra characters after command";
  }

  private restOfLine(): string {
    const start = this.at;
    const end = this.text.indexOf("\n", start);
    this.at = end < 0 ? this.text.length : end;
    return this.text.substring(start, this.at);
  }

  /** Of `a`, `i` and `c`: up to a line that does not end with a backslash. */
  private lines(instruction: Instruction): void {
    this.skipBlanks();
    if (this.here == "\\") {
      this.at++;
      if (this.here == "\n") this.at++;
    }
    let text = "";
    while (this.at < this.text.length && this.here != "\n") {
      if (this.here == "\\" && this.at + 1 < this.text.length) text += this.text.charAt(this.at++);
      text += this.here;
      this.at++;
    }
    if (text == "") this.error = "expected \\ after `a', `c' or `i'";
    instruction.text = plain(text);
  }

  private transliteration(instruction: Instruction): void {
    const delimiter = this.here;
    this.at++;
    const from = plain(this.delimited(delimiter, false));
    const to = plain(this.delimited(delimiter, false));
    if (from.length != to.length) this.error = "strings for `y' command are different lengths";
    instruction.text = from + to;
    this.end();
  }

  private substitution(instruction: Instruction): void {
    const delimiter = this.here;
    this.at++;
    const pattern = this.delimited(delimiter, true);
    const replacement = this.delimited(delimiter, false);
    if (this.error != "") {
      this.error = "unterminated `s' command";
      return;
    }
    let ignoresCase = false;
    for (; ; this.at++) {
      const flag = this.here;
      if (flag == "g") instruction.isGlobal = true;
      else if (flag == "p") instruction.prints = true;
      else if (flag == "i" || flag == "I") ignoresCase = true;
      else if (flag != "" && isDigit(flag.charCodeAt(0))) {
        instruction.which = <i32>this.number();
        if (instruction.which == 0) this.error = "number option to `s' command may not be zero";
        this.at--;
      } else if (flag == "w") {
        this.at++;
        this.skipBlanks();
        instruction.file = this.fileFor(this.restOfLine());
        break;
      } else break;
    }
    if (this.here != "" && !" \t;\n}#".includes(this.here)) this.error = "unknown option to `s'";
    instruction.pattern = this.regex(pattern, ignoresCase);
    this.parts(instruction.replacement, replacement);
    const regex = instruction.pattern;
    if (this.error == "" && regex !== null) {
      for (let i = 0; i < instruction.replacement.groups.length; i++) {
        const group = instruction.replacement.groups[i];
        if (group > regex.groups) this.error = "invalid reference \\" + group.toString() + " on `s' command's RHS";
      }
    }
  }

  private parts(to: Replacement, text: string): void {
    let plain = "";
    for (let i = 0; i < text.length; i++) {
      const letter = text.charAt(i);
      if (letter == "&") {
        to.add(plain, 0);
        plain = "";
      } else if (letter != "\\" || i + 1 == text.length) plain += letter;
      else {
        const next = text.charAt(++i);
        const change = "ULulE".indexOf(next);
        if (isDigit(next.charCodeAt(0)) || change >= 0) {
          to.add(plain, change >= 0 ? UPPER - change : next.charCodeAt(0) - 48);
          plain = "";
        } else {
          const escape = CharacterEscape.read(text, i);
          plain += escape === null ? next : escape.character;
          if (escape !== null) i = escape.end - 1;
        }
      }
    }
    if (plain != "") to.add(plain, -1);
  }

  private fileFor(name: string): Output | null {
    for (let i = 0; i < this.files.length; i++) if (this.files[i].name == name) return this.files[i].output;
    if (name == "/dev/stdout") return out;
    const fd = open(name, REPLACE);
    if (fd < 0) {
      this.error = "couldn't open file " + name + ": " + reason();
      return null;
    }
    const output = new Output(fd);
    this.files.push(new File(name, output));
    return output;
  }
}

function plain(text: string): string {
  let result = "";
  for (let at = 0; at < text.length; ) {
    const escape = text.charAt(at) == "\\" ? CharacterEscape.read(text, ++at) : null;
    result += escape === null ? text.charAt(at) : escape.character;
    at = escape === null ? at + 1 : escape.end;
  }
  return result;
}
