// A command: its name, its options and its manual in one place. Options are read by the same lines that --help prints.
import { programArguments } from "./environment";
import { reason } from "./errors";
import { out, warn, warnings } from "./output";
import { baseName } from "./paths";
import { isDigit, parseWhole } from "./text";
import { proc_exit } from "./wasi";

/** The name that messages begin with. */
export let self: string = "";
/** With which it ends when it is used wrongly. */
let misuseCode: i32 = 1;

export class Command {
  /** Reads its arguments by itself. */
  isRaw: bool = false;
  /** Exit code for a wrong use. */
  misuse: i32 = 1;
  private maxOperands: i32 = i32.MAX_VALUE;

  constructor(
    public name: string,
    /** What follows the name, for people. The options of a command that runs a COMMAND end at that one's name. */
    public usage: string,
    public summary: string,
    /** A line for each: `-n, -NUMBER, --lines COUNT  prints the first COUNT lines`. */
    public options: string,
    public body: (given: Given) => i32,
    /** More for the manual. */
    public details: string = "",
  ) {}

  raw(): Command {
    this.isRaw = true;
    return this;
  }

  /** Refuses more operands than `count`. */
  takingAtMost(count: i32): Command {
    this.maxOperands = count;
    return this;
  }

  misusedAs(code: i32): Command {
    this.misuse = code;
    return this;
  }

  /** `words` begins with the command's name. @returns its exit code */
  run(words: string[]): i32 {
    const former = self;
    const formerCode = misuseCode;
    self = this.name;
    misuseCode = this.misuse;
    const code = this.runNamed(words);
    self = former;
    misuseCode = formerCode;
    return code;
  }

  private runNamed(words: string[]): i32 {
    if (words.length == 2 && words[1] == "--help" && this.name != "[" && this.name != "test") {
      this.help();
      return 0;
    }
    const given = new Given(this);
    if (this.isRaw) given.operands = words.slice(1);
    else if (!given.read(words)) {
      hintAtHelp();
      return this.misuse;
    }
    if (given.operands.length > this.maxOperands) return misused("extra operand '" + given.operands[this.maxOperands] + "'");
    return given.asksHelp ? 0 : this.body(given);
  }

  help(): void {
    out.line("Usage: " + this.name + (this.usage == "" ? "" : " " + this.usage));
    out.line(sentence(this.summary));
    if (this.options != "") out.line("");
    const lines = this.optionLines();
    for (let i = 0; i < lines.length; i++) {
      const gap = lines[i].indexOf("  ");
      out.line("  " + lines[i].substring(0, gap).padEnd(26) + " " + lines[i].substring(gap).trimStart());
    }
    if (this.details != "") out.put("\n" + this.details.trimStart());
  }

  optionLines(): string[] {
    const lines = this.options.split("\n");
    const found: string[] = [];
    for (let i = 0; i < lines.length; i++) if (lines[i].trim() != "") found.push(lines[i].trim());
    return found;
  }
}

export function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.substring(1) + ".";
}

class Option {
  names: string[] = [];
  takesValue: bool = false;
  /** A value in brackets may be left out, and so must be in the option's own word. */
  isOptional: bool = false;

  constructor(line: string) {
    const words = line.substring(0, line.indexOf("  ")).split(" ");
    for (let i = 0; i < words.length; i++) {
      const word = words[i].endsWith(",") ? words[i].substring(0, words[i].length - 1) : words[i];
      if (word.startsWith("-")) this.names.push(word);
      else this.takesValue = true;
      if (word.startsWith("[")) this.isOptional = true;
    }
  }

  /** Its first name without dashes. */
  get key(): string {
    return this.names[0].substring(this.names[0].startsWith("--") ? 2 : 1);
  }
}

/** What a command was given: options by the first of their names, and operands. */
export class Given {
  operands: string[] = [];
  /** In the order in which they came. */
  keys: string[] = [];
  values: string[] = [];
  asksHelp: bool = false;
  private options: Option[] = [];

  constructor(public command: Command) {}

  has(key: string): bool {
    return this.keys.includes(key);
  }

  /** The last one's value. */
  value(key: string): string | null {
    const at = this.keys.lastIndexOf(key);
    return at < 0 ? null : this.values[at];
  }

  text(key: string, otherwise: string): string {
    const at = this.keys.lastIndexOf(key);
    return at < 0 ? otherwise : this.values[at];
  }

  /** Of one-letter options that override one another, the one given last; "" when none was. */
  lastOf(letters: string): string {
    for (let i = this.keys.length - 1; i >= 0; i--) if (this.keys[i].length == 1 && letters.includes(this.keys[i])) return this.keys[i];
    return "";
  }

