// cut, tr: parts of lines, and characters for others.
import { Command, complain, failWith, Given, missingOperand, misused } from "dvos/command";
import { Input } from "dvos/input";
import { out } from "dvos/output";
import { asByteUnits, characterEnd, charactersOf, isDigit, joined, parseWhole } from "dvos/text";
import { STDIN } from "dvos/wasi";
import { closeInput, Inputs, orStandardInput } from "./inputs";
import { Unescaper } from "./escapes";

const LAST: i32 = i32.MAX_VALUE;

/** `1,3-5,7-` as pairs; empty after a complaint. */
function ranges(text: string): i32[] {
  const found: i32[] = [];
  const parts = text.split(",");
  for (let i = 0; i < parts.length; i++) {
    const dash = parts[i].indexOf("-");
    const first = dash == 0 ? 1 : parseWhole(dash < 0 ? parts[i] : parts[i].substring(0, dash));
    const last = dash < 0 ? first : dash == parts[i].length - 1 ? LAST : parseWhole(parts[i].substring(dash + 1));
    if (first < 1 || last < first || parts[i] == "-") {
      misused(first == 0 ? "fields and positions are numbered from 1" : "invalid range '" + parts[i] + "'");
      return [];
    }
    found.push(<i32>min<i64>(first, LAST));
    found.push(<i32>min<i64>(last, LAST));
  }
  return found;
}

function isIn(ranges: i32[], position: i32): bool {
  for (let i = 0; i < ranges.length; i += 2) if (position >= ranges[i] && position <= ranges[i + 1]) return true;
  return false;
}

function cutFields(line: string, wanted: i32[], complement: bool, delimiter: string, joint: string): string {
  const fields = line.split(delimiter);
  const kept: string[] = [];
  for (let i = 0; i < fields.length; i++) if (isIn(wanted, i + 1) != complement) kept.push(fields[i]);
  return kept.join(joint);
}

/** Whether one range has both the position and the one before it. */
function continuesRange(ranges: i32[], position: i32): bool {
  for (let i = 0; i < ranges.length; i += 2) if (position > ranges[i] && position <= ranges[i + 1]) return true;
  return false;
}

function cutCharacters(line: string, wanted: i32[], complement: bool, joint: string): string {
  const characters = charactersOf(line);
  const kept: string[] = [];
  for (let i = 0; i < characters.length; i++) {
    if (isIn(wanted, i + 1) == complement) continue;
    if (kept.length > 0 && (complement ? isIn(wanted, i) : !continuesRange(wanted, i + 1))) kept.push(joint);
    kept.push(characters[i]);
  }
  return joined(kept, "");
}

export const cut = new Command("cut", "(-f LIST [-d CHARACTER] | -c LIST) [FILE...]", "prints parts of each line", `
  -f, --fields LIST  these fields, as in 1,3-5,7-
  -c, --characters LIST  these characters
  -b, --bytes LIST  these bytes
  -d, --delimiter CHARACTER  parts the fields, instead of a tab
  -s, --only-delimited  leaves out lines that have no delimiter
  --complement  all but these
  --output-delimiter TEXT  stands between the fields printed
`, (given: Given): i32 => {
  const fields = given.value("f");
  const characters = given.has("c") ? given.value("c") : given.value("b");
  if (fields === null && characters === null) {
    return misused("you must specify a list of bytes, characters, or fields");
  }
  if (given.all("f").length + given.all("c").length + given.all("b").length > 1) return misused("only one list may be specified");
  if (fields === null && given.lastOf("ds") != "") return misused("-d and -s apply only to fields");
  if (given.text("d", "") == "\n") return misused("a newline as the delimiter is not supported; sed -n selects lines");
  const wanted = ranges(fields !== null ? fields : characters!);
  if (wanted.length == 0) return 1;
  const delimiter = given.text("d", "\t");
  if (delimiter.length != 1) return failWith("the delimiter must be a single character");
  const joint = given.text("output-delimiter", fields === null ? "" : delimiter);
  const complement = given.has("complement");
  const inputs = new Inputs(orStandardInput(given.operands));
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    for (let line = input.line(); line !== null; line = input.line()) {
      if (fields === null) out.line(cutCharacters(given.has("b") ? asByteUnits(line) : line, wanted, complement, joint));
      else if (line.includes(delimiter)) out.line(cutFields(line, wanted, complement, delimiter, joint));
      else if (!given.has("s")) out.line(line);
    }
  }
  return inputs.code;
});

/** How text.ts holds the bytes from 128 on. */
const FIRST_RAW_BYTE: i32 = 0xdc80;

function isRawByte(unit: i32): bool {
  return unit >= FIRST_RAW_BYTE && unit < FIRST_RAW_BYTE + 128;
}

/** The place of a character among those that are not in the set, up to `most`. */
function placeOutside(set: i32[], unit: i32, most: i32): i32 {
  let place = 0;
  for (let other = 0; other < unit && place < most; other++) if (!set.includes(other)) place++;
  return place;
}

function addRange(to: i32[], first: i32, last: i32): void {
  for (let unit = first; unit <= last; unit++) to.push(unit);
}

