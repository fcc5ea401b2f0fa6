// Reads the words of an awk program into a tree, by the grammar of POSIX: each method reads what binds as strongly as it says, or more.
import { Regex } from "dvos/regex";
import { posixPattern } from "../escapes";
import { CALLED, END, EXPRESSION, FUNCTION, NAME, NUMBER, SIGN, Token, tokensOf } from "./lexer";
import {
  AND, ARITHMETIC, ASSIGNMENT, BLOCK, BREAK, BUILTIN, CALL, CHOICE, COMPARISON, CONCATENATION, CONSTANT, CONTINUE, DELETE, DO, ELEMENT, EQUAL, EXIT,
  EXPRESSION as EXPRESSION_STATEMENT, fail, FIELD, FOR, FOR_IN, Function, GETLINE, GREATER, GROUPING, IF, INCREMENT, LESS, MATCH, MEMBERSHIP, NEXT, NEXT_FILE, Node, NOT,
  OR, PRINT, PRINTF, Program, REGEX, RETURN, Rule, VARIABLE, WHILE,
} from "./syntax";
import { ofNumber, ofText } from "./value";

const ASSIGNING: string[] = ["=", "+=", "-=", "*=", "/=", "%=", "^="];
/** In the order of what they are true for. */
const COMPARING: string[] = ["<", "==", "<=", ">", "!=", ">="];
const PLUS: i32 = 43;
const MINUS: i32 = 45;

export function regexOf(pattern: string, line: i32): Regex {
  const regex = new Regex(posixPattern(pattern, true), true);
  if (regex.error != "") fail(line, regex.error + ": /" + pattern + "/");
  return regex;
}

class Parser {
  program: Program = new Program();
  private tokens: Token[];
  private at: i32 = 0;
  /** Names of the function's parameters, within one. */
  private parameters: string[] = [];
  /** In `print`, `>` is where it goes, unless it stands in parentheses. */
  private isPrinting: bool = false;

  constructor(text: string) {
    this.tokens = tokensOf(text);
  }

  // --- words ---

  private get token(): Token {
    return this.tokens[this.at];
  }

  private is(sign: string, ahead: i32 = 0): bool {
    const token = this.tokens[min(this.at + ahead, this.tokens.length - 1)];
    return token.kind == SIGN && token.text == sign;
  }

  private takes(sign: string): bool {
    if (!this.is(sign)) return false;
    this.at++;
    return true;
  }

  private unexpected(): void {
    const text = this.token.text;
    fail(this.token.line, "syntax error near " + (text == "\n" ? "the end of the line" : "'" + text + "'"));
  }

  private expect(sign: string): void {
    if (!this.takes(sign)) this.unexpected();
  }

  private skipLines(): void {
    while (this.takes("\n")) {}
  }

  private skipEnds(): void {
    while (this.takes("\n") || this.takes(";")) {}
  }

  private node(kind: i32, left: Node | null = null, right: Node | null = null): Node {
    const node = new Node(kind, this.token.line);
    node.left = left;
    node.right = right;
    return node;
  }

  private name(): string {
    if (this.token.kind != NAME && this.token.kind != CALLED) this.unexpected();
    return this.tokens[this.at++].text;
  }

  private slotOf(name: string): i32 {
    const at = this.parameters.indexOf(name);
    return at >= 0 ? -1 - at : this.program.slotOf(name);
  }

  // --- rules ---

  parse(): Program {
    for (this.skipEnds(); this.token.kind != END; this.skipEnds()) {
      if (this.takes("function")) this.definition();
      else if (this.takes("BEGIN")) this.program.beginnings.push(this.block());
      else if (this.takes("END")) this.program.endings.push(this.block());
      else this.rule();
    }
    return this.program;
  }

  private rule(): void {
    const rule = new Rule();
    if (!this.is("{")) {
      rule.first = this.expression();
      if (this.takes(",")) {
        this.skipLines();
        rule.last = this.expression();
      }
    }
    if (this.is("{")) rule.body = this.block();
    this.program.rules.push(rule);
  }

