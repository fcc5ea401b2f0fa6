// cmp, od, hexdump: files byte by byte.
import { Command, complain, complainOf, Given, missingOperand, misused } from "dvos/command";
import { REGULAR, statusOf } from "dvos/files";
import { Input } from "dvos/input";
import { out } from "dvos/output";
import { Regex } from "dvos/regex";
import { closeInput, hasTooMany, openInput, orStandardInput } from "./inputs";
import { parseInteger } from "./numbers";

function sizeOf(input: Input): i64 {
  const found = statusOf(input.fd);
  return found !== null && found.kind == REGULAR ? found.size : i64.MAX_VALUE;
}

export const cmp = new Command("cmp", "[-ls] FILE [FILE]", "tells where two files first differ", `
  -s, --quiet  prints nothing: the exit code tells
  -l, --verbose  prints each byte that differs
`, (given: Given): i32 => {
  const names = given.operands;
  if (names.length == 0) {
    missingOperand();
    return 2;
  }
  if (hasTooMany(names, 2)) return 2;
  if (names.length == 1) names.push("-");
  const first = openInput(names[0]);
  const second = openInput(names[1]);
  if (first === null || second === null) return 2;
  if (first == second) return 0;
  const width = min(sizeOf(first), sizeOf(second)).toString().length;
  let code = 0;
  let lines: i64 = 1;
  for (let at: i64 = 1; ; at++) {
    const a = first.byte();
    const b = second.byte();
    if (first.hasFailed || second.hasFailed) return complainOf(names[first.hasFailed ? 0 : 1]) + 1;
    if (a < 0 && b < 0) return code;
    if (a < 0 || b < 0) {
      const place = at == 1 ? " which is empty" : " after byte " + (at - 1).toString() + (given.has("l") ? "" : ", in line " + lines.toString());
      if (!given.has("s")) complain("EOF on " + names[a < 0 ? 0 : 1] + place);
      return 1;
    }
    if (a != b) {
      code = 1;
      if (given.has("s")) return code;
      if (!given.has("l")) {
        out.line(names[0] + " " + names[1] + " differ: byte " + at.toString() + ", line " + lines.toString());
        return code;
      }
      out.line(at.toString().padStart(width) + " " + a.toString(8).padStart(3) + " " + b.toString(8).padStart(3));
    }
    if (a == 10) lines++;
  }
  return code;
}).misusedAs(2);

const ROW: i32 = 16;

/** A row of 16 bytes, read from each file in turn. */
class Rows {
  bytes: StaticArray<u8> = new StaticArray<u8>(ROW);
  count: i32 = 0;
  code: i32 = 0;
  offset: i64 = 0;
  private input: Input | null = null;
  private name: string = "";
  private previous: StaticArray<u8> | null = null;
  private isRepeating: bool = false;

  constructor(private names: string[], private left: i64) {}

  private byte(): i32 {
    while (this.input !== null || this.names.length > 0) {
      const input = this.input;
      if (input === null) {
        this.name = this.names.shift();
        this.input = openInput(this.name);
        if (this.input === null) this.code = 1;
        continue;
      }
      const byte = input.byte();
      if (byte >= 0) return byte;
      this.code |= closeInput(input, this.name);
      this.input = null;
    }
    return -1;
  }

  skip(count: i64): void {
    for (; count > 0 && this.byte() >= 0; count--) this.offset++;
  }

  next(): bool {
    this.offset += this.count;
    for (this.count = 0; this.count < ROW && this.left != 0; this.count++) {
      const byte = this.byte();
      if (byte < 0) break;
      this.bytes[this.count] = <u8>byte;
      this.left--;
    }
    return this.count > 0;
  }

  /** Whether the row is the same as the one before. A `*` is printed for each run of such rows. */
  skipsRepeat(): bool {
    const isSame = this.previous !== null && this.count == ROW && memory.compare(changetype<usize>(this.previous), changetype<usize>(this.bytes), ROW) == 0;
    if (isSame && !this.isRepeating) out.line("*");
    this.isRepeating = isSame;
    if (!isSame) this.previous = this.bytes.slice<StaticArray<u8>>();
    return isSame;
  }

  /** `size` bytes at `at` as one number, the lowest first. */
  value(at: i32, size: i32): u64 {
    let value: u64 = 0;
    for (let i = size - 1; i >= 0; i--) value = (value << 8) | (at + i < this.count ? this.bytes[at + i] : 0);
    return value;
  }
}

function characterText(byte: i32): string {
  const named = "\0\x07\x08\x0c\n\r\t\x0b".indexOf(String.fromCharCode(byte));
  if (named >= 0) return "\\" + "0abfnrtv".charAt(named);
  return byte >= 32 && byte < 127 ? String.fromCharCode(byte) : byte.toString(8).padStart(3, "0");
}

/** One of od's formats. */
class Format {
  constructor(private kind: string, private size: i32) {}

  private text(value: u64): string {
    if (this.kind == "c") return characterText(<i32>value);
    if (this.kind == "x") return value.toString(16).padStart(this.size * 2, "0");
    if (this.kind == "o") return value.toString(8).padStart((this.size * 8 + 2) / 3, "0");
    const shift = <u64>(64 - this.size * 8);
    return this.kind == "u" ? value.toString() : ((<i64>(value << shift)) >> <i64>shift).toString();
  }

