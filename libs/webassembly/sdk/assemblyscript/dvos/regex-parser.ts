// Reads regular expressions into trees. regex.ts matches them.
import { characterEnd, isDigit } from "./text";

export const EMPTY: i32 = 0;
export const UNIT: i32 = 1;
export const ANY: i32 = 2;
export const SET: i32 = 3;
export const START: i32 = 4;
export const END: i32 = 5;
export const WORD_EDGE: i32 = 6;
export const NO_WORD_EDGE: i32 = 7;
export const WORD_START: i32 = 8;
export const WORD_END: i32 = 9;
export const BACK: i32 = 10;
export const GROUP: i32 = 11;
export const SEQUENCE: i32 = 12;
export const EITHER: i32 = 13;
export const REPEAT: i32 = 14;
export const NO_LIMIT: i32 = -1;
const REPEAT_MAX: i32 = 1000;

export class Tree {
  left: Tree | null = null;
  right: Tree | null = null;
  /** The unit, the group's number, the set's, or the least count. */
  value: i32 = 0;
  most: i32 = 0;

  constructor(public kind: i32) {}
}

/** Units that a bracket expression matches. */
export class UnitSet {
  isNegated: bool = false;
  /** Pairs: first and last. */
  ranges: i32[] = [];
  private hasUpper: bool = false;
  private hasLower: bool = false;

  add(first: i32, last: i32): void {
    this.ranges.push(first);
    this.ranges.push(last);
  }

  private holds(unit: i32): bool {
    for (let i = 0; i < this.ranges.length; i += 2) {
      if (unit >= unchecked(this.ranges[i]) && unit <= unchecked(this.ranges[i + 1])) return true;
    }
    return (this.hasUpper && lower(unit) != unit) || (this.hasLower && upper(unit) != unit);
  }

  matches(unit: i32, ignoresCase: bool): bool {
    let isIn = this.holds(unit);
    if (!isIn && ignoresCase) isIn = this.holds(lower(unit)) || this.holds(upper(unit));
    return isIn != this.isNegated;
  }

  addClass(name: string): bool {
    if (name == "alpha") this.letters();
    else if (name == "digit") this.add(48, 57);
    else if (name == "alnum") {
      this.letters();
      this.add(48, 57);
    } else if (name == "upper") this.hasUpper = true;
    else if (name == "lower") this.hasLower = true;
    else if (name == "space") {
      this.add(9, 13);
      this.add(32, 32);
    } else if (name == "blank") {
      this.add(9, 9);
      this.add(32, 32);
    } else if (name == "punct") {
      this.add(33, 47);
      this.add(58, 64);
      this.add(91, 96);
      this.add(123, 126);
    } else if (name == "cntrl") {
      this.add(0, 31);
      this.add(127, 127);
    } else if (name == "print" || name == "graph") {
      this.add(name == "print" ? 32 : 33, 126);
      this.add(0xa0, 0xd7ff);
      this.add(0xe000, 0x10ffff);
    } else if (name == "xdigit") {
      this.add(48, 57);
      this.add(65, 70);
      this.add(97, 102);
    } else return false;
    return true;
  }

  /** Also those of Latin, Greek, Cyrillic and CJK. */
  private letters(): void {
    this.add(65, 90);
    this.add(97, 122);
    this.add(0xc0, 0xd6);
    this.add(0xd8, 0xf6);
    this.add(0xf8, 0x24f);
    this.add(0x370, 0x52f);
    this.add(0x1e00, 0x1fbc);
    this.add(0x3041, 0xd7a3);
  }
}

let alphanumeric: UnitSet | null = null;

/** Whether a letter, a digit or `_` is there. */
export function isWordAt(text: string, at: i32): bool {
  if (alphanumeric === null) {
    alphanumeric = new UnitSet();
    alphanumeric!.addClass("alnum");
  }
  return text.charCodeAt(at) == 95 || alphanumeric!.matches(text.charCodeAt(at), false);
}

export function lower(unit: i32): i32 {
  if (unit < 128) return unit >= 65 && unit <= 90 ? unit + 32 : unit;
  return String.fromCodePoint(unit).toLowerCase().codePointAt(0);
}

