// Backslash escapes, as echo -e, printf and tr read them.
import { isDigit } from "dvos/text";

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
