// Numbers in text.
import { isDigit, isSpace } from "dvos/text";

/** Where the number ends that the text begins with, behind blanks; 0 when there is none. */
export function numberEnd(text: string): i32 {
  const length = text.length;
  let at = 0;
  while (at < length && isSpace(text.charCodeAt(at))) at++;
  if (at < length && (text.charCodeAt(at) == 45 || text.charCodeAt(at) == 43)) at++;
  const start = at;
  while (at < length && isDigit(text.charCodeAt(at))) at++;
  let digits = at - start;
  if (at < length && text.charCodeAt(at) == 46) {
    const point = at++;
    while (at < length && isDigit(text.charCodeAt(at))) at++;
    digits += at - point - 1;
  }
  if (digits == 0) return 0;
  if (at + 1 < length && (text.charCodeAt(at) | 32) == 101) {
    let power = at + 1;
    if (text.charCodeAt(power) == 45 || text.charCodeAt(power) == 43) power++;
    if (power < length && isDigit(text.charCodeAt(power))) {
      at = power;
      while (at < length && isDigit(text.charCodeAt(at))) at++;
    }
  }
  return at;
}

/** Whether all of the text is a decimal number. */
export function isNumber(text: string): bool {
  return text != "" && numberEnd(text) == text.length;
}

/** An integer as C writes it, also `0x1f` and `017`; `i64.MIN_VALUE` when it is none or too large. */
export function parseInteger(text: string): i64 {
  const digits = (text.startsWith("-") || text.startsWith("+") ? text.substring(1) : text).toLowerCase();
  const base = digits.startsWith("0x") ? 16 : digits.startsWith("0") ? 8 : 10;
  if (digits == "" || digits == "0x") return i64.MIN_VALUE;
  let value: i64 = 0;
  for (let i = base == 16 ? 2 : 0; i < digits.length; i++) {
    const digit = "0123456789abcdef".indexOf(digits.charAt(i));
    if (digit < 0 || digit >= base || value > (i64.MAX_VALUE - digit) / base) return i64.MIN_VALUE;
    value = value * base + digit;
  }
  return text.startsWith("-") ? -value : value;
}

/** The number that the text begins with, also `inf` and `0x1f`; NaN when there is none. */
export function leadingReal(text: string): f64 {
  const word = text.trimStart().toLowerCase();
  const sign: f64 = word.startsWith("-") ? -1 : 1;
  const digits = sign < 0 || word.startsWith("+") ? word.substring(1) : word;
  if (digits.startsWith("inf")) return sign * Infinity;
  if (digits.startsWith("0x")) return sign * parseInt(digits, 16);
  const end = numberEnd(word);
  return end == 0 ? NaN : F64.parseFloat(word.substring(0, end));
}