  private definition(): void {
    const made = new Function(this.name());
    this.expect("(");
    while (!this.is(")")) {
      made.parameters.push(this.name());
      if (!this.takes(",")) break;
      this.skipLines();
    }
    this.expect(")");
    this.skipLines();
    this.parameters = made.parameters;
    made.body = this.block();
    this.parameters = [];
    this.program.functions.push(made);
  }

  // --- statements ---

  private block(): Node {
    const block = this.node(BLOCK);
    this.expect("{");
    for (this.skipEnds(); !this.takes("}"); this.skipEnds()) block.parts.push(this.statement());
    return block;
  }

  /** What an `if` or a loop does. */
  private body(): Node {
    this.skipLines();
    return this.takes(";") ? this.node(BLOCK) : this.statement();
  }

  private statement(): Node {
    if (this.is("{")) return this.block();
    if (this.takes("if")) return this.condition();
    if (this.takes("while")) {
      const loop = this.node(WHILE, this.inParentheses());
      loop.right = this.body();
      return loop;
    }
    if (this.takes("for")) return this.forLoop();
    const statement = this.takes("do") ? this.doLoop() : this.simple();
    if (!this.is("}") && !this.takes(";") && !this.takes("\n")) this.unexpected();
    return statement;
  }

  private inParentheses(): Node {
    this.expect("(");
    const inner = this.expression();
    this.expect(")");
    return inner;
  }

  private condition(): Node {
    const condition = this.node(IF, this.inParentheses());
    condition.right = this.body();
    const end = this.at;
    this.skipEnds();
    if (this.takes("else")) condition.third = this.body();
    else this.at = end;
    return condition;
  }

  private doLoop(): Node {
    const loop = this.node(DO);
    loop.right = this.body();
    this.skipEnds();
    this.expect("while");
    loop.left = this.inParentheses();
    return loop;
  }

  private forLoop(): Node {
    this.expect("(");
    if (this.token.kind == NAME && this.is("in", 1) && this.is(")", 3)) {
      const each = this.node(FOR_IN, this.variable());
      this.at++;
      each.slot = this.slotOf(this.name());
      this.at++;
      each.right = this.body();
      return each;
    }
    const loop = this.node(FOR);
    const first = this.is(";") ? this.node(BLOCK) : this.simple();
    this.expect(";");
    this.skipLines();
    if (!this.is(";")) loop.left = this.expression();
    this.expect(";");
    this.skipLines();
    if (!this.is(")")) loop.third = this.simple();
    this.expect(")");
    loop.right = this.body();
    const both = this.node(BLOCK);
    both.parts = [first, loop];
    return both;
  }

  private simple(): Node {
    if (this.takes("print")) return this.printing(PRINT);
    if (this.takes("printf")) return this.printing(PRINTF);
    if (this.takes("break")) return this.node(BREAK);
    if (this.takes("continue")) return this.node(CONTINUE);
    if (this.takes("next")) return this.node(NEXT);
    if (this.takes("nextfile")) return this.node(NEXT_FILE);
    if (this.takes("exit")) return this.node(EXIT, this.isAtEnd ? null : this.expression());
    if (this.takes("return")) return this.node(RETURN, this.isAtEnd ? null : this.expression());
    if (this.takes("delete")) {
      const removal = this.node(DELETE);
      removal.slot = this.slotOf(this.name());
      if (this.takes("[")) removal.parts = this.listUpTo("]");
      return removal;
    }
    return this.node(EXPRESSION_STATEMENT, this.expression());
  }

  private get isAtEnd(): bool {
    return this.is(";") || this.is("\n") || this.is("}");
  }

  private printing(kind: i32): Node {
    const printing = this.node(kind);
    this.isPrinting = true;
    while (!this.isAtEnd && !this.is(">") && !this.is(">>") && !this.is("|")) {
      printing.parts.push(this.expression());
      if (!this.takes(",")) break;
      this.skipLines();
    }
    if (printing.parts.length == 1 && printing.parts[0].kind == GROUPING) printing.parts = printing.parts[0].parts;
    if (this.is(">") || this.is(">>") || this.is("|")) {
      printing.text = this.tokens[this.at++].text;
      printing.left = this.concatenation();
    }
    this.isPrinting = false;
    return printing;
  }

