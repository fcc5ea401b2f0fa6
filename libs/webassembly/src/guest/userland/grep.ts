// grep: lines that match a pattern.
import { Command, complain, failWith, Given, misused, wholeNumber } from "dvos/command";
import { reason } from "dvos/errors";
import { DIRECTORY, Entry, isDirectory, LINK, list, REGULAR } from "dvos/files";
import { Input } from "dvos/input";
import { out } from "dvos/output";
import { baseName, join } from "dvos/paths";
import { Regex } from "dvos/regex";
import { isWordAt } from "dvos/regex-parser";
import { closeInput, Inputs, openInput, orStandardInput } from "./inputs";
import { matchesPattern } from "./patterns";

const FOUND: i32 = 0;
const NOTHING: i32 = 1;
const TROUBLE: i32 = 2;

class Search {
  patterns: Regex[] = [];
  putsNames: bool = false;
  hasFound: bool = false;
  hasFailed: bool = false;
  hasPrinted: bool = false;
  before: i32 = 0;
  after: i32 = 0;
  most: i64 = i64.MAX_VALUE;

  constructor(public given: Given) {}

  /** Also tries shorter matches at the same place, which `places` then tells. */
  private isWordMatch(pattern: Regex, line: string): bool {
    const first = pattern.places[0];
    if (isWordAt(line, first - 1)) return false;
    for (let end = pattern.places[1]; isWordAt(line, end); end = pattern.places[1]) {
      if (end == first || !pattern.matches(line.substring(0, end - 1), first) || pattern.places[0] != first) {
        pattern.places[0] = first;
        return false;
      }
    }
    return true;
  }

  /** The first match of any pattern from `from` on. */
  find(line: string, from: i32): Regex | null {
    let best: Regex | null = null;
    for (let i = 0; i < this.patterns.length; i++) {
      const pattern = this.patterns[i];
      let at = from;
      let isFound = pattern.matches(line, at);
      if (this.given.has("x")) isFound = isFound && pattern.places[0] == 0 && pattern.places[1] == line.length;
      else if (this.given.has("w")) {
        while (isFound && !this.isWordMatch(pattern, line)) {
          at = pattern.places[0] + 1;
          isFound = at <= line.length && pattern.matches(line, at);
        }
      }
      if (!isFound) continue;
      if (best === null || pattern.places[0] < best.places[0] || (pattern.places[0] == best.places[0] && pattern.places[1] > best.places[1])) best = pattern;
    }
    return best;
  }

  private start(name: string, number: i64, mark: string): void {
    if (this.putsNames) out.put(name + mark);
    if (this.given.has("n")) out.put(number.toString() + mark);
  }

  private putParts(name: string, number: i64, line: string): void {
    for (let at = 0; at <= line.length; ) {
      const match = this.find(line, at);
      if (match === null) return;
      if (match.places[1] > match.places[0]) {
        this.start(name, number, ":");
        out.line(line.substring(match.places[0], match.places[1]));
        at = match.places[1];
      } else at = match.places[0] + 1;
    }
  }

  read(input: Input, name: string): void {
    const given = this.given;
    const isQuiet = given.has("q");
    const onlyCounts = given.has("c") || given.has("l") || given.has("L");
    const held: string[] = [];
    let count: i64 = 0;
    let number: i64 = 0;
    let lastPut: i64 = 0;
    let owed = 0;
    while (count < this.most || owed > 0) {
      const line = input.line();
      if (line === null) break;
      number++;
      const isWanted = count < this.most && (this.find(line, 0) !== null) != given.has("v");
      if (!isWanted) {
        if (owed > 0) {
          this.start(name, number, "-");
          out.line(line);
          lastPut = number;
          owed--;
        } else if (this.before > 0) {
          held.push(line);
          if (held.length > this.before) held.shift();
        }
        continue;
      }
      count++;
      if (isQuiet) break;
      if (onlyCounts) {
        if (!given.has("c")) break;
        continue;
      }
      if (given.has("o")) {
        if (!given.has("v")) this.putParts(name, number, line);
        continue;
      }
      if (given.lastOf("ABC") != "" && (lastPut > 0 ? number - held.length > lastPut + 1 : this.hasPrinted)) out.line("--");
      this.hasPrinted = true;
      for (let i = 0; i < held.length; i++) {
        this.start(name, number - held.length + i, "-");
        out.line(held[i]);
      }
      held.length = 0;
      this.start(name, number, ":");
      out.line(line);
      lastPut = number;
      owed = this.after;
    }
    if (count > 0) this.hasFound = true;
    if (isQuiet) return;
    if (given.lastOf("lL") == "l") {
      if (count > 0) out.line(name);
    } else if (given.has("L")) {
      if (count == 0) out.line(name);
    } else if (given.has("c")) out.line((this.putsNames ? name + ":" : "") + count.toString());
  }

  search(path: string): void {
    if (path != "-" && isDirectory(path)) {
      if (isRecursive(this.given)) this.searchTree(path);
      else this.fail(path + ": Is a directory");
      return;
    }
    if (path != "-" && !isIncluded(baseName(path), this.given)) return;
    const input = openInput(path, this.given.has("s"));
    if (input === null) {
      this.hasFailed = true;
      return;
    }
    this.read(input, path == "-" ? "(standard input)" : path);
    if (closeInput(input, path) != 0) this.hasFailed = true;
  }