  /** Of a whole row. */
  get width(): i32 {
    const longest = (this.kind == "d" ? <u64>1 << 63 : u64.MAX_VALUE) >> (64 - this.size * 8);
    return (this.text(longest).length + 1) * ROW / this.size;
  }

  /** Spread over `width`, so that rows in several formats line up. */
  put(rows: Rows, width: i32): void {
    for (let at = 0; at < rows.count; at += this.size) {
      out.put(this.text(rows.value(at, this.size)).padStart(width * (ROW - at) / ROW - width * (ROW - at - this.size) / ROW));
    }
    out.byte(10);
  }
}

/** Empty after a complaint. */
function formatsOf(given: Given): Format[] {
  const formats: Format[] = [];
  for (let i = 0; i < given.keys.length; i++) {
    const which = "tcbxd".indexOf(given.keys[i]);
    if (which < 0) continue;
    const name = [given.values[i], "c", "o1", "x2", "u2"][which];
    if (!new Regex("^(c|[duox][1248]?)$", true).matches(name)) {
      complain("invalid type string '" + name + "'");
      return [];
    }
    formats.push(new Format(name.charAt(0), name.length > 1 ? name.charCodeAt(1) - 48 : name == "c" ? 1 : 4));
  }
  return formats.length > 0 ? formats : [new Format("o", 2)];
}

/** Negative after a complaint. */
function byteCount(text: string, what: string): i64 {
  const count = parseInteger(text);
  if (count < 0) complain("invalid " + what + ": '" + text + "'");
  return count;
}

function address(offset: i64, base: string): string {
  if (base == "n") return "";
  const radix = base == "x" ? 16 : base == "d" ? 10 : 8;
  return offset.toString(radix).padStart(base == "x" ? 6 : 7, "0");
}

export const od = new Command("od", "[-A BASE] [-t FORMAT] [-j COUNT] [-N COUNT] [FILE...]", "prints the bytes of files as numbers", `
  -A, --address-radix BASE  offsets in d decimal, o octal, x hexadecimal, n none
  -t, --format FORMAT  c characters, or d u o x with the size of a number: x1, d4
  -c  the same as -t c
  -b  the same as -t o1
  -x  the same as -t x2
  -d  the same as -t u2
  -j, --skip-bytes COUNT  leaves out the first COUNT bytes
  -N, --read-bytes COUNT  no more than COUNT bytes
  -v  every row, instead of a * for repeated ones
`, (given: Given): i32 => {
  const formats = formatsOf(given);
  if (formats.length == 0) return 1;
  const width = formats.reduce<i32>((widest, format) => max(widest, format.width), 0);
  const skipped = byteCount(given.text("j", "0"), "-j argument");
  const most = given.has("N") ? byteCount(given.text("N", ""), "-N argument") : i64.MAX_VALUE;
  if (skipped < 0 || most < 0) return 1;
  const rows = new Rows(orStandardInput(given.operands), most);
  rows.skip(skipped);
  if (rows.offset < skipped) return misused("cannot skip past the end of the input");
  const base = given.text("A", "o").charAt(0);
  if (base == "" || !"doxn".includes(base)) return misused("invalid address radix '" + base + "'");
  while (rows.next()) {
    if (!given.has("v") && rows.skipsRepeat()) continue;
    const start = address(rows.offset, base);
    for (let i = 0; i < formats.length; i++) {
      out.put(i == 0 ? start : " ".repeat(start.length));
      formats[i].put(rows, width);
    }
  }
  if (base != "n") out.line(address(rows.offset, base));
  return rows.code;
});

export const hexdump = new Command("hexdump", "[-Cv] [-n COUNT] [-s COUNT] [FILE...]", "prints the bytes of files in hexadecimal", `
  -C, --canonical  single bytes and their characters, instead of 16-bit words
  -v, --no-squeezing  every row, instead of a * for repeated ones
  -n, --length COUNT  no more than COUNT bytes
  -s, --skip COUNT  leaves out the first COUNT bytes
`, (given: Given): i32 => {
  const skipped = byteCount(given.text("s", "0"), "offset");
  const most = given.has("n") ? byteCount(given.text("n", ""), "length") : i64.MAX_VALUE;
  if (skipped < 0 || most < 0) return 1;
  const rows = new Rows(orStandardInput(given.operands), most);
  rows.skip(skipped);
  while (rows.next()) {
    if (!given.has("v") && rows.skipsRepeat()) continue;
    if (!given.has("C")) {
      out.put(rows.offset.toString(16).padStart(7, "0"));
      for (let i = 0; i < ROW; i += 2) out.put(i < rows.count ? " " + rows.value(i, 2).toString(16).padStart(4, "0") : "     ");
      out.byte(10);
      continue;
    }
    out.put(rows.offset.toString(16).padStart(8, "0") + " ");
    let characters = "";
    for (let i = 0; i < ROW; i++) {
      if (i % 8 == 0) out.put(" ");
      const byte = <i32>rows.bytes[i];
      out.put(i < rows.count ? byte.toString(16).padStart(2, "0") + " " : "   ");
      if (i < rows.count) characters += byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".";
    }
    out.line(" |" + characters + "|");
  }
  if (rows.offset > 0) out.line(rows.offset.toString(16).padStart(given.has("C") ? 8 : 7, "0"));
  return rows.code;
});
