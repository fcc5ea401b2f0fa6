// Arithmetic of $(( )): whole numbers of 64 bits, with C's operators.
import { isDigit, isSpace, isWordUnit } from "dvos/text";
import { State } from "./state";

/** From the loosest to the tightest. */
const LEVELS: string[][] = [
  ["||"], ["&&"], ["|"], ["^"], ["&"], ["==", "!="], ["<=", ">=", "<", ">"], ["<<", ">>"], ["+", "-"], ["*", "/", "%"],
];
const ASSIGNMENTS: string[] = ["=", "+=", "-=", "*=", "/=", "%=", "<<=", ">>=", "&=", "^=", "|="];
const DEPTH_MAX: i32 = 100;

export class Arithmetic {
  error: string = "";
  private at: i32 = 0;
  private depth: i32 = 0;
  /** Within the part of `? :`, `&&` or `||` that does not count: nothing is assigned there. */
  private isIdle: i32 = 0;

  constructor(private text: string, private state: State) {}

  evaluate(): i64 {
    this.skip();
    if (this.at == this.text.length) return 0;
    const value = this.comma();
    this.skip();
    if (this.error == "" && this.at < this.text.length) this.fail("syntax error: \"" + this.text.substring(this.at) + "\"");
    return value;
  }

  private fail(message: string): i64 {
    if (this.error == "") this.error = "arithmetic: " + message;
    this.at = this.text.length;
    return 0;
  }

  private skip(): void {
    while (this.at < this.text.length && isSpace(this.text.charCodeAt(this.at))) this.at++;
  }

  private takes(operator: string): bool {
    this.skip();
    if (!this.text.startsWith(operator, this.at)) return false;
    this.at += operator.length;
    return true;
  }

  private comma(): i64 {
    let value = this.assignment();
    while (this.takes(",")) value = this.assignment();
    return value;
  }

  private assignment(): i64 {
    if (++this.depth > DEPTH_MAX) return this.fail("too deeply nested");
    this.skip();
    const start = this.at;
    const name = this.name();
    if (name != "") {
      this.skip();
      for (let i = 0; i < ASSIGNMENTS.length; i++) {
        const operator = ASSIGNMENTS[i];
        if (!this.text.startsWith(operator, this.at) || (operator == "=" && this.text.charAt(this.at + 1) == "=")) continue;
        this.at += operator.length;
        let value = this.assignment();
        if (operator != "=") value = this.apply(operator.substring(0, operator.length - 1), this.valueOf(name), value);
        if (this.isIdle == 0 && this.error == "" && !this.state.set(name, value.toString())) this.fail(this.state.error);
        this.depth--;
        return value;
      }
    }
    this.at = start;
    const value = this.choice();
    this.depth--;
    return value;
  }

  private choice(): i64 {
    const condition = this.binary(0);
    if (!this.takes("?")) return condition;
    if (condition == 0) this.isIdle++;
    const yes = this.assignment();
    if (condition == 0) this.isIdle--;
    if (!this.takes(":")) return this.fail("`:' expected");
    if (condition != 0) this.isIdle++;
    const no = this.assignment();
    if (condition != 0) this.isIdle--;
    return condition != 0 ? yes : no;
  }

  private operatorOf(level: i32): string {
    this.skip();
    const operators = LEVELS[level];
    for (let i = 0; i < operators.length; i++) {
      const operator = operators[i];
      if (!this.text.startsWith(operator, this.at)) continue;
      // `a | b` is not `a || b`, and `a < b` not `a << b`.
      const next = this.text.charAt(this.at + operator.length);
      if (operator.length == 1 && (next == operator || next == "=") && "|&<>".includes(operator)) continue;
      return operator;
    }
    return "";
  }

  private binary(level: i32): i64 {
    if (level == LEVELS.length) return this.unary();
    let left = this.binary(level + 1);
    for (let operator = this.operatorOf(level); operator != ""; operator = this.operatorOf(level)) {
      this.at += operator.length;
      const isDecided = (operator == "&&" && left == 0) || (operator == "||" && left != 0);
      if (isDecided) this.isIdle++;
      const right = this.binary(level + 1);
      if (isDecided) this.isIdle--;
      left = this.apply(operator, left, right);
    }
    return left;
  }

