// Backslash escapes, as echo -e, printf and tr read them.
import { decodeText, isDigit, toBytes } from "dvos/text";

function hexValue(code: i32): i32 {
  if (isDigit(code)) return code - 48;
  const letter = code | 32;
  return letter >= 97 && letter <= 102 ? letter - 87 : -1;
}

/** Goes through a text unit by unit, with its escapes resolved. */
export class Unescaper {
  unit: i32 = 0;
  wasEscaped: bool = false;
  /** A `\c` was met: nothing is to be printed after it. */
  isStopped: bool = false;
  at: i32 = 0;

  /** `zeroFirst`: octal numbers begin with a 0, as in `\0101`. */
  constructor(private text: string, private zeroFirst: bool = false) {}

  next(): bool {
    if (this.at >= this.text.length || this.isStopped) return false;
    this.unit = this.text.charCodeAt(this.at++);
    this.wasEscaped = this.unit == 92 && this.at < this.text.length;
    if (!this.wasEscaped) return true;
    const code: i32 = this.text.charCodeAt(this.at++);
    const named = "abefnrtv\\".indexOf(String.fromCharCode(code));
    if (named >= 0) {
      this.unit = "\x07\x08\x1b\x0c\n\r\t\x0b\\".charCodeAt(named);
      return true;
    }
    if (code == 99) {
      this.isStopped = true;
      return false;
    }
    if (code == 120 && this.at < this.text.length && hexValue(this.text.charCodeAt(this.at)) >= 0) {
      this.unit = this.number(16, 2);
      return true;
    }
    if (code >= 48 && code <= 55) {
      if (code != 48 || !this.zeroFirst) this.at--;
      this.unit = this.number(8, 3);
      return true;
    }
    // An escape that does not exist stands for itself.
    this.at--;
    this.wasEscaped = false;
    return true;
  }

  /** A byte; one above 127 as text.ts holds bytes. */
  private number(base: i32, digits: i32): i32 {
    let value = 0;
    for (let i = 0; i < digits && this.at < this.text.length; i++) {
      const digit = hexValue(this.text.charCodeAt(this.at));
      if (digit < 0 || digit >= base) break;
      value = value * base + digit;
      this.at++;
    }
    value &= 255;
    return value < 128 ? value : 0xdc00 | value;
  }
}

/** The text with its escapes resolved. */
export function unescape(text: string): string {
  const reader = new Unescaper(text, true);
  let result = "";
  while (reader.next()) result += String.fromCharCode(reader.unit);
  return result;
}

/** Whether a `\c` ends the text. */
export function hasStop(text: string): bool {
  const reader = new Unescaper(text);
  while (reader.next()) {}
  return reader.isStopped;
}

/** Reads the escapes of sed and awk that stand for one character: `\r`, `\x41`; in sed `\o101`, `\d65` and `\cA`, in awk `\101`. */
export class CharacterEscape {
  private constructor(readonly character: string, readonly end: i32) {}

  /** `at` is behind the backslash. Null for any other escape. */
  static read(text: string, at: i32, isAwk: bool = false): CharacterEscape | null {
    if (at >= text.length) return null;
    const letter = text.charAt(at);
    if ("afnrtv".includes(letter)) return new CharacterEscape(unescape("\\" + letter), at + 1);
    if (!isAwk && letter == "c" && at + 1 < text.length) return new CharacterEscape(String.fromCharCode(text.charCodeAt(at + 1) & 31), at + 2);
    const base = letter == "x" ? 16 : isAwk || letter == "o" ? 8 : letter == "d" ? 10 : 0;
    const start = isAwk && base == 8 ? at : at + 1;
    let end = start;
    let value = 0;
    while (end - start < (base == 16 ? 2 : 3) && <u32>hexValue(text.charCodeAt(end)) < <u32>base) value = value * base + hexValue(text.charCodeAt(end++));
    return end == start ? null : new CharacterEscape(String.fromCharCode(value < 128 ? value : 0xdc00 | (value & 255)), end);
  }
}

/** A regular expression of sed or awk as POSIX writes it. In awk a backslash also quotes within brackets. */
export function posixPattern(pattern: string, isAwk: bool): string {
  if (!pattern.includes("\\")) return pattern;
  let result = "";
  // Where the members of the open bracket expression begin.
  let members = -1;
  for (let at = 0; at < pattern.length; ) {
    const start = at;
    const letter = pattern.charAt(at++);
    const escape = letter == "\\" ? CharacterEscape.read(pattern, at, isAwk) : null;
    if (escape !== null || (letter == "\\" && isAwk && members >= 0)) {
      const character = escape !== null ? escape.character : pattern.charAt(at);
      at = escape !== null ? escape.end : at + 1;
      if (members >= 0) result += "[]^-\\".includes(character) ? "[." + character + ".]" : character;
      else result += "\\.*[^$+?(){|".includes(character) ? "[[." + character + ".]]" : character;
      continue;
    }
    if (letter == "\\" && (members < 0 || pattern.charAt(at) == "\\")) at++;
    else if (letter == "[" && members < 0) members = pattern.charAt(at) == "^" ? at + 1 : at;
    else if (letter == "[" && pattern.charAt(at) == ":") at = max(at, pattern.indexOf(":]", at) + 2);
    else if (letter == "]" && start > members) members = -1;
    result += pattern.substring(start, at);
  }
  // Escaped bytes may spell a character, as those of a byte order mark do.
  const bytes = toBytes(result);
  return decodeText(changetype<usize>(bytes), bytes.length - 1);
}
