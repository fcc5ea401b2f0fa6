// Regular expressions of POSIX, basic and extended, with the usual additions (\+ \? \| \w \s \b \< \>).
//
//   text ──parse──▶ tree ──emit──▶ instructions ──match──▶ positions of the groups
//
// The matcher tries paths in order of preference and never the same instruction at the same place twice, so the time is
// bounded by the pattern's length times the line's. Only back references (\1) cannot be matched so: those may take long.
import {
  BACK, EITHER, EMPTY, END, GROUP, isWordAt, lower, NO_LIMIT, NO_WORD_EDGE, RegexParser, REPEAT, SEQUENCE, SET, START, Tree, UNIT, UnitSet, WORD_EDGE, WORD_START,
} from "./regex-parser";
import { characterEnd } from "./text";

/** Only instructions: go on at `a`, or else at `b`; remember the place in slot `a`; fail where nothing was read since. */
const SPLIT: i32 = 15;
const JUMP: i32 = 16;
const SAVE: i32 = 17;
const PROGRESS: i32 = 18;
const FOUND: i32 = 19;

const PROGRAM_MAX: i32 = 20000;

export class Regex {
  /** Why the pattern cannot be used; empty when it can. */
  error: string = "";
  groups: i32 = 0;
  /** Of the last match: where each group begins and ends, the whole match first; -1 for one that took no part. */
  places: StaticArray<i32> = new StaticArray<i32>(0);

  private sets: UnitSet[] = [];
  private hasBack: bool = false;
  private hasEither: bool = false;
  private marks: i32 = 0;

  private kinds: i32[] = [];
  private first: i32[] = [];
  private second: i32[] = [];

  private visited: StaticArray<u32> = new StaticArray<u32>(0);
  private stack: i32[] = [];
  /** All that the pattern is, when it is nothing but that. */
  private literal: string = "";

  constructor(pattern: string, isExtended: bool, private ignoresCase: bool = false) {
    const parser = new RegexParser(pattern, isExtended);
    const tree = parser.parse();
    this.error = parser.error;
    this.groups = parser.groups;
    this.sets = parser.sets;
    this.hasBack = parser.hasBack;
    this.hasEither = parser.hasEither;
    if (this.error == "") {
      this.emit(tree);
      this.put(FOUND, 0, 0);
      if (this.kinds.length > PROGRAM_MAX) this.error = "Regular expression too big";
      this.places = new StaticArray<i32>(2 * (this.groups + 1) + this.marks);
      if (!ignoresCase) this.findLiteral();
    }
  }

  private findLiteral(): void {
    for (let i = 0; i < this.kinds.length - 1; i++) {
      if (this.kinds[i] != UNIT) {
        this.literal = "";
        return;
      }
      this.literal += String.fromCodePoint(this.first[i]);
    }
  }

  // --- instructions ---

  private put(kind: i32, a: i32, b: i32): i32 {
    this.kinds.push(kind);
    this.first.push(a);
    this.second.push(b);
    return this.kinds.length - 1;
  }

  private emit(tree: Tree): void {
    if (this.kinds.length > PROGRAM_MAX) return;
    const kind = tree.kind;
    if (kind == SEQUENCE) {
      this.emit(tree.left!);
      this.emit(tree.right!);
    } else if (kind == GROUP) {
      this.put(SAVE, 2 * tree.value, 0);
      this.emit(tree.left!);
      this.put(SAVE, 2 * tree.value + 1, 0);
    } else if (kind == EITHER) {
      const split = this.put(SPLIT, this.kinds.length + 1, 0);
      this.emit(tree.left!);
      const jump = this.put(JUMP, 0, 0);
      this.second[split] = this.kinds.length;
      this.emit(tree.right!);
      this.first[jump] = this.kinds.length;
    } else if (kind == REPEAT) this.emitRepeat(tree);
    else if (kind != EMPTY) this.put(kind, this.ignoresCase && kind == UNIT ? lower(tree.value) : tree.value, 0);
  }

  private emitRepeat(tree: Tree): void {
    const body = tree.left!;
    for (let i = 0; i < tree.value; i++) this.emit(body);
    if (tree.most == NO_LIMIT) {
      const split = this.put(SPLIT, this.kinds.length + 1, 0);
      // Where places are visited once only, an empty round ends by itself.
      const slot = this.hasBack ? 2 * (this.groups + 1) + this.marks++ : -1;
      if (slot >= 0) this.put(SAVE, slot, 0);
      this.emit(body);
      if (slot >= 0) this.put(PROGRESS, slot, 0);
      this.put(JUMP, split, 0);
      this.second[split] = this.kinds.length;
      return;
    }
    const splits: i32[] = [];
    for (let i = tree.value; i < tree.most; i++) {
      splits.push(this.put(SPLIT, this.kinds.length + 1, 0));
      this.emit(body);
    }
    for (let i = 0; i < splits.length; i++) this.second[splits[i]] = this.kinds.length;
  }