  // --- expressions ---

  private listUpTo(end: string): Node[] {
    const wasPrinting = this.isPrinting;
    this.isPrinting = false;
    const parts: Node[] = [];
    this.skipLines();
    while (!this.is(end)) {
      parts.push(this.expression());
      this.skipLines();
      if (!this.takes(",")) break;
      this.skipLines();
    }
    this.expect(end);
    this.isPrinting = wasPrinting;
    return parts;
  }

  private expression(): Node {
    const left = this.choice();
    const at = this.token.kind == SIGN ? ASSIGNING.indexOf(this.token.text) : -1;
    if (at < 0) return left;
    if (left.kind != VARIABLE && left.kind != ELEMENT && left.kind != FIELD) this.unexpected();
    const assignment = this.node(ASSIGNMENT, left);
    assignment.operator = at == 0 ? 0 : this.token.text.charCodeAt(0);
    this.at++;
    this.skipLines();
    assignment.right = this.expression();
    return assignment;
  }

  private choice(): Node {
    const condition = this.either();
    if (!this.takes("?")) return condition;
    this.skipLines();
    const choice = this.node(CHOICE, condition, this.expression());
    this.skipLines();
    this.expect(":");
    this.skipLines();
    choice.third = this.expression();
    return choice;
  }

  private either(): Node {
    let left = this.both();
    while (this.takes("||")) {
      this.skipLines();
      left = this.node(OR, left, this.both());
    }
    return left;
  }

  private both(): Node {
    let left = this.membership();
    while (this.takes("&&")) {
      this.skipLines();
      left = this.node(AND, left, this.membership());
    }
    return left;
  }

  private membership(): Node {
    let left = this.match();
    while (this.takes("in")) {
      const test = this.node(MEMBERSHIP);
      if (left.kind == GROUPING) test.parts = left.parts;
      else test.parts.push(left);
      test.slot = this.slotOf(this.name());
      left = test;
    }
    return left;
  }

  private match(): Node {
    let left = this.comparison();
    while (this.is("~") || this.is("!~")) {
      const match = this.node(MATCH, left);
      match.isOther = this.is("!~");
      this.at++;
      match.right = this.comparison();
      left = match;
    }
    return left;
  }

  private comparison(): Node {
    const left = this.readFrom(this.concatenation());
    const at = this.token.kind == SIGN ? COMPARING.indexOf(this.token.text) : -1;
    if (at < 0 || (this.isPrinting && this.is(">"))) return left;
    const comparison = this.node(COMPARISON, left);
    comparison.operator = at == 4 ? LESS | GREATER : at == 5 ? EQUAL | GREATER : at + 1;
    this.at++;
    comparison.right = this.concatenation();
    return comparison;
  }

  /** `COMMAND | getline [WHERE]`, as often as it stands there. */
  private readFrom(command: Node): Node {
    let left = command;
    while (this.is("|") && this.is("getline", 1)) {
      this.at += 2;
      const reading = this.node(GETLINE, this.target(), left);
      reading.text = "|";
      left = reading;
    }
    return left;
  }

  private concatenation(): Node {
    let left = this.sum();
    while (this.beginsValue) left = this.node(CONCATENATION, left, this.sum());
    return left;
  }

  private get beginsValue(): bool {
    const token = this.token;
    return token.kind < SIGN || token.kind == FUNCTION || this.is("$") || this.is("!") || this.is("(") || this.is("++") || this.is("--");
  }

  private arithmetic(left: Node, right: Node, operator: i32): Node {
    const node = this.node(ARITHMETIC, left, right);
    node.operator = operator;
    return node;
  }

