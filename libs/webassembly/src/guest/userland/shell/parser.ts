// Reads scripts by the grammar of POSIX (2.10). Words keep their quotes: expansion.ts resolves them when they are used.
import { isDigit, isWordUnit } from "dvos/text";
import {
  AND, CASE, FOR, FUNCTION, GROUP, IF, LIST, Node, OR, PIPELINE, Redirection, SIMPLE, SUBSHELL, WHILE,
} from "./syntax";

const RESERVED: string[] = [
  "if", "then", "elif", "else", "fi", "while", "until", "do", "done", "for", "in", "case", "esac", "{", "}", "!",
];
const OPERATORS: string[] = ["&&", "||", ";;", "<<-", "<<", ">>", "<&", ">&", "<>", ">|", "&", ";", "|", "<", ">", "(", ")", "\n"];

export function isName(text: string): bool {
  if (text == "" || isDigit(text.charCodeAt(0))) return false;
  for (let i = 0; i < text.length; i++) if (!isWordUnit(text.charCodeAt(i))) return false;
  return true;
}

export class Parser {
  error: string = "";
  /** The text ends in the middle of something: with more lines it may become right. */
  isIncomplete: bool = false;
  at: i32 = 0;
  aliases: Map<string, string> = new Map();
  /** Here-documents that begin behind this line, and the words that end them. */
  private awaited: Redirection[] = [];
  private depth: i32 = 0;
  /** The word that was read last. */
  private seenAt: i32 = -1;
  private seenEnd: i32 = -1;
  /** Lines up to a place that is behind. */
  private lines: i32 = 1;
  private countedTo: i32 = 0;
  /** Aliases that are being read: none is replaced within itself. */
  private aliasEnd: i32 = 0;
  private usedAliases: string[] = [];

  constructor(public text: string) {}

  // --- tokens ---

  private get unit(): i32 {
    return this.at < this.text.length ? this.text.charCodeAt(this.at) : -1;
  }

  private fail(message: string): void {
    if (this.error == "") this.error = message;
  }

  private unexpected(): void {
    this.skipBlanks();
    if (this.unit < 0) {
      this.isIncomplete = true;
      this.fail("unexpected end of file");
      return;
    }
    const operator = this.operator();
    this.fail("syntax error near unexpected `" + (operator == "\n" ? "newline" : operator != "" ? operator : this.peekWord()) + "'");
  }

  private unfinished(what: string): void {
    this.isIncomplete = true;
    this.fail("unterminated " + what);
  }

  private skipBlanks(): void {
    for (;;) {
      const unit = this.unit;
      if (unit == 32 || unit == 9) this.at++;
      else if (unit == 92 && this.at + 1 < this.text.length && this.text.charCodeAt(this.at + 1) == 10) this.at += 2;
      else if (unit == 35) while (this.unit >= 0 && this.unit != 10) this.at++;
      else return;
    }
  }

  /** The operator that comes next, or "". */
  private operator(): string {
    this.skipBlanks();
    for (let i = 0; i < OPERATORS.length; i++) if (this.text.startsWith(OPERATORS[i], this.at)) return OPERATORS[i];
    return "";
  }

  private takes(operator: string): bool {
    if (this.operator() != operator) return false;
    this.at += operator.length;
    if (operator == "\n") this.readDocuments();
    return true;
  }

  private skipLines(): void {
    while (this.error == "" && this.takes("\n")) {}
  }

  /** The word that comes next, without taking it. */
  private peekWord(): string {
    this.skipBlanks();
    const start = this.at;
    const word = this.word();
    this.at = start;
    return word;
  }

  /** A word as it is written; "" when an operator or the end comes next. */
  private word(): string {
    this.skipBlanks();
    const start = this.at;
    // It is looked at many times before it is taken.
    if (start == this.seenAt) {
      this.at = this.seenEnd;
      return this.text.substring(start, this.seenEnd);
    }
    while (this.error == "") {
      const unit = this.unit;
      if (unit < 0 || unit == 32 || unit == 9 || "\n;&|<>()".includes(String.fromCharCode(unit))) break;
      this.skipPart();
    }
    this.seenAt = start;
    this.seenEnd = this.at;
    return this.text.substring(start, this.at);
  }

