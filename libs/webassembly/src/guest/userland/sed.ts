// sed: edits lines by a script (sed-script.ts).
import { Command, complain, complainOf, failWith, finish, Given, misused } from "dvos/command";
import { close, open, READ } from "dvos/files";
import { Input } from "dvos/input";
import { out, Output } from "dvos/output";
import { Regex } from "dvos/regex";
import { asByteUnits, characterEnd } from "dvos/text";
import { closeInput, openInput, orStandardInput } from "./inputs";
import { Replacement } from "./replacement";
import {
  Address, AS_IT_IS, Instruction, LAST, LINE, LOWER, LOWER_ONE, MORE, MULTIPLE, NO_ADDRESS, PATTERN, Script, STEP, UPPER, UPPER_ONE,
} from "./sed-script";

const GO_ON: i32 = 0;
/** Begin the script again without reading a line. */
const AGAIN: i32 = 1;
const QUIT: i32 = 2;

class Editor {
  code: i32 = 0;
  to: Output = out;
  private names: string[] = [];
  private input: Input | null = null;
  private inputName: string = "";
  /** The line after the current one is read ahead, for `$`. */
  private ahead: string | null = null;
  private isAheadWhole: bool = true;
  private isWhole: bool = true;
  private number: i64 = 0;
  private pattern: string = "";
  private hold: string = "";
  private appended: string[] = [];
  private lastRegex: Regex | null = null;
  private hasReplaced: bool = false;
  private owesEnd: bool = false;

  constructor(private script: Script, private isQuiet: bool) {}

  edit(names: string[]): bool {
    this.names = names;
    this.number = 0;
    if (this.to != out) this.owesEnd = false;
    this.script.instructions.forEach((instruction) => {
      instruction.isInRange = false;
      instruction.end = 0;
    });
    this.readAhead();
    let mode = GO_ON;
    while (mode != QUIT) {
      if (mode == GO_ON && !this.next()) break;
      mode = this.cycle();
    }
    if (this.input !== null) closeInput(this.input!, this.inputName);
    this.input = null;
    this.ahead = null;
    this.to.flush();
    return mode != QUIT;
  }

  private readAhead(): void {
    for (;;) {
      if (this.input === null) {
        if (this.names.length == 0) {
          this.ahead = null;
          return;
        }
        this.inputName = this.names.shift();
        this.input = openInput(this.inputName);
        if (this.input === null) {
          this.code = 2;
          continue;
        }
      }
      this.ahead = this.input!.line();
      this.isAheadWhole = this.input!.isWhole;
      if (this.ahead !== null) return;
      if (closeInput(this.input!, this.inputName) != 0) this.code = 2;
      this.input = null;
    }
  }

  private next(): bool {
    if (this.ahead === null) return false;
    this.pattern = this.ahead!;
    this.isWhole = this.isAheadWhole;
    this.number++;
    this.readAhead();
    return true;
  }

  /** The end that the last line of input has not is written only when something follows. */
  private put(text: string, endsLine: bool = this.isWhole || this.ahead !== null): void {
    this.endLine();
    this.to.put(text);
    this.owesEnd = !endsLine;
    if (endsLine) this.to.byte(10);
  }

  private endLine(): void {
    if (this.owesEnd) this.to.byte(10);
    this.owesEnd = false;
  }

  private endCycle(): void {
    if (!this.isQuiet) this.put(this.pattern);
    this.putAppended();
  }

  private putAppended(): void {
    if (this.appended.length > 0) this.endLine();
    for (let i = 0; i < this.appended.length; i++) this.to.put(this.appended[i]);
    this.appended.length = 0;
  }

  private matches(regex: Regex | null): bool {
    if (regex !== null) this.lastRegex = regex;
    if (this.lastRegex === null) {
      complain("no previous regular expression");
      finish(1);
    }
    return this.lastRegex!.matches(this.pattern);
  }

  private isAt(address: Address): bool {
    if (address.kind == LINE) return this.number == address.line;
    if (address.kind == LAST) return this.ahead === null;
    if (address.kind == PATTERN) return this.matches(address.pattern);
    if (address.kind == STEP) {
      if (address.step == 0) return this.number == address.line;
      return this.number >= address.line && (this.number - address.line) % address.step == 0;
    }
    return false;
  }

