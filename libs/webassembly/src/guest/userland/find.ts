// find: files in a tree, by what is asked of them.
import { Command, complain, failWith, Given, misused, wholeNumber } from "dvos/command";
import { reason } from "dvos/errors";
import { DIRECTORY, list, REGULAR, removeDirectory, removeFile, status, Status } from "dvos/files";
import { out } from "dvos/output";
import { baseName, join } from "dvos/paths";
import { run } from "dvos/processes";
import { isDigit, parseWhole } from "dvos/text";
import { now, SECOND } from "dvos/time";
import { matchesPattern } from "./patterns";

/** A file that is being judged. */
class Found {
  isPruned: bool = false;

  constructor(public path: string, public status: Status, public depth: i32) {}
}

/** By the file types of WASI. */
const TYPE_LETTERS: string = "pbcdfssl";
const PATHS_BYTES_MOST: i32 = 50000;

/** The command of an `-exec`: for each file, or with a `+` for many at a time. */
class Execution {
  private gathered: string[] = [];
  private size: i32 = 0;

  constructor(private words: string[], private isForMany: bool) {}

  take(path: string): bool {
    if (!this.isForMany) {
      const words = this.words.slice(0);
      for (let i = 0; i < words.length; i++) words[i] = words[i].replaceAll("{}", path);
      return this.runs(words);
    }
    this.gathered.push(path);
    this.size += path.length + 1;
    if (this.size >= PATHS_BYTES_MOST) this.finish();
    return true;
  }

  finish(): void {
    if (this.gathered.length > 0 && !this.runs(this.words.concat(this.gathered))) code = 1;
    this.gathered = [];
    this.size = 0;
  }

  private runs(words: string[]): bool {
    const result = run(words);
    if (result == 126 || result == 127) complain("'" + words[0] + "': " + reason());
    return result == 0;
  }
}

/** A part of the expression: a test, an action, or several of them joined. */
class Term {
  left: Term | null = null;
  right: Term | null = null;
  text: string = "";
  number: i64 = 0;
  /** Of a number: -1 less, 0 exactly, 1 more. */
  sign: i32 = 0;
  execution: Execution | null = null;

  constructor(public name: string) {}

  private compares(value: i64): bool {
    return this.sign < 0 ? value < this.number : this.sign > 0 ? value > this.number : value == this.number;
  }

  holds(found: Found): bool {
    const name = this.name;
    const about = found.status;
    if (name == "and") return this.left!.holds(found) && this.right!.holds(found);
    if (name == "or") return this.left!.holds(found) || this.right!.holds(found);
    if (name == "!") return !this.left!.holds(found);
    if (name == "-name") return matchesPattern(baseName(found.path), this.text);
    if (name == "-iname") return matchesPattern(baseName(found.path).toLowerCase(), this.text.toLowerCase());
    if (name == "-path") return matchesPattern(found.path, this.text);
    if (name == "-type") return this.text.includes(TYPE_LETTERS.charAt(about.kind));
    if (name == "-empty") {
      if (about.kind != DIRECTORY) return about.kind == REGULAR && about.size == 0;
      const entries = list(found.path);
      return entries !== null && entries.length == 0;
    }
    if (name == "-size") return this.compares(this.text == "c" ? about.size : (about.size + this.unit - 1) / this.unit);
    if (name == "-mtime") return this.compares((now() - about.modified) / SECOND / 86400);
    if (name == "-mmin") return this.compares((now() - about.modified) / SECOND / 60 + (this.sign < 0 ? 0 : 1));
    if (name == "-newer") return about.modified > this.number;
    if (name == "-exec") return this.execution!.take(found.path);
    if (name == "-prune") found.isPruned = true;
    else if (name == "-print") out.line(found.path);
    else if (name == "-print0") {
      out.put(found.path);
      out.byte(0);
    } else if (name == "-delete") {
      if (found.path == ".") return true;
      if (about.isDirectory ? removeDirectory(found.path) : removeFile(found.path)) return true;
      code = failWith("cannot delete '" + found.path + "': " + reason());
      return false;
    }
    return true;
  }

  private get unit(): i64 {
    return this.text == "w" ? 2 : this.text == "k" ? 1024 : this.text == "M" ? 1048576 : this.text == "G" ? 1073741824 : 512;
  }
}

let code = 0;
let least = 0;
let most = i32.MAX_VALUE;
let isDeepFirst = false;
let acts = false;
let executions: Execution[] = [];

const PLAIN: string[] = ["-empty", "-prune", "-print", "-print0", "-delete", "-true"];
const WITH_TEXT: string[] = ["-name", "-iname", "-path", "-type"];
const WITH_NUMBER: string[] = ["-size", "-mtime", "-mmin"];

class Expression {
  at: i32 = 0;
  isBroken: bool = false;

  constructor(private words: string[]) {}

  private get word(): string {
    return this.at < this.words.length ? this.words[this.at] : "";
  }

  private fail(message: string): Term {
    if (!this.isBroken) complain(message);
    this.isBroken = true;
    return new Term("-true");
  }

  private joined(name: string, left: Term, right: Term): Term {
    const term = new Term(name);
    term.left = left;
    term.right = right;
    return term;
  }

  either(): Term {
    let term = this.both();
    while (!this.isBroken && (this.word == "-o" || this.word == "-or")) {
      this.at++;
      term = this.joined("or", term, this.both());
    }
    return term;
  }

  private both(): Term {
    let term = this.one();
    while (!this.isBroken && this.at < this.words.length && this.word != "-o" && this.word != "-or" && this.word != ")") {
      if (this.word == "-a" || this.word == "-and") this.at++;
      term = this.joined("and", term, this.one());
    }
    return term;
  }

