// Text by a format with `%`, as printf and awk make it.
import { isDigit } from "dvos/text";
import { exponential, fixed } from "./decimal";

const WHOLE: string = "diouxX";
const REAL: string = "eEfFgG";

/** As `%g`: as many digits as are needed, but no more than `digits`. */
export function general(value: f64, digits: i32, keepsZeros: bool = false): string {
  if (!isFinite(value)) return fixed(value, 0);
  const precision = max(digits, 1);
  const power = <i32>I64.parseInt(exponential(value, precision - 1).split("e")[1].replace("+", ""));
  let text = power < -4 || power >= precision ? exponential(value, precision - 1) : fixed(value, precision - 1 - power);
  const parts = text.split("e");
  if (!keepsZeros && parts[0].includes(".")) {
    let end = parts[0].length;
    while (parts[0].charAt(end - 1) == "0") end--;
    if (parts[0].charAt(end - 1) == ".") end--;
    text = parts[0].substring(0, end) + (parts.length > 1 ? "e" + parts[1] : "");
  }
  return text;
}

/** With a letter of `diouxX`. */
export function wholeText(value: i64, letter: string, flags: string, precision: i32): string {
  if (value == 0 && precision == 0) return "";
  const least = max(precision, 0);
  if (letter == "d" || letter == "i") {
    const digits = (value < 0 ? value.toString().substring(1) : value.toString()).padStart(least, "0");
    return (value < 0 ? "-" : flags.includes("+") ? "+" : flags.includes(" ") ? " " : "") + digits;
  }
  const base = letter == "u" ? 10 : letter == "o" ? 8 : 16;
  let text = (<u64>value).toString(base).padStart(least, "0");
  if (flags.includes("#") && base != 10 && value != 0) text = (base == 8 ? "0" : "0x") + text;
  return letter == "X" ? text.toUpperCase() : text;
}

/** With a letter of `eEfFgG`. */
export function realText(value: f64, letter: string, flags: string, precision: i32): string {
  const digits = precision < 0 ? 6 : precision;
  const kind = letter.toLowerCase();
  let text = kind == "f" || !isFinite(value) ? fixed(value, digits) : kind == "e" ? exponential(value, digits) : general(value, digits, flags.includes("#"));
  if (flags.includes("#") && isFinite(value) && !text.includes(".")) text = text.includes("e") ? text.replace("e", ".e") : text + ".";
  if (letter != kind) text = text.toUpperCase();
  return text.startsWith("-") ? text : (flags.includes("+") ? "+" : flags.includes(" ") ? " " : "") + text;
}

/** Goes through a format; where the values come from is its heirs' matter. */
export abstract class Formatter {
  isStopped: bool = false;
  /** Why it has stopped; empty when all is well. */
  error: string = "";
  private text: string = "";
  private at: i32 = 0;

  /** `letters`: of the conversions that there are besides those of numbers. */
  constructor(private format: string, private letters: string) {}

  /** What stands between conversions. */
  protected abstract literal(text: string): string;
  /** For a `*`. */
  protected abstract count(): i32;
  /** The next value. */
  protected abstract converted(letter: string, flags: string, precision: i32): string;

  /** Once through the format. @returns what it makes */
  round(): string {
    this.text = "";
    this.at = 0;
    while (this.at < this.format.length && !this.isStopped) {
      const percent = this.format.indexOf("%", this.at);
      const end = percent < 0 ? this.format.length : percent;
      if (end > this.at) this.text += this.literal(this.format.substring(this.at, end));
      this.at = end + 1;
      if (percent >= 0 && !this.isStopped) this.conversion();
    }
    return this.text;
  }

  private get upcoming(): string {
    return this.at < this.format.length ? this.format.charAt(this.at) : "";
  }

  private number(): i32 {
    if (this.upcoming == "*") {
      this.at++;
      return this.count();
    }
    let value = 0;
    while (this.at < this.format.length && isDigit(this.format.charCodeAt(this.at))) value = value * 10 + this.format.charCodeAt(this.at++) - 48;
    return value;
  }

  private conversion(): void {
    let flags = "";
    while (this.upcoming != "" && "-+ #0".includes(this.upcoming)) flags += this.format.charAt(this.at++);
    let width = this.number();
    if (width < 0) {
      flags += "-";
      width = -width;
    }
    let precision = -1;
    if (this.upcoming == ".") {
      this.at++;
      precision = this.number();
    }
    while (this.upcoming == "l") this.at++;
    const letter = this.upcoming;
    this.at++;
    if (letter == "%") {
      this.text += "%";
      return;
    }
    const isNumber = letter != "" && (WHOLE.includes(letter) || REAL.includes(letter));
    if (!isNumber && (letter == "" || !this.letters.includes(letter))) {
      this.error = "%" + letter + ": invalid conversion specification";
      this.isStopped = true;
      return;
    }
    const text = this.converted(letter, flags, precision);
    if (flags.includes("-")) this.text += text.padEnd(width);
    else if (flags.includes("0") && isNumber && text.length < width && (precision < 0 || REAL.includes(letter))) {
      const sign = text.toLowerCase().startsWith("0x") ? text.substring(0, 2) : "+- ".includes(text.charAt(0)) ? text.charAt(0) : "";
      this.text += sign + text.substring(sign.length).padStart(width - sign.length, "0");
    } else this.text += text.padStart(width);
  }
}

export function isWholeLetter(letter: string): bool {
  return WHOLE.includes(letter);
}

export function isRealLetter(letter: string): bool {
  return REAL.includes(letter);
}