export function upper(unit: i32): i32 {
  if (unit < 128) return unit >= 97 && unit <= 122 ? unit - 32 : unit;
  return String.fromCodePoint(unit).toUpperCase().codePointAt(0);
}

export class RegexParser {
  /** Why the pattern cannot be used; empty when it can. */
  error: string = "";
  groups: i32 = 0;
  sets: UnitSet[] = [];
  /** Whether there is a back reference, and an alternative. */
  hasBack: bool = false;
  hasEither: bool = false;
  private at: i32 = 0;
  private openGroups: i32 = 0;

  constructor(private pattern: string, private isExtended: bool) {}

  parse(): Tree {
    const tree = this.alternatives();
    if (this.error == "" && this.at < this.pattern.length) this.error = this.isExtended ? "Unmatched ) or \\)" : "Unmatched \\( or \\)";
    return tree;
  }

  private unit(ahead: i32 = 0): i32 {
    const at = this.at + ahead;
    return at < this.pattern.length ? this.pattern.codePointAt(at) : -1;
  }

  /** Whether the operator comes next: with a backslash in basic expressions, without in extended ones. */
  private isNext(operator: i32): bool {
    return this.isExtended ? this.unit() == operator : this.unit() == 92 && this.unit(1) == operator;
  }

  private skipOperator(): void {
    this.at += this.isExtended ? 1 : 2;
  }

  private alternatives(): Tree {
    let left = this.sequence();
    while (this.error == "" && this.isNext(124)) {
      this.skipOperator();
      const either = new Tree(EITHER);
      either.left = left;
      either.right = this.sequence();
      left = either;
      this.hasEither = true;
    }
    return left;
  }

  private sequence(): Tree {
    let whole: Tree | null = null;
    const start = this.at;
    while (this.error == "" && this.unit() >= 0 && !this.isNext(124)) {
      if (this.isNext(41) && (this.openGroups > 0 || !this.isExtended)) break;
      const item = this.repeated(this.at == start);
      if (whole === null) whole = item;
      else {
        const both = new Tree(SEQUENCE);
        both.left = whole;
        both.right = item;
        whole = both;
      }
    }
    return whole === null ? new Tree(EMPTY) : whole;
  }

  private repeated(isFirst: bool): Tree {
    let item = this.atom(isFirst);
    while (this.error == "") {
      let least = 0;
      let most = NO_LIMIT;
      if (this.unit() == 42 && !(isFirst && item.kind == START && !this.isExtended)) this.at++;
      else if (this.isNext(43)) {
        this.skipOperator();
        least = 1;
      } else if (this.isNext(63)) {
        this.skipOperator();
        most = 1;
      } else if (this.isNext(123) && (!this.isExtended || this.isInterval())) {
        this.skipOperator();
        least = this.number();
        most = least;
        if (this.unit() == 44) {
          this.at++;
          most = isDigit(this.unit()) ? this.number() : NO_LIMIT;
        }
        if (!this.isNext(125)) {
          this.error = "Invalid content of \\{\\}";
          return item;
        }
        this.skipOperator();
        if (least > REPEAT_MAX || most > REPEAT_MAX) this.error = "Regular expression too big";
        else if (most != NO_LIMIT && most < least) this.error = "Invalid content of \\{\\}";
      } else break;
      // A group that may be left out is an alternative, too.
      if (item.kind == GROUP) this.hasEither = true;
      const repeat = new Tree(REPEAT);
      repeat.left = item;
      repeat.value = least;
      repeat.most = most;
      item = repeat;
    }
    return item;
  }

  /** In an extended expression a brace that begins no interval stands for itself. */
  private isInterval(): bool {
    let ahead = 1;
    while (isDigit(this.unit(ahead)) || this.unit(ahead) == 44) ahead++;
    return ahead > 1 && this.unit(ahead) == 125;
  }

  private number(): i32 {
    let value = 0;
    while (isDigit(this.unit())) {
      value = min(value * 10 + this.unit() - 48, REPEAT_MAX + 1);
      this.at++;
    }
    return value;
  }

  private leaf(kind: i32, value: i32 = 0): Tree {
    const tree = new Tree(kind);
    tree.value = value;
    return tree;
  }

