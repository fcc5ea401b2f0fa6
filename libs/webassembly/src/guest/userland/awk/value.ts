// Values of awk: a number, a text, or what was read and may be taken for either.
import { characterSlice, isSpace } from "dvos/text";
import { Formatter, general, isRealLetter, isWholeLetter, realText, wholeText } from "../formats";
import { numberEnd } from "../numbers";
import { fail } from "./syntax";

const NUMBER: i32 = 0;
const TEXT: i32 = 1;
const READ: i32 = 2;
const NOTHING: i32 = 3;

export class Value {
  constructor(private kind: i32, private number: f64, private text: string) {}

  /** Whether comparisons take it for a number. */
  get isNumeric(): bool {
    if (this.kind != READ) return this.kind != TEXT;
    const end = numberEnd(this.text);
    if (end == 0) return false;
    for (let i = end; i < this.text.length; i++) if (!isSpace(this.text.charCodeAt(i))) return false;
    return true;
  }

  get isTrue(): bool {
    return this.isNumeric ? this.asNumber != 0 : this.text != "";
  }

  get asNumber(): f64 {
    return this.kind == TEXT || this.kind == READ ? leadingNumber(this.text) : this.number;
  }

  /** A number that is not whole is written by `format`. */
  asText(format: string): string {
    return this.kind == NUMBER ? numberText(this.number, format) : this.text;
  }
}

export const nothing = new Value(NOTHING, 0, "");

export function ofNumber(number: f64): Value {
  return new Value(NUMBER, number, "");
}

export function ofText(text: string): Value {
  return new Value(TEXT, 0, text);
}

export function ofInput(text: string): Value {
  return new Value(READ, 0, text);
}

export function ofTruth(isTrue: bool): Value {
  return ofNumber(isTrue ? 1 : 0);
}

function leadingNumber(text: string): f64 {
  const end = numberEnd(text);
  return end == 0 ? 0 : F64.parseFloat(text.substring(0, end).trim());
}

function numberText(number: f64, format: string): string {
  if (number == trunc(number) && abs(number) < 1e18) return (<i64>number).toString();
  return format == "%.6g" ? general(number, 6) : formatted(format, [ofNumber(number)], format);
}

/** Values as they are; formats have their escapes resolved already. */
class ValueFormatter extends Formatter {
  private taken: i32 = 0;

  constructor(format: string, private values: Value[], private numbers: string) {
    super(format, "cs");
  }

  private value(): Value {
    if (this.taken == this.values.length) fail(0, "not enough arguments for the format");
    return this.values[this.taken++];
  }

  protected literal(text: string): string {
    return text;
  }

  protected count(): i32 {
    return <i32>this.value().asNumber;
  }

  protected converted(letter: string, flags: string, precision: i32): string {
    const value = this.value();
    if ("di".includes(letter) && !(abs(value.asNumber) < 9e18)) return realText(value.asNumber, "f", flags, 0);
    if (isWholeLetter(letter)) return wholeText(<i64>value.asNumber, letter, flags, precision);
    if (isRealLetter(letter)) return realText(value.asNumber, letter, flags, precision);
    const text = value.asText(this.numbers);
    if (letter == "c") return value.isNumeric ? String.fromCodePoint(<i32>value.asNumber) : characterSlice(text, 0, 1);
    return precision >= 0 ? characterSlice(text, 0, precision) : text;
  }
}

/** `sprintf`; `numbers` is the format for numbers that are taken as texts. */
export function formatted(format: string, values: Value[], numbers: string): string {
  const formatter = new ValueFormatter(format, values, numbers);
  const text = formatter.round();
  if (formatter.error != "") fail(0, formatter.error);
  return text;
}