  private apply(operator: string, a: i64, b: i64): i64 {
    if (operator == "+") return a + b;
    if (operator == "-") return a - b;
    if (operator == "*") return a * b;
    if (operator == "/" || operator == "%") {
      if (b == 0) return this.isIdle > 0 ? 0 : this.fail("division by zero");
      if (b == -1) return operator == "/" ? -a : 0;
      return operator == "/" ? a / b : a % b;
    }
    if (operator == "<<") return a << b;
    if (operator == ">>") return a >> b;
    if (operator == "&") return a & b;
    if (operator == "|") return a | b;
    if (operator == "^") return a ^ b;
    let holds = false;
    if (operator == "==") holds = a == b;
    else if (operator == "!=") holds = a != b;
    else if (operator == "<") holds = a < b;
    else if (operator == "<=") holds = a <= b;
    else if (operator == ">") holds = a > b;
    else if (operator == ">=") holds = a >= b;
    else if (operator == "&&") holds = a != 0 && b != 0;
    else holds = a != 0 || b != 0;
    return holds ? 1 : 0;
  }

  private name(): string {
    const start = this.at;
    while (this.at < this.text.length && isWordUnit(this.text.charCodeAt(this.at))) {
      if (this.at == start && isDigit(this.text.charCodeAt(this.at))) return "";
      this.at++;
    }
    return this.text.substring(start, this.at);
  }

  private valueOf(name: string): i64 {
    const text = this.state.get(name);
    if (text === null || text == "") return 0;
    const inner = new Arithmetic(text, this.state);
    inner.depth = this.depth + 1;
    const value = inner.evaluate();
    if (inner.error != "") this.fail(inner.error.substring(12));
    return value;
  }

  private unary(): i64 {
    if (++this.depth > DEPTH_MAX) return this.fail("too deeply nested");
    const value = this.prefixed();
    this.depth--;
    return value;
  }

  private prefixed(): i64 {
    for (let step = -1; step <= 1; step += 2) {
      if (!this.takes(step < 0 ? "--" : "++")) continue;
      this.skip();
      const name = this.name();
      if (name == "") return this.fail("a variable is expected");
      const value = this.valueOf(name) + step;
      if (this.isIdle == 0) this.state.set(name, value.toString());
      return value;
    }
    if (this.takes("-")) return -this.unary();
    if (this.takes("+")) return this.unary();
    if (this.takes("!")) return this.unary() == 0 ? 1 : 0;
    if (this.takes("~")) return ~this.unary();
    if (this.takes("(")) {
      const value = this.comma();
      return this.takes(")") || this.error != "" ? value : this.fail("`)' expected");
    }
    this.skip();
    const name = this.name();
    if (name != "") {
      const value = this.valueOf(name);
      for (let step = -1; step <= 1; step += 2) {
        if (!this.takes(step < 0 ? "--" : "++")) continue;
        if (this.isIdle == 0) this.state.set(name, (value + step).toString());
      }
      return value;
    }
    return this.number();
  }

  private number(): i64 {
    const start = this.at;
    while (this.at < this.text.length && isWordUnit(this.text.charCodeAt(this.at))) this.at++;
    const text = this.text.substring(start, this.at).toLowerCase();
    if (text == "") return this.fail(start < this.text.length ? "syntax error: \"" + this.text.substring(start) + "\"" : "an operand is expected");
    const base = text.startsWith("0x") ? 16 : text.startsWith("0") ? 8 : 10;
    let value: i64 = 0;
    for (let i = base == 16 ? 2 : 0; i < text.length; i++) {
      const unit = text.charCodeAt(i);
      const digit = isDigit(unit) ? unit - 48 : unit - 87;
      if (digit < 0 || digit >= base) return this.fail("`" + text + "' is not a number");
      if (base == 10 && value > (i64.MAX_VALUE - digit) / 10) return this.fail("`" + text + "' is too large");
      value = value * base + digit;
    }
    return value;
  }
}