  private atom(isFirst: bool): Tree {
    const unit = this.unit();
    if (this.isNext(40)) return this.group();
    this.at = characterEnd(this.pattern, this.at);
    if (unit == 46) return this.leaf(ANY);
    if (unit == 91) return this.bracket();
    if (unit == 94 && (this.isExtended || isFirst)) return this.leaf(START);
    if (unit == 36 && (this.isExtended || this.unit() < 0 || this.isNext(41) || this.isNext(124))) return this.leaf(END);
    if (unit == 92) return this.escaped();
    if (this.isExtended && isFirst && (unit == 43 || unit == 63)) this.error = "Invalid preceding regular expression";
    return this.leaf(UNIT, unit);
  }

  private group(): Tree {
    this.skipOperator();
    const group = this.leaf(GROUP, ++this.groups);
    this.openGroups++;
    group.left = this.alternatives();
    this.openGroups--;
    if (this.error == "" && !this.isNext(41)) this.error = "Unmatched ( or \\(";
    else this.skipOperator();
    return group;
  }

  private escaped(): Tree {
    const unit = this.unit();
    if (unit < 0) {
      this.error = "Trailing backslash";
      return this.leaf(EMPTY);
    }
    this.at++;
    if (unit >= 49 && unit <= 57) {
      if (unit - 48 > this.groups) this.error = "Invalid back reference";
      this.hasBack = true;
      return this.leaf(BACK, unit - 48);
    }
    if (unit == 110) return this.leaf(UNIT, 10);
    if (unit == 116) return this.leaf(UNIT, 9);
    if (unit == 96) return this.leaf(START);
    if (unit == 39) return this.leaf(END);
    if (unit == 98) return this.leaf(WORD_EDGE);
    if (unit == 66) return this.leaf(NO_WORD_EDGE);
    if (unit == 60) return this.leaf(WORD_START);
    if (unit == 62) return this.leaf(WORD_END);
    if (unit == 119 || unit == 87 || unit == 115 || unit == 83) {
      const set = new UnitSet();
      set.addClass((unit | 32) == 119 ? "alnum" : "space");
      if ((unit | 32) == 119) set.add(95, 95);
      set.isNegated = unit < 97;
      this.sets.push(set);
      return this.leaf(SET, this.sets.length - 1);
    }
    return this.leaf(UNIT, unit);
  }

  private bracket(): Tree {
    if (this.unit() == 58 && new UnitSet().addClass(this.pattern.substring(this.at + 1, this.pattern.indexOf(":]", this.at)))) {
      this.error = "character class syntax is [[:space:]], not [:space:]";
    }
    const set = new UnitSet();
    if (this.unit() == 94) {
      set.isNegated = true;
      this.at++;
    }
    for (let isFirst = true; ; isFirst = false) {
      let unit = this.unit();
      if (unit < 0) {
        this.error = "Unmatched [, [^, [:, [., or [=";
        break;
      }
      this.at = characterEnd(this.pattern, this.at);
      if (unit == 93 && !isFirst) break;
      const kind = this.unit();
      if (unit == 91 && (kind == 58 || kind == 46 || kind == 61)) {
        const end = this.pattern.indexOf(String.fromCharCode(kind) + "]", this.at + 1);
        if (end < 0) {
          this.error = "Unmatched [, [^, [:, [., or [=";
          break;
        }
        const name = this.pattern.substring(this.at + 1, end);
        this.at = end + 2;
        if (kind == 58) {
          if (!set.addClass(name)) this.error = "Invalid character class name";
          continue;
        }
        unit = name.charCodeAt(0);
      } else if (unit == 92 && kind == 92) this.at++;
      else if (unit == 92 && (kind == 110 || kind == 116)) {
        // As sed and grep read them.
        this.at++;
        unit = kind == 110 ? 10 : 9;
      }
      let last = unit;
      if (this.unit() == 45 && this.unit(1) != 93 && this.unit(1) >= 0) {
        last = this.unit(1);
        this.at = characterEnd(this.pattern, this.at + 1);
        if (last < unit) this.error = "Invalid range end";
      }
      set.add(unit, last);
    }
    this.sets.push(set);
    return this.leaf(SET, this.sets.length - 1);
  }
}
