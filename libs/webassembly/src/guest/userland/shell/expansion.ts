// From words as they are written to the words that a command gets (POSIX 2.6):
//
//   tilde, parameters, commands, arithmetic ──▶ fields (IFS) ──▶ names of files ──▶ without quotes
//
// All of it happens in one walk. What was quoted is remembered by a second text in which it is escaped, the pattern.
import { AccountFile } from "dvos/accounts";
import { isDirectory, list, status } from "dvos/files";
import { join } from "dvos/paths";
import { isDigit, isWordUnit } from "dvos/text";
import { isPattern, matchesPattern } from "../patterns";
import { Arithmetic } from "./arithmetic";
import { arithmeticEnd, isName, Parser } from "./parser";
import { State } from "./state";

/** Their arguments are expanded as assignments are: `export X=$Y` is one word, whatever Y has. */
const DECLARING: string[] = ["export", "local", "readonly"];

/** Of patterns: * ? [ ] \\ ! ^ - */
function isSpecial(unit: i32): bool {
  return unit == 42 || unit == 63 || (unit >= 91 && unit <= 94) || unit == 33 || unit == 45;
}

export class Expansion {
  error: string = "";
  private fields: string[] = [];
  private text: string = "";
  private pattern: string = "";
  /** There is a field, even when nothing is in it: quotes were. */
  private isStarted: bool = false;
  private splits: bool = false;
  private isQuoted: bool = false;

  /** `substitute` runs a command and gives back what it prints. */
  constructor(readonly state: State, private substitute: (script: string) => string) {}

  // --- what others ask for ---

  /** The words of a command, of `for`, and the like. */
  words(raw: string[]): string[] {
    this.fields = [];
    const declares = raw.length > 0 && DECLARING.includes(raw[0]);
    for (let i = 0; i < raw.length; i++) {
      const equals = declares ? raw[i].indexOf("=") : -1;
      if (equals > 0 && isName(raw[i].substring(0, equals))) {
        this.fields.push(raw[i].substring(0, equals + 1) + this.single(raw[i].substring(equals + 1)));
        continue;
      }
      this.begin(true);
      this.walk(raw[i], false);
      this.endField();
    }
    return this.fields;
  }

  /** One text: of assignments, redirections, `case`. */
  single(raw: string): string {
    this.begin(false);
    this.walk(raw, true);
    return this.text;
  }

  /** The same as a pattern, in which what was quoted stands for itself. */
  asPattern(raw: string): string {
    this.begin(false);
    this.walk(raw, false);
    return this.pattern;
  }

  /** As within double quotes, but for the quotes themselves: here-documents. */
  document(text: string): string {
    this.begin(false);
    this.isQuoted = true;
    this.walkQuoted(text, 0, -1);
    this.isQuoted = false;
    return this.text;
  }

  private begin(splits: bool): void {
    this.splits = splits;
    this.text = "";
    this.pattern = "";
    this.isStarted = false;
    this.isQuoted = false;
  }

  // --- fields ---

  private add(text: string): void {
    if (text == "" && !this.isQuoted) return;
    this.isStarted = true;
    this.text += text;
    if (!this.isQuoted) {
      this.pattern += text;
      return;
    }
    let plain = 0;
    for (let i = 0; i < text.length; i++) {
      if (!isSpecial(text.charCodeAt(i))) continue;
      this.pattern += text.substring(plain, i) + "\\";
      plain = i;
    }
    this.pattern += text.substring(plain);
  }

  private endField(): void {
    if (this.isStarted) {
      const found = isPattern(this.pattern) && !this.state.has("f") ? matchingPaths(this.pattern) : [];
      if (found.length > 0) this.fields = this.fields.concat(found);
      else this.fields.push(this.text);
    }
    this.text = "";
    this.pattern = "";
    this.isStarted = false;
  }

  /** What a parameter or a command gave: parted at the units of IFS unless it was quoted. */
  private addValue(value: string): void {
    if (this.isQuoted || !this.splits) {
      this.add(value);
      return;
    }
    const separators = this.state.text("IFS", " \t\n");
    let start = 0;
    for (let i = 0; i < value.length; i++) {
      const letter = value.charAt(i);
      if (!separators.includes(letter)) continue;
      this.add(value.substring(start, i));
      const isBlank = " \t\n".includes(letter);
      // A separator that is no blank ends a field even when nothing is in it.
      if (!isBlank && !this.isStarted) this.isStarted = true;
      let next = i + 1;
      if (isBlank) {
        while (next < value.length && separators.includes(value.charAt(next)) && " \t\n".includes(value.charAt(next))) next++;
        if (this.isStarted && next < value.length && separators.includes(value.charAt(next))) next++;
      }
      while (next < value.length && separators.includes(value.charAt(next)) && " \t\n".includes(value.charAt(next))) next++;
      this.endField();
      i = next - 1;
      start = next;
    }
    this.add(value.substring(start));
  }