function addClass(to: i32[], name: string): bool {
  if (name == "lower") addRange(to, 97, 122);
  else if (name == "upper") addRange(to, 65, 90);
  else if (name == "digit") addRange(to, 48, 57);
  else if (name == "alpha" || name == "alnum") {
    if (name == "alnum") addRange(to, 48, 57);
    addRange(to, 65, 90);
    addRange(to, 97, 122);
  } else if (name == "space") {
    addRange(to, 9, 13);
    to.push(32);
  } else if (name == "blank") {
    to.push(9);
    to.push(32);
  } else if (name == "punct") {
    addRange(to, 33, 47);
    addRange(to, 58, 64);
    addRange(to, 91, 96);
    addRange(to, 123, 126);
  } else if (name == "cntrl") {
    addRange(to, 0, 31);
    to.push(127);
  } else if (name == "print") addRange(to, 32, 126);
  else if (name == "graph") addRange(to, 33, 126);
  else if (name == "xdigit") {
    addRange(to, 48, 57);
    addRange(to, 65, 70);
    addRange(to, 97, 102);
  } else return false;
  return true;
}

/** The characters of `a-z[:digit:]\n[x*]`; null after a complaint. `wanted`: how long `[x*]` makes it. */
function characters(text: string, wanted: i32): i32[] | null {
  const found: i32[] = [];
  const plain: i32[] = [];
  // Whether a unit was escaped, so that it stands for itself.
  const escaped: bool[] = [];
  const reader = new Unescaper(text);
  while (reader.next()) {
    // A backslash before any other character quotes it.
    const isQuoting = reader.unit == 92 && !reader.wasEscaped && reader.next();
    const isPair = (reader.unit & 0xfc00) == 0xd800;
    plain.push(isPair ? text.codePointAt(reader.at++ - 1) : reader.unit);
    escaped.push(isQuoting || reader.wasEscaped);
  }
  for (let i = 0; i < plain.length; i++) {
    if (plain[i] == 91 && !escaped[i] && i + 1 < plain.length) {
      if (plain[i + 1] == 58) {
        let end = i + 2;
        let name = "";
        while (end < plain.length && plain[end] != 58) name += String.fromCharCode(plain[end++]);
        if (end + 1 < plain.length && plain[end + 1] == 93) {
          if (!addClass(found, name)) {
            complain("invalid character class '" + name + "'");
            return null;
          }
          i = end + 1;
          continue;
        }
      }
      if (i + 4 < plain.length && plain[i + 1] == 61 && plain[i + 3] == 61 && plain[i + 4] == 93) {
        found.push(plain[i + 2]);
        i += 4;
        continue;
      }
      if (i + 3 < plain.length && plain[i + 2] == 42) {
        let end = i + 3;
        let count = 0;
        while (end < plain.length && isDigit(plain[end])) count = count * (plain[i + 3] == 48 ? 8 : 10) + plain[end++] - 48;
        if (end < plain.length && plain[end] == 93) {
          if (count == 0) count = wanted - found.length - (plain.length - end - 1);
          for (let k = 0; k < count; k++) found.push(plain[i + 1]);
          i = end;
          continue;
        }
      }
    }
    if (i + 2 < plain.length && plain[i + 1] == 45 && !escaped[i + 1]) {
      if (plain[i + 2] < plain[i]) {
        complain("range-endpoints of '" + text + "' are in reverse collating sequence order");
        return null;
      }
      if (plain[i] < 128 && isRawByte(plain[i + 2])) {
        addRange(found, plain[i], 127);
        addRange(found, FIRST_RAW_BYTE, plain[i + 2]);
      } else addRange(found, plain[i], plain[i + 2]);
      i += 2;
    } else found.push(plain[i]);
  }
  return found;
}

export const tr = new Command("tr", "[-cds] SET [SET]", "replaces or deletes characters of standard input", `
  -c, --complement  all characters but those of the first SET
  -C  the same as -c
  -d, --delete  deletes the characters of the first SET
  -s, --squeeze-repeats  leaves one of the same that follow one another, of the last SET
  -t, --truncate-set1  no more of the first SET than the second has
`, (given: Given): i32 => {
  const deletes = given.has("d");
  const squeezes = given.has("s");
  const sets = given.operands;
  if (sets.length == 0) return missingOperand();
  if (sets.length == 1 && deletes == squeezes) return missingOperand(sets[0]);
  if (sets.length > 2 || (sets.length == 2 && deletes && !squeezes)) {
    return misused("extra operand '" + sets[sets.length == 2 ? 1 : 2] + "'");
  }
  const complement = given.has("c") || given.has("C");
  const first = characters(sets[0], 0);
  if (first === null) return 1;
  const second = sets.length > 1 ? characters(sets[1], first.length) : null;
  if (sets.length > 1 && second === null) return 1;
  if (second !== null && second.length == 0 && !deletes) return failWith("when not truncating set1, string2 must be non-empty");
  const squeezed = second !== null ? second : first;
  const translates = second !== null && !deletes;
  const input = new Input(STDIN);
  let last = -1;
  const isByBytes = first.some((unit) => isRawByte(unit));
  for (let text = input.line(); text !== null; text = input.line()) {
    const line = isByBytes ? asByteUnits(text) : text;
    const length = input.isWhole ? line.length + 1 : line.length;
    for (let i = 0; i < length; i = characterEnd(line, i)) {
      let unit: i32 = i < line.length ? line.codePointAt(i) : 10;
      // The last of equal ones in the first set counts.
      const at = first.lastIndexOf(unit);
      const isMeant = (at >= 0) != complement;
      if (isMeant && deletes) continue;
      if (isMeant && translates) {
        const place = complement ? placeOutside(first, unit, second!.length - 1) : min(at, second!.length - 1);
        if (!(given.has("t") && at >= second!.length)) unit = second![place];
      }
      if (squeezes && unit == last) {
        const isSqueezed = squeezed.includes(unit) != (complement && second === null);
        if (isSqueezed) continue;
      }
      last = unit;
      if (unit < 128) out.byte(unit);
      else out.put(String.fromCodePoint(unit));
    }
  }
  return closeInput(input, "-");
});
