// What an awk program is made of.
import { complain, finish } from "dvos/command";
import { Regex } from "dvos/regex";
import { Value } from "./value";

// Expressions.
export const CONSTANT: i32 = 0;
export const VARIABLE: i32 = 1;
export const ELEMENT: i32 = 2;
export const FIELD: i32 = 3;
export const REGEX: i32 = 4;
export const ASSIGNMENT: i32 = 5;
export const INCREMENT: i32 = 6;
export const ARITHMETIC: i32 = 7;
export const COMPARISON: i32 = 8;
export const CONCATENATION: i32 = 9;
export const AND: i32 = 10;
export const OR: i32 = 11;
export const NOT: i32 = 12;
export const MATCH: i32 = 13;
export const MEMBERSHIP: i32 = 14;
export const CHOICE: i32 = 15;
export const CALL: i32 = 16;
export const BUILTIN: i32 = 17;
export const GETLINE: i32 = 18;
/** Several expressions in parentheses: for `print` and `in`. */
export const GROUPING: i32 = 19;

// Statements.
export const BLOCK: i32 = 30;
export const EXPRESSION: i32 = 31;
export const PRINT: i32 = 32;
export const PRINTF: i32 = 33;
export const IF: i32 = 34;
export const WHILE: i32 = 35;
export const DO: i32 = 36;
export const FOR: i32 = 37;
export const FOR_IN: i32 = 38;
export const BREAK: i32 = 39;
export const CONTINUE: i32 = 40;
export const NEXT: i32 = 41;
export const NEXT_FILE: i32 = 42;
export const EXIT: i32 = 43;
export const RETURN: i32 = 44;
export const DELETE: i32 = 45;

// What a comparison is true for; several of them added.
export const LESS: i32 = 1;
export const EQUAL: i32 = 2;
export const GREATER: i32 = 4;

export class Node {
  left: Node | null = null;
  right: Node | null = null;
  third: Node | null = null;
  /** Of a call, a subscript, a block or what is printed. */
  parts: Node[] = [];
  text: string = "";
  value: Value | null = null;
  regex: Regex | null = null;
  /** Of a variable: its place among the global ones, or -1 minus its place in the function's frame. */
  slot: i32 = 0;
  /** The character of an arithmetic operator, what a comparison is true for, or by how much to count up. */
  operator: i32 = 0;
  /** `!~`, or `x++` in contrast to `++x`. */
  isOther: bool = false;

  constructor(public kind: i32, public line: i32) {}
}

export class Function {
  parameters: string[] = [];
  body: Node | null = null;

  constructor(public name: string) {}
}

/** A pattern with what it does: both may be missing. */
export class Rule {
  first: Node | null = null;
  /** Of a range: up to where. */
  last: Node | null = null;
  body: Node | null = null;
  isWithin: bool = false;
}

// Variables that the language gives a meaning, by their places.
export const NF: i32 = 0;
export const NR: i32 = 1;
export const FNR: i32 = 2;
export const FS: i32 = 3;
export const OFS: i32 = 4;
export const RS: i32 = 5;
export const ORS: i32 = 6;
export const SUBSEP: i32 = 7;
export const CONVFMT: i32 = 8;
export const OFMT: i32 = 9;
export const RSTART: i32 = 10;
export const RLENGTH: i32 = 11;
export const FILENAME: i32 = 12;
export const ENVIRON: i32 = 13;
export const ARGC: i32 = 14;
export const ARGV: i32 = 15;

export class Program {
  beginnings: Node[] = [];
  rules: Rule[] = [];
  endings: Node[] = [];
  functions: Function[] = [];
  globals: string[] = [
    "NF", "NR", "FNR", "FS", "OFS", "RS", "ORS", "SUBSEP", "CONVFMT", "OFMT", "RSTART", "RLENGTH", "FILENAME", "ENVIRON", "ARGC", "ARGV",
  ];

  slotOf(name: string): i32 {
    const at = this.globals.indexOf(name);
    return at >= 0 ? at : this.globals.push(name) - 1;
  }
}

/** Ends the program: there is no going on. */
export function fail(line: i32, message: string): void {
  complain((line > 0 ? "line " + line.toString() + ": " : "") + message);
  finish(2);
}