  private one(): Term {
    const name = this.word;
    if (this.at >= this.words.length) return this.fail("an expression is missing");
    this.at++;
    if (name == "!" || name == "-not") {
      const term = new Term("!");
      term.left = this.one();
      return term;
    }
    if (name == "(") {
      const term = this.either();
      if (this.word != ")") return this.fail("')' is missing");
      this.at++;
      return term;
    }
    const term = new Term(name);
    if (PLAIN.includes(name)) {
      if (name != "-empty" && name != "-prune" && name != "-true") acts = true;
      if (name == "-delete") isDeepFirst = true;
      return term;
    }
    if (name == "-exec") {
      const start = this.at;
      while (this.word != ";" && !(this.word == "+" && this.words[this.at - 1] == "{}") && this.at < this.words.length) this.at++;
      if (this.word == "" || this.at == start) return this.fail("missing argument to '-exec'");
      const isForMany = this.word == "+";
      term.execution = new Execution(this.words.slice(start, isForMany ? this.at - 1 : this.at), isForMany);
      executions.push(term.execution!);
      this.at++;
      acts = true;
      return term;
    }
    if (name == "-depth") {
      isDeepFirst = true;
      return new Term("-true");
    }
    if (!WITH_TEXT.includes(name) && !WITH_NUMBER.includes(name) && name != "-newer" && name != "-maxdepth" && name != "-mindepth") {
      return this.fail(name.startsWith("-") ? "unknown predicate '" + name + "'" : "paths must precede expression: '" + name + "'");
    }
    if (this.at >= this.words.length) return this.fail("missing argument to '" + name + "'");
    term.text = this.words[this.at++];
    if (WITH_NUMBER.includes(name)) return this.numbered(term);
    if (name == "-type" && term.text.split(",").some((letter) => letter.length != 1 || !TYPE_LETTERS.includes(letter))) {
      return this.fail("unknown argument to -type: " + term.text);
    }
    if (name == "-newer") {
      const other = status(term.text, false);
      if (other === null) return this.fail("'" + term.text + "': " + reason());
      term.number = other.modified;
    } else if (name == "-maxdepth" || name == "-mindepth") {
      const depth = <i32>wholeNumber(term.text, "depth");
      if (depth < 0) this.isBroken = true;
      if (name == "-maxdepth") most = depth;
      else least = depth;
      return new Term("-true");
    }
    return term;
  }

  private numbered(term: Term): Term {
    let text = term.text;
    term.sign = text.startsWith("-") ? -1 : text.startsWith("+") ? 1 : 0;
    if (term.sign != 0) text = text.substring(1);
    term.text = "";
    if (text != "" && !isDigit(text.charCodeAt(text.length - 1))) {
      term.text = text.charAt(text.length - 1);
      text = text.substring(0, text.length - 1);
    }
    term.number = parseWhole(text);
    if (term.number < 0 || !(term.name == "-size" ? "bcwkMG" : "").includes(term.text)) return this.fail("invalid argument to '" + term.name + "'");
    return term;
  }
}

function walk(path: string, depth: i32, expression: Term): void {
  const about = status(path, false);
  if (about === null) {
    code = failWith("'" + path + "': " + reason());
    return;
  }
  const found = new Found(path, about, depth);
  if (!isDeepFirst) judge(found, expression);
  if (about.isDirectory && !found.isPruned && depth < most) {
    const entries = list(path);
    if (entries === null) {
      code = failWith("'" + path + "': " + reason());
    } else for (let i = 0; i < entries.length; i++) walk(join(path, entries[i].name), depth + 1, expression);
  }
  if (isDeepFirst) judge(found, expression);
}

function judge(found: Found, expression: Term): void {
  if (found.depth >= least && expression.holds(found) && !acts) out.line(found.path);
}

export const find = new Command("find", "[PATH...] [EXPRESSION]", "finds files in directories and all below them", "", (given: Given): i32 => {
  code = 0;
  least = 0;
  most = i32.MAX_VALUE;
  isDeepFirst = false;
  acts = false;
  executions = [];
  const words = given.operands;
  const paths: string[] = [];
  while (words.length > 0 && !words[0].startsWith("-") && words[0] != "!" && words[0] != "(") paths.push(words.shift());
  if (paths.length == 0) paths.push(".");
  const expression = new Expression(words);
  const term = words.length == 0 ? new Term("-true") : expression.either();
  if (!expression.isBroken && expression.at < words.length) return failWith("unexpected '" + words[expression.at] + "'");
  if (expression.isBroken) return 1;
  if (words.includes("-delete") && words.includes("-prune") && !words.includes("-depth")) return misused("-delete implies -depth, with which -prune protects nothing");
  for (let i = 0; i < paths.length; i++) walk(paths[i], 0, term);
  for (let i = 0; i < executions.length; i++) executions[i].finish();
  return code;
}, `
-name PATTERN, -iname, -path PATTERN   by name, as the shell matches names
-type f|d|l|c                          files, directories, links, devices
-size N[ckMG], -empty                  by size: N exactly, +N more, -N less
-mtime DAYS, -mmin MINUTES             by the time since the last change, +N and -N as above
-newer FILE                            changed later than FILE
-maxdepth N, -mindepth N, -prune       how deep to look
-print, -print0, -delete               what to do; -print when nothing is said
-exec COMMAND... {} ;                  runs the command with each file; with + instead of ; with many at a time
! not, -o or, ( ) together.
`).raw();