  private sum(): Node {
    let left = this.product();
    while (this.is("+") || this.is("-")) {
      const operator = this.tokens[this.at++].text.charCodeAt(0);
      left = this.arithmetic(left, this.product(), operator);
    }
    return left;
  }

  private product(): Node {
    let left = this.signed();
    while (this.is("*") || this.is("/") || this.is("%")) {
      const operator = this.tokens[this.at++].text.charCodeAt(0);
      left = this.arithmetic(left, this.signed(), operator);
    }
    return left;
  }

  private zero(): Node {
    const zero = this.node(CONSTANT);
    zero.value = ofNumber(0);
    return zero;
  }

  private signed(): Node {
    if (this.takes("!")) return this.node(NOT, this.signed());
    if (this.takes("-")) return this.arithmetic(this.zero(), this.signed(), MINUS);
    if (this.takes("+")) return this.arithmetic(this.zero(), this.signed(), PLUS);
    const base = this.counted();
    return this.takes("^") ? this.arithmetic(base, this.signed(), 94) : base;
  }

  private increment(target: Node, operator: string, isAfter: bool): Node {
    const increment = this.node(INCREMENT, target);
    increment.operator = operator == "++" ? 1 : -1;
    increment.isOther = isAfter;
    return increment;
  }

  private counted(): Node {
    if (this.is("++") || this.is("--")) {
      const operator = this.tokens[this.at++].text;
      return this.increment(this.place(), operator, false);
    }
    const value = this.primary();
    const isPlace = value.kind == VARIABLE || value.kind == ELEMENT || value.kind == FIELD;
    if (!isPlace || (!this.is("++") && !this.is("--"))) return value;
    return this.increment(value, this.tokens[this.at++].text, true);
  }

  /** What can be assigned to. */
  private place(): Node {
    const place = this.primary();
    if (place.kind != VARIABLE && place.kind != ELEMENT && place.kind != FIELD) this.unexpected();
    return place;
  }

  private variable(): Node {
    const variable = this.node(VARIABLE);
    variable.slot = this.slotOf(this.name());
    if (!this.takes("[")) return variable;
    variable.kind = ELEMENT;
    variable.parts = this.listUpTo("]");
    return variable;
  }

  private primary(): Node {
    const token = this.token;
    if (token.kind == NAME) return this.variable();
    if (this.takes("$")) {
      const number = this.is("++") || this.is("--") ? this.counted() : this.is("-") ? this.signed() : this.primary();
      return this.node(FIELD, number);
    }
    if (this.takes("(")) {
      const parts = this.listUpTo(")");
      if (parts.length == 0) this.unexpected();
      const grouping = this.node(GROUPING);
      grouping.parts = parts;
      // What is in parentheses cannot be assigned to, and is a value of its own.
      return grouping;
    }
    if (this.takes("getline")) return this.getline();
    if (token.kind >= SIGN && token.kind != FUNCTION) this.unexpected();
    this.at++;
    if (token.kind == CALLED || token.kind == FUNCTION) return this.call(token);
    const constant = this.node(token.kind == EXPRESSION ? REGEX : CONSTANT);
    if (token.kind == EXPRESSION) constant.regex = regexOf(token.text, token.line);
    else constant.value = token.kind == NUMBER ? ofNumber(F64.parseFloat(token.text)) : ofText(token.text);
    return constant;
  }

  private call(token: Token): Node {
    const call = this.node(token.kind == CALLED ? CALL : BUILTIN);
    call.text = token.text;
    if (this.takes("(")) call.parts = this.listUpTo(")");
    else if (token.text != "length") this.unexpected();
    return call;
  }

  /** Where `getline` puts the line: null for the record. */
  private target(): Node | null {
    return this.token.kind == NAME || this.is("$") ? this.primary() : null;
  }

  private getline(): Node {
    const reading = this.node(GETLINE, this.target());
    if (!this.takes("<")) return reading;
    reading.text = "<";
    reading.right = this.primary();
    return reading;
  }
}

export function parse(text: string): Program {
  return new Parser(text).parse();
}