  private fail(message: string): void {
    if (!this.given.has("s")) complain(message);
    this.hasFailed = true;
  }

  private searchTree(path: string): void {
    const entries = list(path);
    if (entries === null) {
      this.fail(path + ": " + reason());
      return;
    }
    for (let i = 0; i < entries.length; i++) {
      if (isSearched(entries[i], this.given)) this.search(path == "." && !this.given.operands.includes(".") ? entries[i].name : join(path, entries[i].name));
    }
  }
}

function matchesAny(name: string, patterns: string[]): bool {
  for (let i = 0; i < patterns.length; i++) if (matchesPattern(name, patterns[i])) return true;
  return false;
}

function isSearched(entry: Entry, given: Given): bool {
  return entry.kind == DIRECTORY || entry.kind == REGULAR || (entry.kind == LINK && given.has("R"));
}

function isIncluded(name: string, given: Given): bool {
  return (!given.has("include") || matchesAny(name, given.all("include"))) && !matchesAny(name, given.all("exclude"));
}

function isRecursive(given: Given): bool {
  return given.has("r") || given.has("R");
}

/** The text as a pattern that matches nothing else. */
function quoted(text: string): string {
  let pattern = "";
  for (let i = 0; i < text.length; i++) pattern += ("\\.*[]^$+?(){}|".includes(text.charAt(i)) ? "\\" : "") + text.charAt(i);
  return pattern;
}

export const grep = new Command("grep", "[-E | -F] [OPTION...] PATTERN [FILE...]", "prints the lines that match a pattern", `
  -E, --extended-regexp  + ? | ( ) { } mean something without a backslash
  -F, --fixed-strings  the pattern is plain text
  -G, --basic-regexp  the pattern is basic, as without an option
  -e, --regexp PATTERN  a pattern; several may be given
  -f, --file FILE  a pattern for each line of FILE
  -i, --ignore-case  a and A are the same
  -v, --invert-match  the lines that do not match
  -w, --word-regexp  only whole words
  -x, --line-regexp  only whole lines
  -c, --count  how many lines, for each file
  -l, --files-with-matches  only the names of files with such lines
  -L, --files-without-match  only the names of files without
  -q, --quiet  prints nothing: the exit code tells
  -s, --no-messages  says nothing of files that cannot be read
  -n, --line-number  with their numbers
  -o, --only-matching  only what matches
  -h, --no-filename  never with the files' names
  -H, --with-filename  always with the files' names
  -r, --recursive  all files in the directories
  -R, --dereference-recursive  the same, and follows links
  --include NAMES  in directories, only files with such names: '*.c'
  --exclude NAMES  no files with such names
  -m, --max-count COUNT  no more than COUNT lines of a file
  -A, --after-context COUNT  with COUNT lines after each
  -B, --before-context COUNT  with COUNT lines before each
  -C, -NUMBER, --context COUNT  with COUNT lines before and after each
`, (given: Given): i32 => {
  if (<i32>given.has("E") + <i32>given.has("F") + <i32>given.has("G") > 1) return misused("conflicting matchers specified");
  let texts = given.all("e");
  const files = new Inputs(given.all("f"));
  for (let input = files.next(); input !== null; input = files.next()) {
    for (let line = input.line(); line !== null; line = input.line()) texts.push(line);
  }
  if (files.code != 0) return TROUBLE;
  if (texts.length == 0 && !given.has("f")) {
    if (given.operands.length == 0) return failWith("a pattern is missing; see grep --help", TROUBLE);
    texts = [given.operands.shift()];
  }
  const search = new Search(given);
  for (let i = 0; i < texts.length; i++) {
    const lines = texts[i].split("\n");
    for (let k = 0; k < lines.length; k++) {
      const isPlain = given.has("F");
      const regex = new Regex(isPlain ? quoted(lines[k]) : lines[k], isPlain || given.has("E"), given.has("i"));
      if (regex.error != "") return failWith(regex.error, TROUBLE);
      search.patterns.push(regex);
    }
  }
  const both = given.text("C", "0");
  search.before = <i32>wholeNumber(given.text("B", both), "context length argument");
  search.after = <i32>wholeNumber(given.text("A", both), "context length argument");
  if (given.has("m")) search.most = wholeNumber(given.text("m", ""), "max count");
  if (search.before < 0 || search.after < 0 || search.most < 0) return TROUBLE;
  const descends = isRecursive(given);
  const names = given.operands.length == 0 && descends ? ["."] : orStandardInput(given.operands);
  search.putsNames = given.lastOf("hH") == "H" || (!given.has("h") && (names.length > 1 || (descends && isDirectory(names[0]))));
  for (let i = 0; i < names.length; i++) search.search(names[i]);
  if (search.hasFound && given.has("q")) return FOUND;
  return search.hasFailed ? TROUBLE : search.hasFound ? FOUND : NOTHING;
}).misusedAs(TROUBLE);
