// Reads an awk program into words.
import { isDigit, isLetter, isWordUnit } from "dvos/text";
import { CharacterEscape } from "../escapes";
import { fail } from "./syntax";

export const NAME: i32 = 0;
/** A name with its parenthesis right behind it. */
export const CALLED: i32 = 1;
export const NUMBER: i32 = 2;
export const TEXT: i32 = 3;
export const EXPRESSION: i32 = 4;
/** Operators, and words of the language. */
export const SIGN: i32 = 5;
export const FUNCTION: i32 = 6;
export const END: i32 = 7;

export class Token {
  constructor(public kind: i32, public text: string, public line: i32) {}
}

const WORDS: string[] = [
  "BEGIN", "END", "function", "func", "if", "else", "while", "for", "do", "break", "continue", "next", "nextfile", "exit", "return", "delete", "in",
  "getline", "print", "printf",
];
const FUNCTIONS: string[] = [
  "length", "substr", "index", "split", "sub", "gsub", "match", "sprintf", "sin", "cos", "atan2", "exp", "log", "sqrt", "int", "rand", "srand",
  "tolower", "toupper", "system", "close", "fflush",
];
/** The longest first. */
const SIGNS: string[] = [
  "**=", "&&", "||", "==", "<=", ">=", "!=", "++", "--", "+=", "-=", "*=", "/=", "%=", "^=", "!~", ">>", "**",
  "{", "}", "(", ")", "[", "]", ";", ",", "+", "-", "*", "/", "%", "^", "!", ">", "<", "|", "?", ":", "~", "$", "=",
];

class Lexer {
  private at: i32 = 0;
  private line: i32 = 1;
  private tokens: Token[] = [];

  constructor(private text: string) {}

  private put(kind: i32, text: string): void {
    this.tokens.push(new Token(kind, text, this.line));
  }

  private unit(ahead: i32 = 0): i32 {
    return this.at + ahead < this.text.length ? this.text.charCodeAt(this.at + ahead) : -1;
  }

  read(): Token[] {
    while (this.at < this.text.length) this.one();
    this.put(SIGN, "\n");
    this.put(END, "the end");
    return this.tokens;
  }

  private one(): void {
    const unit = this.unit();
    if (unit == 32 || unit == 9 || unit == 13) this.at++;
    else if (unit == 92 && this.unit(1) == 10) {
      this.at += 2;
      this.line++;
    } else if (unit == 35) {
      while (this.at < this.text.length && this.unit() != 10) this.at++;
    } else if (unit == 10) {
      this.put(SIGN, "\n");
      this.at++;
      this.line++;
    } else if (isDigit(unit) || (unit == 46 && isDigit(this.unit(1)))) this.number();
    else if (isLetter(unit) || unit == 95) this.word();
    else if (unit == 34) this.put(TEXT, unescaped(this.upTo(34)));
    else if (unit == 47 && !this.isAfterValue()) this.put(EXPRESSION, this.upTo(47));
    else this.sign();
  }

  /** Whether a slash here means a division. */
  private isAfterValue(): bool {
    if (this.tokens.length == 0) return false;
    const last = this.tokens[this.tokens.length - 1];
    return last.kind != SIGN || [")", "]", "$", "++", "--"].includes(last.text);
  }

  private number(): void {
    const start = this.at;
    while (isDigit(this.unit()) || this.unit() == 46) this.at++;
    const sign = this.unit(1) == 45 || this.unit(1) == 43 ? 1 : 0;
    if ((this.unit() | 32) == 101 && isDigit(this.unit(1 + sign))) {
      this.at += 1 + sign;
      while (isDigit(this.unit())) this.at++;
    }
    this.put(NUMBER, this.text.substring(start, this.at));
  }

  private word(): void {
    const start = this.at;
    while (this.at < this.text.length && isWordUnit(this.unit())) this.at++;
    const word = this.text.substring(start, this.at);
    if (WORDS.includes(word)) this.put(SIGN, word == "func" ? "function" : word);
    else if (FUNCTIONS.includes(word)) this.put(FUNCTION, word);
    else this.put(this.unit() == 40 ? CALLED : NAME, word);
  }

  /** What stands up to the delimiter; a backslash keeps it from being one. */
  private upTo(delimiter: i32): string {
    const start = ++this.at;
    let isInSet = false;
    while (this.unit() != delimiter || isInSet) {
      const unit = this.unit();
      if (unit < 0 || unit == 10) fail(this.line, delimiter == 47 ? "a regular expression has no end" : "a text has no end");
      if (delimiter == 47 && unit == 91 && !isInSet) {
        isInSet = true;
        // A bracket that comes first belongs to the set.
        if (this.unit(1) == 94) this.at++;
        if (this.unit(1) == 93) this.at++;
      } else if (unit == 93) isInSet = false;
      if (unit == 92) {
        this.at++;
        if (this.unit() == 10) this.line++;
      }
      this.at++;
    }
    const text = this.text.substring(start, this.at++);
    return delimiter == 47 ? text.replaceAll("\\/", "/") : text;
  }

  private sign(): void {
    for (let i = 0; i < SIGNS.length; i++) {
      if (!this.text.startsWith(SIGNS[i], this.at)) continue;
      this.put(SIGN, SIGNS[i].replace("**", "^"));
      this.at += SIGNS[i].length;
      return;
    }
    fail(this.line, "unexpected character '" + this.text.charAt(this.at) + "'");
  }
}

/** A backslash before anything else stays: it is for regular expressions. */
export function unescaped(text: string): string {
  if (!text.includes("\\")) return text;
  let result = "";
  for (let at = 0; at < text.length; ) {
    const letter = text.charAt(at++);
    const escape = letter == "\\" ? CharacterEscape.read(text, at, true) : null;
    if (escape !== null) {
      result += escape.character;
      at = escape.end;
    } else if (letter == "\\" && at < text.length && "\\\"/be\n".includes(text.charAt(at))) {
      result += "\\\"/\b\x1b".charAt("\\\"/be\n".indexOf(text.charAt(at++)));
    } else result += letter;
  }
  return result;
}

export function tokensOf(text: string): Token[] {
  return new Lexer(text).read();
}