  /** One unit, or all that belongs together by quotes, braces and parentheses. */
  private skipPart(): void {
    const unit = this.unit;
    this.at++;
    if (unit == 92) this.at = min(this.at + 1, this.text.length);
    else if (unit == 39) {
      const end = this.text.indexOf("'", this.at);
      if (end < 0) this.unfinished("quoted string");
      this.at = end < 0 ? this.text.length : end + 1;
    } else if (unit == 34) this.skipUntil(34, "quoted string");
    else if (unit == 96) {
      while (this.unit >= 0 && this.unit != 96) this.at += this.unit == 92 ? 2 : 1;
      if (this.unit < 0) this.unfinished("backquote");
      this.at++;
    } else if (unit == 36) this.skipDollar();
  }

  /** Up to a closing quote or brace. */
  private skipUntil(end: i32, what: string): void {
    while (this.error == "") {
      if (this.unit < 0) {
        this.unfinished(what);
        return;
      }
      if (this.unit == end) {
        this.at++;
        return;
      }
      // Within double quotes single ones mean nothing.
      if (this.unit == 39 && end == 34) this.at++;
      else this.skipPart();
    }
  }

  private skipDollar(): void {
    if (this.unit == 123) {
      this.at++;
      this.skipUntil(125, "`${'");
    } else if (this.text.startsWith("((", this.at)) {
      const end = arithmeticEnd(this.text, this.at + 2);
      if (end < 0) this.unfinished("`$(('");
      this.at = end < 0 ? this.text.length : end;
    } else if (this.unit == 40) {
      const inner = new Parser(this.text);
      inner.at = this.at + 1;
      inner.depth = this.depth + 1;
      inner.list(true);
      if (inner.error == "" && !inner.takes(")")) inner.unexpected();
      if (inner.error != "") {
        this.isIncomplete = inner.isIncomplete;
        this.fail(inner.error);
      }
      this.at = inner.at;
    }
  }

  /** The place of the parenthesis that ends the commands which begin at `from`. */
  endOfCommand(from: i32): i32 {
    this.at = from;
    this.list(true);
    this.skipBlanks();
    return this.at;
  }

  /** The place of the brace that ends what begins at `from`. */
  endOfBraces(from: i32): i32 {
    this.at = from;
    this.skipUntil(125, "`${'");
    return this.at - 1;
  }

  private readDocuments(): void {
    for (let i = 0; i < this.awaited.length && this.error == ""; i++) {
      const document = this.awaited[i];
      const end = unquoted(document.target);
      const stripsTabs = document.operator == "<<-";
      for (;;) {
        if (this.at >= this.text.length) {
          this.unfinished("here-document");
          break;
        }
        let next = this.text.indexOf("\n", this.at);
        if (next < 0) next = this.text.length;
        let line = this.text.substring(this.at, next);
        this.at = min(next + 1, this.text.length);
        if (stripsTabs) while (line.startsWith("\t")) line = line.substring(1);
        if (line == end) break;
        document.text += line + "\n";
      }
    }
    this.awaited.length = 0;
  }

  // --- grammar ---

  /** All that there is up to the end of the line, or null when nothing is left. */
  nextLine(): Node | null {
    this.skipLines();
    this.skipBlanks();
    if (this.error != "" || this.unit < 0) return null;
    const list = this.list(false);
    if (this.error == "" && this.unit >= 0 && !this.takes("\n")) this.unexpected();
    if (this.awaited.length > 0) this.unfinished("here-document");
    return this.error == "" ? list : null;
  }

  /** Commands behind one another; over several lines when it is within something. */
  private list(isInner: bool): Node {
    const list = new Node(LIST);
    if (isInner) this.skipLines();
    while (this.error == "" && !this.isAtEnd()) {
      const start = this.at;
      const command = this.andOr();
      command.text = this.text.substring(start, this.at).trim();
      list.parts.push(command);
      if (this.error != "") break;
      const operator = this.operator();
      if (operator == "&") command.isBackground = true;
      if (operator == "&" || operator == ";") this.at++;
      else if (operator != "\n" || !isInner) break;
      if (isInner) this.skipLines();
    }
    return list;
  }

