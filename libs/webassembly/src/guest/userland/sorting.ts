// sort, uniq: lines in order, and lines that are the same.
import { Command, complainOf, failWith, Given, misused, wholeNumber } from "dvos/command";
import { close, open, REPLACE } from "dvos/files";
import { out, Output } from "dvos/output";
import { Regex } from "dvos/regex";
import { isDigit, isSpace } from "dvos/text";
import { closeInput, hasTooMany, openInput, orStandardInput } from "./inputs";
import { compareBy, compareTexts } from "./orderings";

/** One `-k START[.UNIT][LETTERS][,END[.UNIT][LETTERS]]`; without `-k` the whole line. */
class Key {
  field: i32 = 1;
  unit: i32 = 1;
  lastField: i32 = 0;
  lastUnit: i32 = 0;
  letters: string = "";
  /** A `b` counts only for the end that it is written at. */
  skipsAtStart: bool = false;
  skipsAtEnd: bool = false;

  constructor(text: string) {
    if (text != "") {
      const ends = text.split(",");
      const start = this.numbers(ends[0]);
      this.skipsAtStart = ends[0].includes("b");
      this.field = start[0];
      this.unit = max(start[1], 1);
      if (ends.length > 1) {
        const end = this.numbers(ends[1]);
        this.skipsAtEnd = ends[1].includes("b");
        this.lastField = end[0];
        this.lastUnit = end[1];
      }
    }
  }

  private numbers(text: string): i32[] {
    const found: i32[] = [0, 0];
    let which = 0;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (isDigit(code)) found[which] = found[which] * 10 + code - 48;
      else if (code == 46) which = 1;
      else this.letters += text.charAt(i);
    }
    return found;
  }

  private startOf(line: string, field: i32, skips: bool): i32 {
    const start = fieldStart(line, field);
    return skips || (ignoresBlanks && this.letters == "") ? skipBlanks(line, start) : start;
  }

  of(line: string): string {
    const start = min(this.startOf(line, this.field, this.skipsAtStart) + this.unit - 1, line.length);
    if (this.lastField == 0) return line.substring(start);
    const end = this.lastUnit == 0
      ? fieldEnd(line, this.lastField)
      : min(this.startOf(line, this.lastField, this.skipsAtEnd) + this.lastUnit, line.length);
    return end <= start ? "" : line.substring(start, end);
  }
}

let separator = "";
let ignoresBlanks = false;
let keys: Key[] = [];
let letters = "";

function skipBlanks(line: string, from: i32): i32 {
  while (from < line.length && (line.charCodeAt(from) == 32 || line.charCodeAt(from) == 9)) from++;
  return from;
}

function fieldEnd(line: string, field: i32): i32 {
  let at = 0;
  for (let i = 0; i < field && at < line.length; i++) {
    if (separator != "") {
      if (i > 0) at++;
      const next = line.indexOf(separator, at);
      at = next < 0 ? line.length : next;
    } else {
      at = skipBlanks(line, at);
      while (at < line.length && line.charCodeAt(at) != 32 && line.charCodeAt(at) != 9) at++;
    }
  }
  return at;
}

function fieldStart(line: string, field: i32): i32 {
  if (field <= 1) return 0;
  const end = fieldEnd(line, field - 1);
  return separator != "" ? min(end + 1, line.length) : end;
}

function compareKeys(a: string, b: string): i32 {
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i];
    const order = compareBy(key.of(a), key.of(b), key.letters == "" ? letters : key.letters);
    if (order != 0) return order;
  }
  return 0;
}

/** Lines whose keys are the same are ordered as a whole. */
function compareLines(a: string, b: string): i32 {
  const order = compareKeys(a, b);
  if (order != 0 || letters.includes("s") || letters.includes("u")) return order;
  return letters.includes("r") ? compareTexts(b, a) : compareTexts(a, b);
}

/** Merge sort: keeps the order of what is equal. */
function sortLines(lines: string[]): string[] {
  let from = lines;
  let to = new Array<string>(lines.length);
  for (let width = 1; width < lines.length; width *= 2) {
    for (let start = 0; start < lines.length; start += 2 * width) {
      const middle = min(start + width, lines.length);
      const end = min(start + 2 * width, lines.length);
      let left = start;
      let right = middle;
      for (let i = start; i < end; i++) {
        const takesLeft = right >= end || (left < middle && compareLines(from[left], from[right]) <= 0);
        to[i] = takesLeft ? from[left++] : from[right++];
      }
    }
    const other = from;
    from = to;
    to = other;
  }
  return from;
}

function check(lines: string[], name: string): i32 {
  for (let i = 1; i < lines.length; i++) {
    const order = compareLines(lines[i - 1], lines[i]);
    if (order < 0 || (order == 0 && !letters.includes("u"))) continue;
    return failWith(name + ":" + (i + 1).toString() + ": disorder: " + lines[i]);
  }
  return 0;
}

