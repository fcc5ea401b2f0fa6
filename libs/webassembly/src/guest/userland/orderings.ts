// The orders in which sort compares keys.
import { isDigit, isSpace } from "dvos/text";
import { leadingReal } from "./numbers";

export function compareTexts(a: string, b: string): i32 {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** The number that a text begins with, kept as digits so that it may have any length. */
class Digits {
  sign: i32 = 0;
  /** The digits without leading zeros are from `start` to `end`; the point is or would be at `point`. */
  start: i32 = 0;
  point: i32 = 0;
  end: i32 = 0;
  text: string = "";

  read(text: string): Digits {
    let at = 0;
    while (isSpace(text.charCodeAt(at))) at++;
    const sign = text.charCodeAt(at) == 45 ? -1 : 1;
    if (sign < 0) at++;
    while (text.charCodeAt(at) == 48) at++;
    this.start = at;
    while (isDigit(text.charCodeAt(at))) at++;
    this.point = at;
    this.sign = at > this.start ? sign : 0;
    if (text.charCodeAt(at) == 46) while (isDigit(text.charCodeAt(++at))) if (text.charCodeAt(at) != 48) this.sign = sign;
    this.end = at;
    this.text = text;
    return this;
  }

  digit(index: i32): i32 {
    const at = this.start + index;
    return at < this.end && at != this.point ? this.text.charCodeAt(at) : 48;
  }

  /** 1 for K, 2 for M, and so on. */
  get unit(): i32 {
    return this.end < this.text.length ? "KMGTPEZY".indexOf(this.text.charAt(this.end).replace("k", "K")) + 1 : 0;
  }
}

const left = new Digits();
const right = new Digits();

function compareNumbers(a: Digits, b: Digits, hasUnits: bool): i32 {
  if (a.sign != b.sign) return a.sign - b.sign;
  let order = hasUnits ? a.unit - b.unit : 0;
  if (order == 0) order = a.point - a.start - (b.point - b.start);
  for (let i = 0; order == 0 && i < max(a.end - a.start, b.end - b.start); i++) order = a.digit(i) - b.digit(i);
  return a.sign * order;
}

/** What is no number comes first, then NaN. */
function rankOf(text: string, value: f64): i32 {
  return !isNaN(value) ? 2 : <i32>text.trimStart().toLowerCase().startsWith("nan");
}

function compareReals(a: string, b: string): i32 {
  const x = leadingReal(a);
  const y = leadingReal(b);
  return x < y ? -1 : x > y ? 1 : rankOf(a, x) - rankOf(b, y);
}

/** `how`: the letters of sort's options. */
export function compareBy(a: string, b: string, how: string): i32 {
  let order = 0;
  if (how.includes("n") || how.includes("h")) order = compareNumbers(left.read(a), right.read(b), how.includes("h"));
  else if (how.includes("g")) order = compareReals(a, b);
  else order = how.includes("f") ? compareTexts(a.toUpperCase(), b.toUpperCase()) : compareTexts(a, b);
  return how.includes("r") ? -order : order;
}