  /** Whether no command can come here. */
  private isAtEnd(): bool {
    const operator = this.operator();
    if (this.unit < 0 || operator == ")" || operator == ";;" || operator == "\n") return true;
    if (operator != "") return false;
    const word = this.peekWord();
    return "then elif else fi do done esac }".split(" ").includes(word);
  }

  private inner(): Node {
    const list = this.list(true);
    if (this.error == "" && list.parts.length == 0) this.unexpected();
    return list;
  }

  private andOr(): Node {
    let left = this.pipeline();
    while (this.error == "") {
      const operator = this.operator();
      if (operator != "&&" && operator != "||") break;
      this.at += 2;
      this.skipLines();
      const both = new Node(operator == "&&" ? AND : OR);
      both.parts.push(left);
      both.parts.push(this.pipeline());
      left = both;
    }
    return left;
  }

  private takesWord(word: string): bool {
    if (this.operator() != "" || this.peekWord() != word) return false;
    this.at += word.length;
    return true;
  }

  private pipeline(): Node {
    const pipeline = new Node(PIPELINE);
    pipeline.isTimed = this.takesWord("time");
    if (pipeline.isTimed) this.takesWord("-p");
    while (this.takesWord("!")) pipeline.isNegated = !pipeline.isNegated;
    do {
      if (pipeline.parts.length > 0) this.skipLines();
      pipeline.parts.push(this.command());
    } while (this.error == "" && this.takes("|"));
    return pipeline.parts.length == 1 && !pipeline.isNegated && !pipeline.isTimed ? pipeline.parts[0] : pipeline;
  }

  private command(): Node {
    if (++this.depth > 200) this.fail("too deeply nested");
    const node = this.compound();
    this.depth--;
    if (node === null) return this.simple();
    while (this.error == "" && this.redirection(node)) {}
    return node;
  }

  private expect(word: string): void {
    if (this.error == "" && !this.takesWord(word)) this.unexpected();
  }

  private compound(): Node | null {
    if (this.operator() == "(") {
      this.at++;
      const subshell = new Node(SUBSHELL);
      subshell.parts.push(this.inner());
      if (this.error == "" && !this.takes(")")) this.unexpected();
      return subshell;
    }
    if (this.takesWord("{")) {
      const group = new Node(GROUP);
      group.parts.push(this.inner());
      this.expect("}");
      return group;
    }
    if (this.takesWord("if")) return this.ifCommand();
    const isUntil = this.takesWord("until");
    if (isUntil || this.takesWord("while")) {
      const loop = new Node(WHILE);
      loop.isNegated = isUntil;
      loop.parts.push(this.inner());
      this.body(loop);
      return loop;
    }
    if (this.takesWord("for")) return this.forCommand();
    if (this.takesWord("case")) return this.caseCommand();
    return this.functionDefinition();
  }

  private body(loop: Node): void {
    this.expect("do");
    loop.parts.push(this.inner());
    this.expect("done");
  }

  private ifCommand(): Node {
    const node = new Node(IF);
    do {
      node.parts.push(this.inner());
      this.expect("then");
      node.parts.push(this.inner());
    } while (this.error == "" && this.takesWord("elif"));
    if (this.error == "" && this.takesWord("else")) node.parts.push(this.inner());
    this.expect("fi");
    return node;
  }

  private forCommand(): Node {
    const loop = new Node(FOR);
    loop.name = this.word();
    if (!isName(loop.name)) this.fail("`" + loop.name + "': not a valid identifier");
    this.skipLines();
    if (this.takesWord("in")) while (this.error == "" && this.operator() == "" && this.unit >= 0) loop.words.push(this.word());
    else loop.takesArguments = true;
    this.takes(";");
    this.skipLines();
    this.body(loop);
    return loop;
  }