export const sort = new Command("sort", "[-nru] [-k KEY] [-t CHARACTER] [FILE...]", "sorts lines", `
  -n, --numeric-sort  compares numbers
  -h, --human-numeric-sort  compares numbers with K, M, G behind them
  -g, --general-numeric-sort  compares numbers that may have an exponent
  -r, --reverse  the greatest first
  -u, --unique  prints only the first of equal lines
  -f, --ignore-case  a and A are the same
  -b, --ignore-leading-blanks  does not look at blanks in front
  -s, --stable  leaves lines with equal keys as they were
  -k, --key KEY  compares from field START on: START[.CHARACTER][bfghnr][,END[.CHARACTER]]
  -t, --field-separator CHARACTER  parts fields; otherwise blanks do
  -c, --check  only tells whether the lines are in order
  -o, --output FILE  writes to FILE, which may be one of those read
`, (given: Given): i32 => {
  letters = "";
  keys = [];
  for (let i = 0; i < given.keys.length; i++) if (given.values[i] == "" && given.keys[i] != "c") letters += given.keys[i];
  separator = given.text("t", "");
  if (separator == "\\0") separator = "\0";
  if (given.has("t") && separator.length != 1) return misused("the separator must be one character: '" + separator + "'");
  if (<i32>given.has("n") + <i32>given.has("g") + <i32>given.has("h") > 1) return misused("-n, -g and -h exclude each other");
  if (given.has("c") && (given.has("o") || given.operands.length > 1)) return misused("-c checks one file and writes none");
  ignoresBlanks = letters.includes("b");
  const wanted = given.all("k");
  for (let i = 0; i < wanted.length; i++) {
    const key = new Key(wanted[i]);
    if (key.field == 0) return failWith("field number is zero: invalid field specification '" + wanted[i] + "'", 2);
    if (!new Regex("^[0-9]+([.][1-9][0-9]*)?[bfghnr]*(,[1-9][0-9]*([.][0-9]+)?[bfghnr]*)?$", true).matches(wanted[i])) {
      return misused("invalid key '" + wanted[i] + "'; its options are b, f, g, h, n and r");
    }
    keys.push(key);
  }
  if (keys.length == 0) keys.push(new Key(""));
  const lines: string[] = [];
  const names = orStandardInput(given.operands);
  for (let i = 0; i < names.length; i++) {
    const input = openInput(names[i]);
    if (input === null) return 2;
    for (let line = input.line(); line !== null; line = input.line()) lines.push(line);
    if (closeInput(input, names[i]) != 0) return 2;
  }
  if (given.has("c")) return check(lines, names[0]);
  const sorted = sortLines(lines);
  const target = given.value("o");
  let to = out;
  if (target !== null) {
    const fd = open(target, REPLACE);
    if (fd < 0) return complainOf(target) + 1;
    to = new Output(fd);
  }
  for (let i = 0; i < sorted.length; i++) {
    if (i > 0 && letters.includes("u") && compareKeys(sorted[i - 1], sorted[i]) == 0) continue;
    to.line(sorted[i]);
  }
  to.flush();
  if (to != out) close(to.fd);
  return 0;
}).misusedAs(2);

/** What `-f`, `-s`, `-w` and `-i` leave of a line. */
function comparable(line: string, fields: i32, skipped: i32, width: i32, ignoresCase: bool): string {
  let at = 0;
  for (let i = 0; i < fields; i++) {
    at = skipBlanks(line, at);
    while (at < line.length && !isSpace(line.charCodeAt(at))) at++;
  }
  at = min(at + skipped, line.length);
  const part = width < 0 ? line.substring(at) : line.substring(at, min(at + width, line.length));
  return ignoresCase ? part.toLowerCase() : part;
}

function putGroup(line: string, count: i32, given: Given): void {
  if (count > 1 ? given.has("u") : given.has("d")) return;
  out.line(given.has("c") ? count.toString().padStart(7) + " " + line : line);
}

export const uniq = new Command("uniq", "[-cdiu] [INPUT [OUTPUT]]", "prints each of the equal lines that follow one another once", `
  -c, --count  tells how many there were
  -d, --repeated  only lines that were there more than once
  -u, --unique  only lines that were there once
  -i, --ignore-case  a and A are the same
  -f, --skip-fields COUNT  does not compare the first COUNT words
  -s, --skip-chars COUNT  does not compare the first COUNT characters
  -w, --check-chars COUNT  compares no more than COUNT characters
`, (given: Given): i32 => {
  if (hasTooMany(given.operands, 2)) return 1;
  const fields = <i32>wholeNumber(given.text("f", "0"), "number of fields to skip");
  const skipped = <i32>wholeNumber(given.text("s", "0"), "number of bytes to skip");
  const width = given.has("w") ? <i32>wholeNumber(given.text("w", ""), "number of bytes to compare") : -1;
  if (fields < 0 || skipped < 0 || (given.has("w") && width < 0)) return 1;
  const name = given.operands.length > 0 ? given.operands[0] : "-";
  const input = openInput(name);
  if (input === null) return 1;
  const before = out.fd;
  if (given.operands.length > 1 && given.operands[1] != "-") {
    const fd = open(given.operands[1], REPLACE);
    if (fd < 0) return complainOf(given.operands[1]);
    out.flush();
    out.fd = fd;
  }
  let first = "";
  let firstPart = "";
  let count = 0;
  for (let line = input.line(); line !== null; line = input.line()) {
    const part = comparable(line, fields, skipped, width, given.has("i"));
    if (count > 0 && part == firstPart) {
      count++;
      continue;
    }
    if (count > 0) putGroup(first, count, given);
    first = line;
    firstPart = part;
    count = 1;
  }
  if (count > 0) putGroup(first, count, given);
  out.flush();
  if (out.fd != before) close(out.fd);
  out.fd = before;
  return closeInput(input, name);
});