  // --- the walk ---

  private fail(message: string): void {
    if (this.error == "") this.error = message;
  }

  private walk(raw: string, isAssignment: bool, isValue: bool = false): void {
    let at = this.tilde(raw, 0);
    while (at < raw.length && this.error == "") {
      const unit = raw.charCodeAt(at);
      if (unit == 39) {
        const end = raw.indexOf("'", at + 1);
        this.isQuoted = true;
        this.add(raw.substring(at + 1, end < 0 ? raw.length : end));
        this.isQuoted = false;
        at = end < 0 ? raw.length : end + 1;
      } else if (unit == 34) {
        this.isQuoted = true;
        const hadNothing = !this.isStarted;
        at = this.walkQuoted(raw, at + 1, 34);
        this.isQuoted = false;
        // "$@" without arguments is no word at all.
        if (hadNothing && !this.isStarted && raw != "\"$@\"" && raw != "\"${@}\"") this.isStarted = true;
      } else if (unit == 92) {
        this.isQuoted = true;
        if (at + 1 < raw.length && raw.charCodeAt(at + 1) != 10) this.add(raw.charAt(at + 1));
        this.isQuoted = false;
        at += 2;
      } else if (unit == 36 || unit == 96) at = this.dollar(raw, at);
      else {
        if (isValue) this.addValue(raw.charAt(at));
        else this.add(raw.charAt(at));
        at++;
        if (isAssignment && unit == 58) at = this.tilde(raw, at);
      }
    }
  }

  /** Up to the closing quote, or with `end` -1 to the end. @returns the place behind it */
  private walkQuoted(raw: string, at: i32, end: i32): i32 {
    let plain = at;
    while (at < raw.length && this.error == "") {
      const unit = raw.charCodeAt(at);
      if (unit != end && unit != 92 && unit != 36 && unit != 96) {
        at++;
        continue;
      }
      if (at > plain) this.add(raw.substring(plain, at));
      if (unit == end) return at + 1;
      if (unit == 92) {
        const next = raw.charAt(at + 1);
        if (next == "\\" || next == "$" || next == "`" || (next == "\"" && end >= 0)) this.add(next);
        else if (next != "\n") this.add("\\" + next);
        at += 2;
      } else at = this.dollar(raw, at);
      plain = at;
    }
    if (at > plain) this.add(raw.substring(plain, min(at, raw.length)));
    return at;
  }

  /** `~` or `~USER` at the start of a word or of a part of PATH. */
  private tilde(raw: string, at: i32): i32 {
    if (raw.charAt(at) != "~") return at;
    let end = at + 1;
    while (end < raw.length && !"/:".includes(raw.charAt(end))) end++;
    const home = end == at + 1 ? this.state.get("HOME") : homeOf(raw.substring(at + 1, end));
    if (home === null) return at;
    this.isQuoted = true;
    this.add(home);
    this.isQuoted = false;
    return end;
  }

  /** What begins with `$` or a backquote. @returns the place behind it */
  private dollar(raw: string, at: i32): i32 {
    if (raw.charCodeAt(at) == 96) {
      let end = at + 1;
      let script = "";
      while (end < raw.length && raw.charCodeAt(end) != 96) {
        if (raw.charCodeAt(end) == 92 && (this.isQuoted ? "\\`$\"" : "\\`$").includes(raw.charAt(end + 1))) end++;
        script += raw.charAt(end++);
      }
      this.addOutput(script);
      return end + 1;
    }
    const next = at + 1 < raw.length ? raw.charAt(at + 1) : "";
    if (next == "(") {
      const arithmetic = raw.charAt(at + 2) == "(" ? arithmeticEnd(raw, at + 3) : -1;
      if (arithmetic >= 0) {
        this.addArithmetic(raw.substring(at + 3, arithmetic - 2));
        return arithmetic;
      }
      const end = commandEnd(raw, at + 2);
      this.addOutput(raw.substring(at + 2, end));
      return end + 1;
    }
    if (next == "{") {
      const end = braceEnd(raw, at + 2);
      this.braced(raw.substring(at + 2, end));
      return end + 1;
    }
    if (next != "" && "@*#?-$!0123456789".includes(next)) {
      this.parameter(next);
      return at + 2;
    }
    let end = at + 1;
    while (end < raw.length && isWordUnit(raw.charCodeAt(end))) end++;
    if (end == at + 1) this.add("$");
    else this.parameter(raw.substring(at + 1, end));
    return end;
  }