  private caseCommand(): Node {
    const node = new Node(CASE);
    node.words.push(this.word());
    this.skipLines();
    this.expect("in");
    this.skipLines();
    while (this.error == "" && !this.takesWord("esac")) {
      const branch = new Node(LIST);
      this.takes("(");
      do branch.words.push(this.word());
      while (this.takes("|"));
      if (branch.words[0] == "" || !this.takes(")")) this.unexpected();
      branch.parts.push(this.list(true));
      node.parts.push(branch);
      if (!this.takes(";;")) {
        this.expect("esac");
        break;
      }
      this.skipLines();
    }
    return node;
  }

  private functionDefinition(): Node | null {
    if (this.operator() != "") return null;
    const start = this.at;
    const name = this.word();
    if (!isName(name.replaceAll("-", "_")) || RESERVED.includes(name) || !this.takes("(")) {
      this.at = start;
      return null;
    }
    if (!this.takes(")")) {
      this.unexpected();
      return new Node(FUNCTION);
    }
    this.skipLines();
    const definition = new Node(FUNCTION);
    definition.name = name;
    definition.parts.push(this.command());
    return definition;
  }

  private expandAlias(): void {
    if (this.at >= this.aliasEnd) this.usedAliases.length = 0;
    const word = this.peekWord();
    if (!this.aliases.has(word) || this.usedAliases.includes(word)) return;
    const value = this.aliases.get(word);
    this.usedAliases.push(word);
    this.aliasEnd = max(this.aliasEnd + value.length - word.length, this.at + value.length);
    this.seenAt = -1;
    this.text = this.text.substring(0, this.at) + value + this.text.substring(this.at + word.length);
    this.expandAlias();
  }

  private simple(): Node {
    const command = new Node(SIMPLE);
    this.skipBlanks();
    command.line = this.lineNumber();
    while (this.error == "") {
      if (this.redirection(command)) continue;
      if (this.operator() != "" || this.unit < 0) break;
      if (command.words.length == 0 && this.aliases.size > 0) this.expandAlias();
      const word = this.word();
      const equals = word.indexOf("=");
      if (command.words.length == 0 && equals > 0 && isName(word.substring(0, equals))) command.assignments.push(word);
      else command.words.push(word);
    }
    if (this.error == "" && command.words.length + command.assignments.length + command.redirections.length == 0) this.unexpected();
    if (this.error == "" && this.operator() == "(") this.unexpected();
    return command;
  }

  lineNumber(): i32 {
    for (; this.countedTo < this.at; this.countedTo++) if (this.text.charCodeAt(this.countedTo) == 10) this.lines++;
    return this.lines;
  }

  /** Reads `2>file` and its like, if that comes next. */
  private redirection(node: Node): bool {
    this.skipBlanks();
    const start = this.at;
    let fd = -1;
    while (isDigit(this.unit)) {
      fd = max(fd, 0) * 10 + this.unit - 48;
      this.at++;
    }
    const unit = this.unit;
    const operator = unit == 60 || unit == 62 ? this.operator() : "";
    if (operator == "") {
      this.at = start;
      return false;
    }
    this.at += operator.length;
    const target = this.word();
    if (target == "") this.unexpected();
    const redirection = new Redirection(fd >= 0 ? fd : operator.startsWith("<") ? 0 : 1, operator, target);
    node.redirections.push(redirection);
    if (operator.startsWith("<<")) this.awaited.push(redirection);
    return true;
  }
}

/** Behind the `))` that ends the arithmetic expression, or -1. */
export function arithmeticEnd(text: string, from: i32): i32 {
  let depth = 0;
  for (let at = from; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit == 40) depth++;
    else if (unit == 41 && depth > 0) depth--;
    else if (unit == 41) return at + 1 < text.length && text.charCodeAt(at + 1) == 41 ? at + 2 : -1;
  }
  return -1;
}

/** Of words that are not expanded, as those that end here-documents. */
export function unquoted(word: string): string {
  let text = "";
  let quote = "";
  for (let i = 0; i < word.length; i++) {
    const letter = word.charAt(i);
    if (quote == "" && (letter == "'" || letter == "\"")) quote = letter;
    else if (letter == quote) quote = "";
    else if (letter == "\\" && quote != "'" && i + 1 < word.length) text += word.charAt(++i);
    else text += letter;
  }
  return text;
}