  all(key: string): string[] {
    const found: string[] = [];
    for (let i = 0; i < this.keys.length; i++) if (this.keys[i] == key) found.push(this.values[i]);
    return found;
  }

  read(words: string[]): bool {
    const lines = this.command.optionLines();
    for (let i = 0; i < lines.length; i++) this.options.push(new Option(lines[i]));
    const stops = this.command.usage.includes("COMMAND");
    for (let i = 1; i < words.length; i++) {
      const word = words[i];
      if (word == "--") {
        this.operands = this.operands.concat(words.slice(i + 1));
        break;
      }
      if (!word.startsWith("-") || word == "-") {
        if (stops) {
          this.operands = words.slice(i);
          break;
        }
        this.operands.push(word);
        continue;
      }
      const next = word.startsWith("--") ? this.long(word, words, i) : this.short(word, words, i);
      if (next < 0) return false;
      if (this.asksHelp) return true;
      i = next;
    }
    return true;
  }

  private find(name: string): Option | null {
    for (let i = 0; i < this.options.length; i++) if (this.options[i].names.includes(name)) return this.options[i];
    return null;
  }

  private take(option: Option, value: string): void {
    this.keys.push(option.key);
    this.values.push(value);
  }

  /** @returns the index of the last word that was read, or -1 */
  private long(word: string, words: string[], at: i32): i32 {
    const equals = word.indexOf("=");
    const name = equals < 0 ? word : word.substring(0, equals);
    if (name == "--help") {
      this.asksHelp = true;
      this.command.help();
      return at;
    }
    const option = this.find(name);
    if (option === null) {
      complain("unrecognized option '" + word + "'");
      return -1;
    }
    if (!option.takesValue) {
      if (equals >= 0) complain("option '" + name + "' doesn't allow an argument");
      else this.take(option, "");
      return equals >= 0 ? -1 : at;
    }
    if (equals >= 0 || option.isOptional) {
      this.take(option, equals < 0 ? "" : word.substring(equals + 1));
      return at;
    }
    if (at + 1 == words.length) {
      complain("option '" + name + "' requires an argument");
      return -1;
    }
    this.take(option, words[at + 1]);
    return at + 1;
  }

  private short(word: string, words: string[], at: i32): i32 {
    const number = isDigit(word.charCodeAt(1)) ? this.find("-NUMBER") : null;
    if (number !== null) {
      this.take(number, word.substring(1));
      return at;
    }
    for (let i = 1; i < word.length; i++) {
      const option = this.find("-" + word.charAt(i));
      if (option === null) {
        complain("invalid option -- '" + word.charAt(i) + "'");
        return -1;
      }
      if (!option.takesValue) {
        this.take(option, "");
        continue;
      }
      if (i + 1 < word.length || option.isOptional) {
        this.take(option, word.substring(i + 1));
        return at;
      }
      if (at + 1 == words.length) {
        complain("option requires an argument -- '" + word.charAt(i) + "'");
        return -1;
      }
      this.take(option, words[at + 1]);
      return at + 1;
    }
    return at;
  }
}

export function complain(message: string): void {
  warn(self + ": " + message);
}

/** Complains. @returns `code`, for the command to end with */
export function failWith(message: string, code: i32 = 1): i32 {
  complain(message);
  return code;
}

/** Tells why the last call on `path` failed. @returns 1 */
export function complainOf(path: string): i32 {
  return failWith(path + ": " + reason());
}

function hintAtHelp(): void {
  warn("Try '" + self + " --help' for more information.");
}

/** A command was used wrongly. @returns 1 */
export function misused(message: string): i32 {
  complain(message);
  hintAtHelp();
  return misuseCode;
}

/** For what the command cannot go on without. */
export function missingOperand(after: string = ""): i32 {
  return misused(after == "" ? "missing operand" : "missing operand after '" + after + "'");
}

/** A whole number, 0 or more; -1 after a complaint. */
export function wholeNumber(text: string, what: string): i64 {
  const value = parseWhole(text);
  if (value >= 0) return value;
  complain("invalid " + what + ": '" + text + "'");
  return -1;
}

/** What a program of one command has as its `_start`. */
export function runCommand(command: Command): void {
  const words = programArguments();
  finish(command.run(words));
}

export function finish(code: i32): void {
  out.flush();
  warnings.flush();
  if (code != 0) proc_exit(code);
}

export function calledAs(words: string[]): string {
  const name = words.length == 0 ? "" : baseName(words[0]);
  return name.endsWith(".wasm") ? name.substring(0, name.length - 5) : name;
}