  private addOutput(script: string): void {
    const output = this.substitute(script).replaceAll("\0", "");
    let end = output.length;
    while (end > 0 && output.charCodeAt(end - 1) == 10) end--;
    this.addValue(output.substring(0, end));
  }

  private addArithmetic(text: string): void {
    const inner = new Expansion(this.state, this.substitute);
    const arithmetic = new Arithmetic(inner.document(text), this.state);
    const value = arithmetic.evaluate();
    if (inner.error != "") this.fail(inner.error);
    else if (arithmetic.error != "") this.fail(arithmetic.error);
    else this.addValue(value.toString());
  }

  // --- parameters ---

  /** Null when it is not set. */
  private valueOf(name: string): string | null {
    const state = this.state;
    if (name == "?") return state.code.toString();
    if (name == "#") return state.arguments.length.toString();
    if (name == "$") return state.pid.toString();
    if (name == "-") return state.options;
    if (name == "!") return state.lastBackground == 0 ? null : state.lastBackground.toString();
    if (name == "0") return state.name;
    if (name == "@" || name == "*") return state.arguments.length == 0 ? null : state.arguments.join(name == "@" ? " " : state.text("IFS", " ").charAt(0));
    if (isDigit(name.charCodeAt(0))) {
      const index = <i32>I32.parseInt(name) - 1;
      return index < state.arguments.length ? state.arguments[index] : null;
    }
    return state.get(name);
  }

  private parameter(name: string): void {
    if ((name == "@" || name == "*") && this.splits && (name == "@" || !this.isQuoted)) {
      const words = this.state.arguments;
      for (let i = 0; i < words.length; i++) {
        if (i > 0) this.endField();
        if (this.isQuoted) {
          this.add(words[i]);
          this.isStarted = true;
        } else this.addValue(words[i]);
      }
      return;
    }
    const value = this.valueOf(name);
    if (value !== null) this.addValue(value);
    this.requireSet(name, value);
  }

  private requireSet(name: string, value: string | null): void {
    if (value === null && this.state.has("u") && name != "@" && name != "*") this.fail(name + ": parameter not set");
  }

  /** What is between the braces of `${…}`. */
  private braced(text: string): void {
    if (text.length > 1 && text.charAt(0) == "#" && (isName(text.substring(1)) || text.length == 2 || isDigit(text.charCodeAt(1)))) {
      const name = text.substring(1);
      const value = this.valueOf(name);
      this.requireSet(name, value);
      this.add(name == "@" || name == "*" ? this.state.arguments.length.toString() : (value === null ? 0 : value.length).toString());
      return;
    }
    let end = 0;
    while (end < text.length && isWordUnit(text.charCodeAt(end))) end++;
    if (end == 0) end = 1;
    const name = text.substring(0, end);
    if (end >= text.length) {
      if (text != "") this.parameter(name);
      else this.fail("${}: bad substitution");
      return;
    }
    let operator = text.charAt(end);
    let value = this.valueOf(name);
    if ("#%/".includes(operator)) this.requireSet(name, value);
    let rest = text.substring(end + 1);
    if (operator == ":" && "-=?+".includes(rest.charAt(0)) && rest != "") {
      operator = rest.charAt(0);
      rest = rest.substring(1);
      if (value !== null && value == "") value = null;
    } else if (operator == ":") {
      if (name == "@" || name == "*") this.fail("${" + text + "}: bad substitution");
      this.slice(value === null ? "" : value, rest);
      return;
    }
    if (operator == "-" || operator == "=" || operator == "?" || operator == "+") this.conditional(name, operator, value, rest);
    else if (operator == "#" || operator == "%") this.trimmed(value === null ? "" : value, operator, rest);
    else if (operator == "/") this.replaced(value === null ? "" : value, rest);
    else this.fail("${" + text + "}: bad substitution");
  }

  private conditional(name: string, operator: string, value: string | null, rest: string): void {
    if (operator == "+") {
      if (value !== null) this.inner(rest);
      return;
    }
    if (value !== null) {
      if (name == "@") this.parameter(name);
      else this.addValue(value);
    } else if (operator == "-") this.inner(rest);
    else {
      const word = new Expansion(this.state, this.substitute).single(rest);
      if (operator == "?") this.fail(name + ": " + (word == "" ? "parameter not set" : word));
      else if (!this.state.set(name, word)) this.fail(this.state.error);
      else this.addValue(word);
    }
  }

  /** A word within `${x-word}`: quoted as what is around it. */
  private inner(raw: string): void {
    if (this.isQuoted) {
      for (let at = 0; at < raw.length && this.error == ""; ) at = this.walkQuoted(raw, at, 34);
      return;
    }
    this.walk(raw, false, true);
  }

