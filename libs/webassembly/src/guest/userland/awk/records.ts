// Records, and the fields that they are split into when somebody asks for them.
import { Input } from "dvos/input";
import { Regex } from "dvos/regex";
import { charactersOf, isSpace, joined } from "dvos/text";
import { regexOf } from "./parser";
import { CONVFMT, FS, OFS, RS } from "./syntax";
import { nothing, ofInput, Value } from "./value";

/** A variable. As a function's parameter it has the elements of the one that was given. */
export class Cell {
  value: Value = nothing;
  private own: Map<string, Value> | null = null;

  constructor(private origin: Cell | null = null) {
    if (origin !== null) this.value = origin.value;
  }

  get elements(): Map<string, Value> {
    if (this.own === null) this.own = this.origin !== null ? this.origin!.elements : new Map<string, Value>();
    return this.own!;
  }
}

const regexes: Map<string, Regex> = new Map();

/** Patterns that are made while the program runs are read once. */
export function dynamicRegex(pattern: string): Regex {
  if (!regexes.has(pattern)) regexes.set(pattern, regexOf(pattern, 0));
  return regexes.get(pattern);
}

function byBlanks(text: string): string[] {
  const parts: string[] = [];
  let at = 0;
  while (at < text.length) {
    const start = at;
    while (at < text.length && !isSpace(text.charCodeAt(at))) at++;
    if (at > start) parts.push(text.substring(start, at));
    else at++;
  }
  return parts;
}

export function byRegex(text: string, regex: Regex): string[] {
  const parts: string[] = [];
  let start = 0;
  let from = 0;
  while (from <= text.length && regex.matches(text, from)) {
    if (regex.places[1] == regex.places[0]) {
      from = regex.places[0] + 1;
      continue;
    }
    parts.push(text.substring(start, regex.places[0]));
    start = from = regex.places[1];
  }
  parts.push(text.substring(start));
  return parts;
}

/** As `FS` says: a blank for any number of them, one character for itself, more for a regular expression, nothing for each character. */
export function split(text: string, separator: string): string[] {
  if (text == "") return [];
  if (separator == " ") return byBlanks(text);
  if (separator == "") return charactersOf(text);
  return separator.length < 2 ? text.split(separator) : byRegex(text, dynamicRegex(separator));
}

/** `$0` and its fields. Each is made of the other only when it is needed. */
export class Record {
  private text: string = "";
  private fields: Value[] = [];
  private isSplit: bool = true;
  private isJoined: bool = true;
  /** FS as it was when the record was set, and OFS as it was when a field was. */
  private separator: string = " ";
  private joint: string = " ";

  constructor(private globals: Cell[]) {}

  private textOf(slot: i32): string {
    return this.globals[slot].value.asText("%.6g");
  }

  set(text: string): void {
    this.text = text;
    this.separator = this.textOf(FS);
    this.isSplit = false;
    this.isJoined = true;
  }

  private split(): void {
    if (this.isSplit) return;
    let separator = this.separator;
    // In paragraphs the end of a line parts fields, too.
    if (separator != " " && this.textOf(RS) == "") separator = (separator.length > 1 ? separator : separator == "^" ? "\\^" : "[" + separator + "]") + "|\n";
    const parts = split(this.text, separator);
    this.fields = new Array<Value>(parts.length);
    for (let i = 0; i < parts.length; i++) this.fields[i] = ofInput(parts[i]);
    this.isSplit = true;
  }

  get whole(): string {
    if (!this.isJoined) {
      const parts = new Array<string>(this.fields.length);
      for (let i = 0; i < parts.length; i++) parts[i] = this.fields[i].asText(this.textOf(CONVFMT));
      this.text = joined(parts, this.joint);
      this.isJoined = true;
    }
    return this.text;
  }

  get count(): i32 {
    this.split();
    return this.fields.length;
  }

  set count(count: i32) {
    this.split();
    while (this.fields.length < count) this.fields.push(ofInput(""));
    this.fields.length = count;
    this.joint = this.textOf(OFS);
    this.isJoined = false;
  }

  field(number: i32): Value {
    if (number == 0) return ofInput(this.whole);
    this.split();
    return number <= this.fields.length ? this.fields[number - 1] : ofInput("");
  }

  setField(number: i32, value: Value): void {
    if (number == 0) {
      this.set(value.asText(this.textOf(CONVFMT)));
      return;
    }
    this.split();
    if (number > this.fields.length) this.count = number;
    this.fields[number - 1] = value;
    this.joint = this.textOf(OFS);
    this.isJoined = false;
  }
}

/** Of inputs that were split by a regular expression: the records that are left, the next one last. */
const pending: Map<Input, string[]> = new Map();

function nextByRegex(input: Input, separator: string): string | null {
  if (!pending.has(input)) {
    const lines: string[] = [];
    for (let line = input.line(); line !== null; line = input.line()) lines.push(input.isWhole ? line + "\n" : line);
    const records = byRegex(joined(lines, ""), dynamicRegex(separator));
    if (records[records.length - 1] == "") records.pop();
    pending.set(input, records.reverse());
  }
  if (pending.get(input).length > 0) return pending.get(input).pop();
  pending.delete(input);
  return null;
}

/** The next record as `RS` says: up to that character or regular expression, or when it is empty a paragraph. Null at the end. */
export function nextRecord(input: Input, separator: string): string | null {
  if (separator.length > 1 || separator.charCodeAt(0) > 127) return nextByRegex(input, separator);
  if (separator != "") return input.line(separator.charCodeAt(0) & 255);
  let line = input.line();
  while (line !== null && line == "") line = input.line();
  if (line === null) return null;
  let paragraph: string = line;
  for (line = input.line(); line !== null && line != ""; line = input.line()) paragraph += "\n" + line;
  return paragraph;
}
