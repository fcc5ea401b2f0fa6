// cmp, od, hexdump: files byte by byte.
import { Command, complain, Given, missingOperand, wholeNumber } from "dvos/command";
import { Input } from "dvos/input";
import { out } from "dvos/output";
import { closeInput, hasTooMany, openInput, orStandardInput } from "./inputs";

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
  let code = 0;
  let lines: i64 = 1;
  for (let at: i64 = 1; ; at++) {
    const a = first.byte();
    const b = second.byte();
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
      out.line(at.toString() + " " + a.toString(8).padStart(3) + " " + b.toString(8).padStart(3));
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

function putRow(rows: Rows, kind: string, size: i32): void {
  for (let at = 0; at < rows.count; at += size) {
    const value = rows.value(at, size);
    if (kind == "c") out.put(characterText(<i32>value).padStart(4));
    else if (kind == "x") out.put(" " + value.toString(16).padStart(size * 2, "0"));
    else if (kind == "o") out.put(" " + value.toString(8).padStart((size * 8 + 2) / 3, "0"));
    else {
      const shift = <u64>(64 - size * 8);
      const text = kind == "u" ? value.toString() : ((<i64>(value << shift)) >> <i64>shift).toString();
      const width = kind == "u" ? (size == 1 ? 3 : size == 2 ? 5 : size == 4 ? 10 : 20) : (size == 1 ? 4 : size == 2 ? 6 : size == 4 ? 11 : 20);
      out.put(" " + text.padStart(width));
    }
  }
  out.byte(10);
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
  -v  every row: none is ever left out
`, (given: Given): i32 => {
  const format = given.text("t", given.has("c") ? "c" : given.has("b") ? "o1" : given.has("x") ? "x2" : given.has("d") ? "u2" : "o2");
  const kind = format.charAt(0);
  let size = format.length > 1 ? <i32>wholeNumber(format.substring(1), "type string") : kind == "c" ? 1 : 4;
  if (!"cduox".includes(kind) || format == "" || (size != 1 && size != 2 && size != 4 && size != 8)) {
    complain("invalid type string '" + format + "'");
    return 1;
  }
  const skipped = wholeNumber(given.text("j", "0"), "-j argument");
  const most = given.has("N") ? wholeNumber(given.text("N", ""), "-N argument") : i64.MAX_VALUE;
  if (skipped < 0 || most < 0) return 1;
  const rows = new Rows(orStandardInput(given.operands), most);
  rows.skip(skipped);
  const base = given.text("A", "o");
  while (rows.next()) {
    out.put(address(rows.offset, base));
    putRow(rows, kind, size);
  }
  if (base != "n") out.line(address(rows.offset, base));
  return rows.code;
});

export const hexdump = new Command("hexdump", "[-C] [-n COUNT] [-s COUNT] [FILE...]", "prints the bytes of files in hexadecimal, with their characters", `
  -C, --canonical  as it does anyway
  -n, --length COUNT  no more than COUNT bytes
  -s, --skip COUNT  leaves out the first COUNT bytes
`, (given: Given): i32 => {
  const skipped = wholeNumber(given.text("s", "0"), "offset");
  const most = given.has("n") ? wholeNumber(given.text("n", ""), "length") : i64.MAX_VALUE;
  if (skipped < 0 || most < 0) return 1;
  const rows = new Rows(orStandardInput(given.operands), most);
  rows.skip(skipped);
  while (rows.next()) {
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
  if (rows.offset > 0) out.line(rows.offset.toString(16).padStart(8, "0"));
  return rows.code;
});
