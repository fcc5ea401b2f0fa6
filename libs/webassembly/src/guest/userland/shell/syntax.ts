// What a script is once it is read.

export const SIMPLE: i32 = 0;
export const PIPELINE: i32 = 1;
export const AND: i32 = 2;
export const OR: i32 = 3;
export const LIST: i32 = 4;
export const GROUP: i32 = 5;
export const SUBSHELL: i32 = 6;
export const IF: i32 = 7;
export const WHILE: i32 = 8;
export const FOR: i32 = 9;
export const CASE: i32 = 10;
export const FUNCTION: i32 = 11;

/** `2>&1`, `<file`, `<<END`. */
export class Redirection {
  /** What a here-document has in it. */
  text: string = "";

  constructor(public fd: i32, public operator: string, public target: string) {}
}

export class Node {
  /** Words as they were written, with their quotes: of a command, of `for`, or the patterns of a branch of `case`. */
  words: string[] = [];
  /** `NAME=value` before a command. */
  assignments: string[] = [];
  redirections: Redirection[] = [];
  /** Parts of a list or pipeline; of `if` condition, branch, and another condition and branch, or the last branch. */
  parts: Node[] = [];
  /** Of a variable or function. */
  name: string = "";
  /** Behind a `!`; of `while`: that it is `until`. */
  isNegated: bool = false;
  /** Followed by `&`. */
  isBackground: bool = false;
  /** Behind `time`. */
  isTimed: bool = false;
  /** Of `for`: without `in`, it goes through the arguments. */
  takesArguments: bool = false;
  /** As it was written, for messages about jobs. */
  text: string = "";
  line: i32 = 0;

  constructor(public kind: i32) {}
}