  private isMeant(instruction: Instruction): bool {
    const first = instruction.first;
    const second = instruction.second;
    if (first.kind == NO_ADDRESS) return true;
    if (second.kind == NO_ADDRESS) return this.isAt(first);
    if (!instruction.isInRange) {
      // With 0,/x/ the range may end at the first line.
      const fromZero = first.kind == LINE && first.line == 0 && this.number == 1;
      // An earlier command may have skipped the line at which the range begins.
      const isLate = first.kind == LINE && instruction.end == 0 && this.number > first.line && (second.kind != LINE || this.number <= second.line);
      if (!fromZero && !isLate && !this.isAt(first)) return false;
      instruction.isInRange = true;
      if (second.kind == LINE) instruction.end = second.line;
      else if (second.kind == MORE) instruction.end = this.number + second.line;
      else if (second.kind == MULTIPLE) instruction.end = second.line == 0 ? this.number : (this.number + second.line - 1) / second.line * second.line;
      else instruction.end = i64.MAX_VALUE;
      if (this.number >= instruction.end || ((fromZero || second.kind == LAST) && this.isAt(second))) instruction.isInRange = false;
      return true;
    }
    if (second.kind == PATTERN || second.kind == LAST) instruction.isInRange = !this.isAt(second);
    else if (this.number >= instruction.end) {
      instruction.isInRange = false;
      return this.number == instruction.end;
    }
    return true;
  }

  private cycle(): i32 {
    const instructions = this.script.instructions;
    this.hasReplaced = false;
    for (let at = 0; at < instructions.length; at++) {
      const instruction = instructions[at];
      const letter = instruction.letter;
      if (letter == ":" || letter == "}") continue;
      if (this.isMeant(instruction) == instruction.isNegated) {
        if (letter == "{") at = instruction.target - 1;
        continue;
      }
      if (letter == "{") continue;
      if (letter == "b" || (letter == "t" && this.hasReplaced) || (letter == "T" && !this.hasReplaced)) {
        at = instruction.target - 1;
        if (letter != "b") this.hasReplaced = false;
      } else if (letter == "t" || letter == "T") this.hasReplaced = false;
      else if (letter == "d") {
        this.putAppended();
        return GO_ON;
      } else if (letter == "D") {
        const end = this.pattern.indexOf("\n");
        this.putAppended();
        if (end < 0) return GO_ON;
        this.pattern = this.pattern.substring(end + 1);
        return AGAIN;
      } else if (letter == "n" || letter == "N") {
        if (this.ahead === null) {
          // As GNU sed: what is there is printed, too.
          this.endCycle();
          return GO_ON;
        }
        if (letter == "n") this.endCycle();
        else this.putAppended();
        const former = this.pattern;
        this.next();
        if (letter == "N") this.pattern = former + "\n" + this.pattern;
      } else if (letter == "q" || letter == "Q") {
        if (letter == "q") this.endCycle();
        if (this.code == 0) this.code = instruction.which;
        return QUIT;
      } else if (letter == "c") {
        if (instruction.second.kind == NO_ADDRESS || !instruction.isInRange || instruction.isNegated) this.put(instruction.text, true);
        this.putAppended();
        return GO_ON;
      } else this.apply(instruction);
    }
    this.endCycle();
    return GO_ON;
  }

  private apply(instruction: Instruction): void {
    const letter = instruction.letter;
    if (letter == "s") this.substitute(instruction);
    else if (letter == "p") this.put(this.pattern);
    else if (letter == "P") {
      const end = this.pattern.indexOf("\n");
      this.put(end < 0 ? this.pattern : this.pattern.substring(0, end), true);
    } else if (letter == "g") this.pattern = this.hold;
    else if (letter == "G") this.pattern += "\n" + this.hold;
    else if (letter == "h") this.hold = this.pattern;
    else if (letter == "H") this.hold += "\n" + this.pattern;
    else if (letter == "x") {
      const other = this.hold;
      this.hold = this.pattern;
      this.pattern = other;
    } else if (letter == "=") this.put(this.number.toString(), true);
    else if (letter == "a") this.appended.push(instruction.text + "\n");
    else if (letter == "i") this.put(instruction.text, true);
    else if (letter == "r") this.appendFile(instruction.text);
    else if (letter == "w") {
      instruction.file!.line(this.pattern);
      instruction.file!.flush();
    } else if (letter == "y") this.transliterate(instruction.text);
    else if (letter == "l") this.put(visible(asByteUnits(this.pattern), instruction.which) + "$", true);
  }

  private appendFile(name: string): void {
    const fd = open(name, READ);
    if (fd < 0) return;
    const input = new Input(fd);
    for (let line = input.line(); line !== null; line = input.line()) this.appended.push(input.isWhole ? line + "\n" : line);
    close(fd);
  }

  private transliterate(pairs: string): void {
    const half = pairs.length >> 1;
    let result = "";
    for (let i = 0; i < this.pattern.length; i++) {
      const at = pairs.indexOf(this.pattern.charAt(i));
      result += at >= 0 && at < half ? pairs.charAt(at + half) : this.pattern.charAt(i);
    }
    this.pattern = result;
  }