  private slice(value: string, raw: string): void {
    const parts = new Expansion(this.state, this.substitute).document(raw).split(":");
    const from = new Arithmetic(parts[0], this.state).evaluate();
    let start = <i32>max<i64>(0, min<i64>(from < 0 ? value.length + from : from, value.length));
    let end = value.length;
    if (parts.length > 1) {
      const length = new Arithmetic(parts[1], this.state).evaluate();
      end = <i32>max<i64>(start, min<i64>(length < 0 ? value.length + length : start + length, value.length));
    }
    this.addValue(value.substring(start, end));
  }

  private trimmed(value: string, operator: string, rest: string): void {
    const isLongest = rest.startsWith(operator);
    const pattern = new Expansion(this.state, this.substitute).asPattern(isLongest ? rest.substring(1) : rest);
    const length = value.length;
    for (let i = 0; i <= length; i++) {
      const count = isLongest ? length - i : i;
      if (operator == "#" && matchesPattern(value.substring(0, count), pattern)) {
        this.addValue(value.substring(count));
        return;
      }
      if (operator == "%" && matchesPattern(value.substring(length - count), pattern)) {
        this.addValue(value.substring(0, length - count));
        return;
      }
    }
    this.addValue(value);
  }

  /** `${x/pattern/text}`, `${x//pattern/text}`. */
  private replaced(value: string, rest: string): void {
    const isGlobal = rest.startsWith("/");
    if (isGlobal) rest = rest.substring(1);
    if (!isGlobal && (rest.startsWith("#") || rest.startsWith("%"))) this.fail("${NAME/" + rest + "}: anchors are not supported; use ${NAME#PATTERN} or ${NAME%PATTERN}");
    let slash = 0;
    while (slash < rest.length && rest.charAt(slash) != "/") slash += rest.charAt(slash) == "\\" ? 2 : 1;
    const pattern = new Expansion(this.state, this.substitute).asPattern(rest.substring(0, slash));
    const text = slash >= rest.length ? "" : new Expansion(this.state, this.substitute).single(rest.substring(slash + 1));
    let result = "";
    let at = 0;
    while (at < value.length) {
      let end = value.length;
      while (end > at && !matchesPattern(value.substring(at, end), pattern)) end--;
      if (end == at) {
        result += value.charAt(at++);
        continue;
      }
      result += text;
      at = end;
      if (!isGlobal) break;
    }
    this.addValue(result + value.substring(at));
  }
}

function homeOf(user: string): string | null {
  const row = new AccountFile("/etc/passwd").named(user);
  return row !== null && row.length > 5 ? row[5] : null;
}

/** The place of the parenthesis that ends the command which begins at `from`. */
function commandEnd(raw: string, from: i32): i32 {
  const parser = new Parser(raw);
  return parser.endOfCommand(from);
}

function braceEnd(raw: string, from: i32): i32 {
  const parser = new Parser(raw);
  return parser.endOfBraces(from);
}

/** The files that the pattern matches, in order; none when it matches nothing. */
function matchingPaths(pattern: string): string[] {
  const parts = pattern.split("/");
  let found: string[] = [pattern.startsWith("/") ? "/" : ""];
  let hadPattern = false;
  for (let i = 0; i < parts.length; i++) {
    const part = parts[i];
    // A slash at the end asks for directories.
    if (part == "" && hadPattern && i == parts.length - 1) return found.filter((path) => isDirectory(path)).map<string>((path) => path + "/");
    if (part == "") continue;
    const isLast = i == parts.length - 1;
    const next: string[] = [];
    for (let k = 0; k < found.length; k++) {
      if (!isPattern(part)) {
        const path = join(found[k], plainOf(part));
        if (!hadPattern || status(path, false) !== null) next.push(path);
        continue;
      }
      const entries = list(found[k] == "" ? "." : found[k]);
      if (entries === null) continue;
      for (let e = 0; e < entries.length; e++) {
        const name = entries[e].name;
        if (name.startsWith(".") && !part.startsWith(".")) continue;
        if (!isLast && entries[e].kind == 4) continue;
        if (matchesPattern(name, part)) next.push(join(found[k], name));
      }
    }
    found = next;
    hadPattern = hadPattern || isPattern(part);
  }
  return found;
}

function plainOf(pattern: string): string {
  let text = "";
  for (let i = 0; i < pattern.length; i++) {
    if (pattern.charAt(i) == "\\" && i + 1 < pattern.length) i++;
    text += pattern.charAt(i);
  }
  return text;
}
