// expr: the expressions of POSIX, an operand or operator in each argument.
import { Command, failWith, Given } from "dvos/command";
import { out } from "dvos/output";
import { Regex } from "dvos/regex";
import { parseWhole } from "dvos/text";

/** Those that bind least come first. */
const OPERATORS: string[][] = [["|"], ["&"], ["=", "!=", "<", "<=", ">", ">="], ["+", "-"], ["*", "/", "%"], [":"]];
const COMPARING: i32 = 2;
const NO_NUMBER: i64 = i64.MIN_VALUE;

function isTrue(value: string): bool {
  return value != "" && parseWhole(value) != 0;
}

function isTooLarge(value: string): bool {
  return parseWhole(value) == NO_NUMBER && new Regex("^-?[0-9]+$", true).matches(value);
}

function overflows(a: i64, operator: string, b: i64): bool {
  if (operator == "*") return a != 0 && abs(b) > i64.MAX_VALUE / abs(a);
  return operator == ((a < 0) == (b < 0) ? "+" : "-") && abs(b) > i64.MAX_VALUE - abs(a);
}

class Expression {
  error: string = "";

  constructor(private words: string[]) {}

  whole(): string {
    const value = this.from(0);
    return this.words.length == 0 ? value : this.fail("syntax error: unexpected argument '" + this.words[0] + "'");
  }

  private fail(message: string): string {
    if (this.error == "") this.error = message;
    return "";
  }

  private from(level: i32): string {
    if (level == OPERATORS.length) return this.operand();
    let value = this.from(level + 1);
    while (this.words.length > 0 && OPERATORS[level].includes(this.words[0])) {
      const operator = this.words.shift();
      value = this.apply(value, operator, this.from(level + 1));
    }
    return value;
  }

  private operand(): string {
    if (this.words.length == 0) return this.fail("syntax error: missing argument");
    const word = this.words.shift();
    if (word != "(") return word;
    const value = this.from(0);
    return this.words.length > 0 && this.words.shift() == ")" ? value : this.fail("syntax error: expecting ')'");
  }

  private apply(left: string, operator: string, right: string): string {
    if (operator == "|") return isTrue(left) ? left : isTrue(right) ? right : "0";
    if (operator == "&") return isTrue(left) && isTrue(right) ? left : "0";
    if (operator == ":") return this.match(left, right);
    const a = parseWhole(left);
    const b = parseWhole(right);
    const areNumbers = a != NO_NUMBER && b != NO_NUMBER;
    if (isTooLarge(left) || isTooLarge(right)) return this.fail("integer is too large");
    if (OPERATORS[COMPARING].includes(operator)) {
      const order = (areNumbers ? a == b : left == right) ? "=" : (areNumbers ? a < b : left < right) ? "<" : ">";
      return (operator == "!=" ? order != "=" : operator.includes(order)) ? "1" : "0";
    }
    if (!areNumbers) return this.fail("non-integer argument");
    if (overflows(a, operator, b)) return this.fail("result is too large");
    if (operator == "+") return (a + b).toString();
    if (operator == "-") return (a - b).toString();
    if (operator == "*") return (a * b).toString();
    return b == 0 ? this.fail("division by zero") : (operator == "/" ? a / b : a % b).toString();
  }

  private match(text: string, pattern: string): string {
    const regex = new Regex(pattern, false);
    if (regex.error != "") return this.fail(regex.error);
    const matches = regex.matches(text) && regex.places[0] == 0;
    if (regex.groups > 0) return matches ? regex.textOf(text, 1) : "";
    return matches ? regex.places[1].toString() : "0";
  }
}

export const expr = new Command("expr", "EXPRESSION", "prints the value of an expression", "", (given: Given): i32 => {
  const expression = new Expression(given.operands);
  const value = expression.whole();
  if (expression.error != "") return failWith(expression.error, 2);
  out.line(value);
  return isTrue(value) ? 0 : 1;
}, `
Operators, from the weakest: |, &, = != < <= > >=, + -, * / %, and TEXT : PATTERN, which gives the first group of a match at the
beginning, or its length. Numbers have 64 bits. The exit code is 1 when the value is empty or 0.
`).raw();