  private substitute(instruction: Instruction): void {
    if (!this.matches(instruction.pattern)) return;
    const regex = this.lastRegex!;
    const text = this.pattern;
    let result = "";
    let copied = 0;
    let from = 0;
    let count = 0;
    let hasReplaced = false;
    // An empty match right behind another is none.
    let lastEnd = -1;
    while (from <= text.length && regex.matches(text, from)) {
      const start = regex.places[0];
      const end = regex.places[1];
      if (start != end || start != lastEnd) {
        count++;
        if (count >= instruction.which) {
          result += text.substring(copied, start) + replace(instruction, regex, text);
          copied = end;
          hasReplaced = true;
          if (!instruction.isGlobal) break;
        }
      }
      lastEnd = end;
      from = end == start ? characterEnd(text, end) : end;
    }
    if (!hasReplaced) return;
    this.pattern = result + text.substring(copied);
    this.hasReplaced = true;
    if (instruction.prints) this.put(this.pattern);
    const file = instruction.file;
    if (file !== null) {
      file.line(this.pattern);
      file.flush();
    }
  }
}

function replace(instruction: Instruction, regex: Regex, text: string): string {
  const parts = instruction.replacement;
  let result = "";
  let change = AS_IT_IS;
  let once = AS_IT_IS;
  for (let i = 0; i < parts.texts.length; i++) {
    for (let half = 0; half < 2; half++) {
      const group = parts.groups[i];
      let piece = half == 0 ? parts.texts[i] : group >= 0 ? regex.textOf(text, group) : "";
      if (piece == "") continue;
      if (change == UPPER) piece = piece.toUpperCase();
      else if (change == LOWER) piece = piece.toLowerCase();
      if (once == UPPER_ONE) piece = piece.charAt(0).toUpperCase() + piece.substring(1);
      else if (once == LOWER_ONE) piece = piece.charAt(0).toLowerCase() + piece.substring(1);
      once = AS_IT_IS;
      result += piece;
    }
    const group = parts.groups[i];
    if (group == UPPER_ONE || group == LOWER_ONE) once = group;
    else if (group < -1) change = group;
  }
  return result;
}

function visible(text: string, width: i32): string {
  let column = 0;
  let result = "";
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    const named = "\\\x07\x08\x0c\n\r\t\x0b".indexOf(text.charAt(i));
    let shown = text.charAt(i);
    if (named >= 0) shown = "\\" + "\\abfnrtv".charAt(named);
    else if (code < 32 || code >= 127) shown = "\\" + (code & 255).toString(8).padStart(3, "0");
    if (width > 0 && column + shown.length >= width) {
      result += "\\\n";
      column = 0;
    }
    result += shown;
    column += shown.length;
  }
  return result;
}

/** Edits the file into a new one that then takes its place, so that it is never half there. */
function editInPlace(editor: Editor, name: string, suffix: string): bool {
  const replacement = Replacement.of(name);
  if (replacement === null) {
    editor.code = complainOf(name) + 3;
    return true;
  }
  const formerCode = editor.code;
  editor.code = 0;
  editor.to = replacement.output;
  const goesOn = editor.edit([name]);
  // A code without a `q` says that the file could not be read.
  if (editor.code != 0 && goesOn) replacement.abandon();
  else if (!replacement.commit(suffix)) editor.code = complainOf(name) + 3;
  if (editor.code == 0) editor.code = formerCode;
  return goesOn;
}

export const sed = new Command("sed", "[-n] [-E] [-i] (SCRIPT | -e SCRIPT | -f FILE) [FILE...]", "edits lines by a script", `
  -n, --quiet  prints only what the script tells to
  -e, --expression SCRIPT  a script, or the next part of it
  -f, --file FILE  reads the script from FILE
  -E, --regexp-extended  patterns are extended ones
  -r  the same
  -i, --in-place [SUFFIX]  writes the result back to each file; -i.bak keeps the former one
  -s, --separate  line numbers begin anew with each file
`, (given: Given): i32 => {
  const script = new Script(given.has("E") || given.has("r"));
  const parts: string[] = [];
  for (let i = 0; i < given.keys.length; i++) {
    if (given.keys[i] == "e") parts.push(given.values[i]);
    else if (given.keys[i] == "f") {
      const input = openInput(given.values[i]);
      if (input === null) return 1;
      let text = "";
      for (let line = input.line(); line !== null; line = input.line()) text += line + "\n";
      closeInput(input, given.values[i]);
      parts.push(text);
    }
  }
  if (parts.length == 0) {
    if (given.operands.length == 0) return failWith("a script is missing; see sed --help");
    parts.push(given.operands.shift());
  }
  const text = parts.join("\n");
  script.read(text);
  script.finish();
  if (script.error != "") return failWith("-e expression #1: " + script.error);
  if (given.has("i") && given.operands.length == 0) return misused("no input files");
  if (given.text("i", "").includes("*")) return misused("a * in the suffix of -i is not supported");
  const editor = new Editor(script, given.has("n") || text.startsWith("#n\n"));
  const names = orStandardInput(given.operands);
  if (!given.has("i") && !given.has("s")) editor.edit(names);
  else {
    for (let i = 0; i < names.length; i++) {
      if (!(given.has("i") ? editInPlace(editor, names[i], given.text("i", "")) : editor.edit([names[i]]))) break;
    }
  }
  return editor.code;
});
