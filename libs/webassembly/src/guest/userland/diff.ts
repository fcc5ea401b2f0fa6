// diff: the lines in which two files differ, by Myers' algorithm (1986).
import { Command, complain, Given, missingOperand, wholeNumber } from "dvos/command";
import { isDirectory, status } from "dvos/files";
import { out } from "dvos/output";
import { baseName, join } from "dvos/paths";
import { Moment } from "dvos/time";
import { closeInput, openInput } from "./inputs";
import { requiredZone } from "./zone";

const TROUBLE: i32 = 2;

class Text {
  lines: string[] = [];
  isWhole: bool = true;
}

function readText(name: string): Text | null {
  const input = openInput(name);
  if (input === null) return null;
  const text = new Text();
  for (let line = input.line(); line !== null; line = input.line()) {
    text.lines.push(line);
    text.isWhole = input.isWhole;
  }
  return closeInput(input, name) == 0 ? text : null;
}

/** Lines from `oldStart` to `oldEnd` have become those from `newStart` to `newEnd`. */
class Change {
  constructor(public oldStart: i32, public oldEnd: i32, public newStart: i32, public newEnd: i32) {}
}

function addStep(changes: Change[], x: i32, y: i32, isDeletion: bool): void {
  // They come from the end to the beginning.
  if (changes.length > 0) {
    const last = changes[changes.length - 1];
    if (last.oldStart == (isDeletion ? x + 1 : x) && last.newStart == (isDeletion ? y : y + 1)) {
      last.oldStart = x;
      last.newStart = y;
      return;
    }
  }
  changes.push(new Change(x, isDeletion ? x + 1 : x, y, isDeletion ? y : y + 1));
}

function compare(a: string[], b: string[]): Change[] {
  const most = a.length + b.length;
  const reach = new StaticArray<i32>(2 * most + 3);
  const offset = most + 1;
  const history: StaticArray<i32>[] = [];
  let steps = 0;
  for (let isDone = false; ; steps++) {
    // Only the diagonals that were reached are kept.
    const kept = new StaticArray<i32>(2 * steps + 3);
    for (let i = 0; i < kept.length; i++) kept[i] = reach[offset - steps - 1 + i];
    history.push(kept);
    for (let k = -steps; k <= steps && !isDone; k += 2) {
      const down = k == -steps || (k != steps && reach[offset + k - 1] < reach[offset + k + 1]);
      let x = down ? reach[offset + k + 1] : reach[offset + k - 1] + 1;
      let y = x - k;
      while (x < a.length && y < b.length && a[x] == b[y]) {
        x++;
        y++;
      }
      reach[offset + k] = x;
      isDone = x >= a.length && y >= b.length;
    }
    if (isDone) break;
  }
  const changes: Change[] = [];
  let x = a.length;
  let y = b.length;
  for (let d = steps; d > 0; d--) {
    const former = history[d];
    const middle = d + 1;
    const k = x - y;
    const down = k == -d || (k != d && former[middle + k - 1] < former[middle + k + 1]);
    const formerK = down ? k + 1 : k - 1;
    const formerX = former[middle + formerK];
    const formerY = formerX - formerK;
    addStep(changes, formerX, formerY, !down);
    x = formerX;
    y = formerY;
  }
  return changes.reverse();
}

function range(start: i32, end: i32): string {
  return end - start <= 1 ? max(end, start).toString() : (start + 1).toString() + "," + end.toString();
}

function putLines(mark: string, text: Text, start: i32, end: i32): void {
  for (let i = start; i < end; i++) {
    out.line(mark + text.lines[i]);
    if (i == text.lines.length - 1 && !text.isWhole) out.line("\\ No newline at end of file");
  }
}

function putNormal(changes: Change[], a: Text, b: Text): void {
  for (let i = 0; i < changes.length; i++) {
    const change = changes[i];
    const letter = change.oldStart == change.oldEnd ? "a" : change.newStart == change.newEnd ? "d" : "c";
    out.line(range(change.oldStart, change.oldEnd) + letter + range(change.newStart, change.newEnd));
    putLines("< ", a, change.oldStart, change.oldEnd);
    if (letter == "c") out.line("---");
    putLines("> ", b, change.newStart, change.newEnd);
  }
}

function hunkRange(start: i32, end: i32): string {
  const count = end - start;
  return (count == 0 ? start : start + 1).toString() + (count == 1 ? "" : "," + count.toString());
}

function putUnified(changes: Change[], a: Text, b: Text, context: i32): void {
  for (let i = 0; i < changes.length; ) {
    let last = i;
    while (last + 1 < changes.length && changes[last + 1].oldStart - changes[last].oldEnd <= 2 * context) last++;
    const before = min(context, changes[i].oldStart);
    const after = min(context, a.lines.length - changes[last].oldEnd);
    out.line("@@ -" + hunkRange(changes[i].oldStart - before, changes[last].oldEnd + after) +
      " +" + hunkRange(changes[i].newStart - before, changes[last].newEnd + after) + " @@");
    let at = changes[i].oldStart - before;
    for (; i <= last; i++) {
      putLines(" ", a, at, changes[i].oldStart);
      putLines("-", a, changes[i].oldStart, changes[i].oldEnd);
      putLines("+", b, changes[i].newStart, changes[i].newEnd);
      at = changes[i].oldEnd;
    }
    putLines(" ", a, at, at + after);
  }
}

function heading(mark: string, name: string): string {
  const found = status(name);
  return mark + " " + name + (found === null ? "" : "\t" + new Moment(found.modified, requiredZone()).format("%Y-%m-%d %H:%M:%S.%N %z"));
}

export const diff = new Command("diff", "[-qu] [-U COUNT] FILE FILE", "prints the lines in which two files differ", `
  -u  with three lines around each change, as patches have them
  -U, --unified COUNT  with COUNT lines around each change
  -q, --brief  only tells that they differ
  -i, --ignore-case  a and A are the same
  -w, --ignore-all-space  blanks do not count
`, (given: Given): i32 => {
  const names = given.operands;
  if (names.length != 2) {
    if (names.length < 2) missingOperand(names.length == 1 ? names[0] : "");
    else complain("extra operand '" + names[2] + "'");
    return TROUBLE;
  }
  if (isDirectory(names[0]) && !isDirectory(names[1])) names[0] = join(names[0], baseName(names[1]));
  else if (isDirectory(names[1]) && !isDirectory(names[0])) names[1] = join(names[1], baseName(names[0]));
  const a = readText(names[0]);
  const b = readText(names[1]);
  if (a === null || b === null) return TROUBLE;
  const context = <i32>wholeNumber(given.text("U", "3"), "context length");
  if (context < 0) return TROUBLE;
  // A last line without its end differs from one with it.
  const changes = compare(comparable(a, given), comparable(b, given));
  if (changes.length == 0) return 0;
  if (given.has("q")) out.line("Files " + names[0] + " and " + names[1] + " differ");
  else if (given.has("u") || given.has("U")) {
    out.line(heading("---", names[0]));
    out.line(heading("+++", names[1]));
    putUnified(changes, a, b, context);
  } else putNormal(changes, a, b);
  return 1;
}).misusedAs(TROUBLE);

function comparable(text: Text, given: Given): string[] {
  const lines: string[] = [];
  for (let i = 0; i < text.lines.length; i++) {
    let line = text.lines[i];
    if (given.has("i")) line = line.toLowerCase();
    if (given.has("w")) line = line.replaceAll(" ", "").replaceAll("\t", "").replaceAll("\r", "");
    lines.push(i == text.lines.length - 1 && !text.isWhole && !given.has("w") ? line + "\n" : line);
  }
  return lines;
}