  // --- matching ---

  /** Finds the first match from `from` on; `places` tells where. */
  matches(text: string, from: i32 = 0): bool {
    if (this.literal != "") {
      const found = text.indexOf(this.literal, from);
      this.places[0] = found;
      this.places[1] = found + this.literal.length;
      return found >= 0;
    }
    if (!this.hasBack) {
      const words = (this.kinds.length * (text.length - from + 1) + 31) >> 5;
      if (this.visited.length < words) this.visited = new StaticArray<u32>(words * 2);
      else memory.fill(changetype<usize>(this.visited), 0, <usize>words << 2);
    }
    const isAnchored = this.kinds[0] == START;
    const only = this.kinds[0] == UNIT && !this.ignoresCase ? this.first[0] : -1;
    for (let start = from; start <= text.length; start = characterEnd(text, start)) {
      if (isAnchored && start > 0) return false;
      if (only >= 0 && (start == text.length || text.codePointAt(start) != only)) continue;
      if (this.matchAt(text, start, from)) return true;
    }
    return false;
  }

  /** What group `number` matched; empty when it took no part. */
  textOf(text: string, number: i32): string {
    if (number > this.groups || this.places[2 * number] < 0) return "";
    return text.substring(this.places[2 * number], this.places[2 * number + 1]);
  }

  /** Alternatives are waiting on the stack as (instruction, place); (-1 - slot, value) gives a slot its value back. */
  private matchAt(text: string, start: i32, from: i32): bool {
    const kinds = this.kinds, first = this.first, second = this.second, places = this.places, stack = this.stack;
    const width = text.length - from + 1;
    let longest = -1;
    let kept: StaticArray<i32> | null = null;
    for (let i = 0; i < places.length; i++) places[i] = -1;
    stack.length = 0;
    stack.push(0);
    stack.push(start);
    while (stack.length > 0) {
      let at = stack.pop();
      let step = stack.pop();
      if (step < 0) {
        places[-1 - step] = at;
        continue;
      }
      for (;;) {
        if (!this.hasBack) {
          const bit = step * width + at - from;
          const word = unchecked(this.visited[bit >> 5]);
          const mask: u32 = 1 << (bit & 31);
          if (word & mask) break;
          unchecked((this.visited[bit >> 5] = word | mask));
        }
        const kind = unchecked(kinds[step]);
        const value = unchecked(first[step]);
        if (kind == FOUND) {
          if (at > longest) {
            longest = at;
            places[0] = start;
            places[1] = at;
            // POSIX wants the longest match; without alternatives the first is it.
            if (!this.hasEither || at == text.length) return true;
            kept = places.slice<StaticArray<i32>>();
          }
          break;
        }
        if (kind == JUMP) {
          step = value;
          continue;
        }
        if (kind == SPLIT) {
          stack.push(unchecked(second[step]));
          stack.push(at);
          step = value;
          continue;
        }
        if (kind == SAVE) {
          stack.push(-1 - value);
          stack.push(places[value]);
          places[value] = at;
        } else if (kind == PROGRESS) {
          if (places[value] == at) break;
        } else if (kind <= SET) {
          if (at >= text.length) break;
          const unit = text.codePointAt(at);
          if (kind == UNIT && (this.ignoresCase ? lower(unit) : unit) != value) break;
          if (kind == SET && !this.sets[value].matches(unit, this.ignoresCase)) break;
          at += unit > 0xffff ? 2 : 1;
        } else if (kind == BACK) {
          const group = this.textOf(text, value);
          const again = text.substring(at, at + group.length);
          if (places[2 * value + 1] < 0 || (this.ignoresCase ? again.toLowerCase() != group.toLowerCase() : again != group)) break;
          at += group.length;
        } else if (!this.holds(text, at, kind)) break;
        step++;
      }
    }
    if (longest < 0) return false;
    for (let i = 0; i < places.length; i++) places[i] = kept![i];
    return true;
  }

  private holds(text: string, at: i32, kind: i32): bool {
    if (kind == START) return at == 0;
    if (kind == END) return at == text.length;
    const before = isWordAt(text, at - 1);
    const after = isWordAt(text, at);
    if (kind == WORD_EDGE) return before != after;
    if (kind == NO_WORD_EDGE) return before == after;
    return kind == WORD_START ? !before && after : before && !after;
  }
}
