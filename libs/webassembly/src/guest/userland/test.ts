// test and [: conditions.
import { Command, complain, failWith, Given } from "dvos/command";
import { DIRECTORY, LINK, MAY_READ, MAY_RUN, MAY_WRITE, mayAccess, REGULAR, status } from "dvos/files";
import { isTerminal } from "dvos/terminal";
import { parseWhole } from "dvos/text";

const TRUE: i32 = 0;
const FALSE: i32 = 1;
const TROUBLE: i32 = 2;

const BINARY: string[] = ["=", "==", "!=", "<", ">", "-eq", "-ne", "-lt", "-le", "-gt", "-ge", "-nt", "-ot", "-ef"];
const UNARY: string[] = ["-n", "-z", "-e", "-f", "-d", "-s", "-L", "-h", "-r", "-w", "-x", "-t", "-c", "-b", "-p", "-S"];

class Condition {
  at: i32 = 0;
  isBroken: bool = false;

  constructor(private words: string[]) {}

  private word(ahead: i32 = 0): string {
    return this.at + ahead < this.words.length ? this.words[this.at + ahead] : "";
  }

  private fail(message: string): bool {
    if (!this.isBroken) complain(message);
    this.isBroken = true;
    return false;
  }

  either(): bool {
    let value = this.both();
    while (this.word() == "-o" && !this.isBroken) {
      this.at++;
      const other = this.both();
      value = value || other;
    }
    return value;
  }

  private both(): bool {
    let value = this.one();
    while (this.word() == "-a" && !this.isBroken) {
      this.at++;
      const other = this.one();
      value = value && other;
    }
    return value;
  }

  private one(): bool {
    const left = this.words.length - this.at;
    if (left <= 0) return this.fail("argument expected");
    const word = this.word();
    if (left >= 3 && BINARY.includes(this.word(1))) {
      this.at += 3;
      return this.binary(word, this.words[this.at - 2], this.words[this.at - 1]);
    }
    if (word == "!" && left > 1) {
      this.at++;
      return !this.one();
    }
    if (word == "(" && left > 1) {
      this.at++;
      const value = this.either();
      if (this.word() != ")") return this.fail("')' expected");
      this.at++;
      return value;
    }
    if (left >= 2 && UNARY.includes(word)) {
      this.at += 2;
      return this.unary(word, this.words[this.at - 1]);
    }
    this.at++;
    return word != "";
  }

  private number(text: string): i64 {
    const value = parseWhole(text.trim());
    if (value == i64.MIN_VALUE) this.fail("invalid integer '" + text + "'");
    return value;
  }

  private binary(a: string, operator: string, b: string): bool {
    if (operator == "=" || operator == "==") return a == b;
    if (operator == "!=") return a != b;
    if (operator == "<") return a < b;
    if (operator == ">") return a > b;
    if (operator == "-nt" || operator == "-ot" || operator == "-ef") {
      const first = status(a);
      const second = status(b);
      if (operator == "-ef") return first !== null && second !== null && first.isSameAs(second);
      if (first === null) return operator == "-ot" && second !== null;
      if (second === null) return operator == "-nt";
      return operator == "-nt" ? first.modified > second.modified : first.modified < second.modified;
    }
    const x = this.number(a);
    const y = this.number(b);
    if (operator == "-eq") return x == y;
    if (operator == "-ne") return x != y;
    if (operator == "-lt") return x < y;
    if (operator == "-le") return x <= y;
    return operator == "-gt" ? x > y : x >= y;
  }

  private unary(operator: string, word: string): bool {
    if (operator == "-n") return word != "";
    if (operator == "-z") return word == "";
    if (operator == "-t") return isTerminal(<i32>this.number(word));
    const found = status(word, operator != "-L" && operator != "-h");
    if (found === null) return false;
    if (operator == "-f") return found.kind == REGULAR;
    if (operator == "-d") return found.kind == DIRECTORY;
    if (operator == "-s") return found.size > 0;
    if (operator == "-L" || operator == "-h") return found.kind == LINK;
    if (operator == "-c") return found.kind == 2;
    if (operator == "-b") return found.kind == 1;
    if (operator == "-p") return found.kind == 0;
    if (operator == "-S") return found.kind == 5 || found.kind == 6;
    if (operator == "-r") return mayAccess(word, MAY_READ);
    if (operator == "-w") return mayAccess(word, MAY_WRITE);
    if (operator == "-x") return mayAccess(word, MAY_RUN);
    return true;
  }
}

function judge(words: string[]): i32 {
  if (words.length == 0) return FALSE;
  // By POSIX, this `!` applies to all three words, also `! A -o B`.
  if (words.length == 4 && words[0] == "!") {
    const inner = judge(words.slice(1));
    return inner == TROUBLE ? TROUBLE : inner == TRUE ? FALSE : TRUE;
  }
  const condition = new Condition(words);
  const value = condition.either();
  if (!condition.isBroken && condition.at < words.length) return failWith("unexpected argument '" + words[condition.at] + "'", TROUBLE);
  return condition.isBroken ? TROUBLE : value ? TRUE : FALSE;
}

const DETAILS = `
Of texts: -n TEXT, -z TEXT, A = B, A != B, A < B, A > B. Of numbers: A -eq B, -ne, -lt, -le, -gt, -ge.
Of files: -e there, -f a file, -d a directory, -L a link, -s not empty, -r -w -x readable, writable, executable,
A -nt B newer, A -ot B older, A -ef B the same. -t NUMBER: that descriptor is a terminal.
! not, -a and, -o or, ( ) together.
`;

export const test = new Command("test", "CONDITION", "tells by its exit code whether a condition holds", "", (given: Given): i32 => judge(given.operands), DETAILS).raw();

export const bracket = new Command("[", "CONDITION ]", "tells by its exit code whether a condition holds", "", (given: Given): i32 => {
  if (given.operands.length == 0 || given.operands.pop() != "]") return failWith("missing ']'", TROUBLE);
  return judge(given.operands);
}, DETAILS).raw();
