// cat, tee, head, tail, wc: they pass bytes on or count them.
import { Command, complain, complainOf, Given } from "dvos/command";
import { APPEND, close, CREATE, open, REGULAR, REPLACE, seek, Status, status, statusOf, WRITE } from "dvos/files";
import { Input } from "dvos/input";
import { out, Output } from "dvos/output";
import { SECOND, sleep } from "dvos/time";
import { parseWhole } from "dvos/text";
import { STDIN } from "dvos/wasi";
import { closeInput, Inputs, orStandardInput } from "./inputs";

/** Passes on up to `most` bytes (negative: all). */
function pass(input: Input, most: i64, to: Output): void {
  let left = most;
  while (left != 0 && input.fill()) {
    const count = left < 0 ? input.size : <i32>min<i64>(left, input.size);
    to.bytes(input.pointer, count);
    input.take(count);
    if (left > 0) left -= count;
  }
}

let lineNumber = 0;

/** The previous file ended within a line. */
let isInLine = false;

function passNumbered(input: Input, skipsEmpty: bool, to: Output): void {
  for (let line = input.line(); line !== null; line = input.line()) {
    if (!isInLine && (!skipsEmpty || line != "")) to.put((++lineNumber).toString().padStart(6) + "\t");
    to.put(line);
    if (input.isWhole) to.byte(10);
    isInLine = !input.isWhole;
  }
}

/** As in `cat * > all` the second time: it would go on until the disk is full. */
function feedsItself(fd: i32, written: Status | null): bool {
  if (written === null || written.kind != REGULAR) return false;
  const read = statusOf(fd);
  return read !== null && read.isSameAs(written) && read.size > 0;
}

export const cat = new Command("cat", "[-n] [-o FILE] [FILE...]", "copies files, or standard input, to standard output", `
  -n, --number  numbers the lines
  -b, --number-nonblank  numbers the lines that are not empty
  -o, --output FILE  copies to FILE instead
  -u  does nothing: nothing is held back
`, (given: Given): i32 => {
  const target = given.value("o");
  let to = out;
  if (target !== null) {
    const fd = open(target, REPLACE);
    if (fd < 0) return complainOf(target);
    to = new Output(fd);
  }
  lineNumber = 0;
  const written = statusOf(to.fd);
  const inputs = new Inputs(orStandardInput(given.operands));
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    if (feedsItself(input.fd, written)) {
      complain(inputs.name + ": input file is output file");
      inputs.code = 1;
    } else if (given.has("n") || given.has("b")) passNumbered(input, given.has("b"), to);
    else {
      while (input.fill()) {
        to.bytes(input.pointer, input.size);
        input.take(input.size);
        to.flush();
      }
    }
  }
  to.flush();
  if (to != out) close(to.fd);
  return inputs.code;
});

export const tee = new Command("tee", "[-a] [FILE...]", "copies standard input to standard output and to each FILE", `
  -a, --append  adds to the files instead of replacing them
`, (given: Given): i32 => {
  let code = 0;
  const targets: Output[] = [out];
  for (let i = 0; i < given.operands.length; i++) {
    const fd = open(given.operands[i], given.has("a") ? WRITE | CREATE | APPEND : REPLACE);
    if (fd < 0) code = complainOf(given.operands[i]);
    else targets.push(new Output(fd));
  }
  for (let i = 1; i < targets.length; i++) targets[i].endsOnError = false;
  const input = new Input(STDIN);
  while (input.fill()) {
    for (let i = 0; i < targets.length; i++) {
      targets[i].bytes(input.pointer, input.size);
      targets[i].flush();
    }
    input.take(input.size);
  }
  for (let i = 1; i < targets.length; i++) close(targets[i].fd);
  if (targets.some((target) => target.error != 0)) code = 1;
  return code | closeInput(input, "-");
});

/** `10`, `2K`, `-3`, `+5`; -1 after a complaint. */
function amount(text: string, what: string): i64 {
  const digits = text.startsWith("-") || text.startsWith("+") ? text.substring(1) : text;
  const unit = digits.length > 1 ? "KMG".indexOf(digits.charAt(digits.length - 1).toUpperCase()) : -1;
  const number = parseWhole(unit < 0 ? digits : digits.substring(0, digits.length - 1));
  if (number >= 0) return unit < 0 ? number : number << (10 * (unit + 1));
  complain("invalid number of " + what + ": '" + text + "'");
  return -1;
}

function putHeading(given: Given, inputs: Inputs): void {
  if (given.lastOf("qv") == "q" || (inputs.names.length < 2 && !given.has("v"))) return;
  const name = inputs.name == "-" ? "standard input" : inputs.name;
  out.line((inputs.at > 0 ? "\n" : "") + "==> " + name + " <==");
}

function headLines(input: Input, count: i64): void {
  for (let i: i64 = 0; i < count; i++) {
    const line = input.line();
    if (line === null) return;
    out.put(line);
    if (input.isWhole) out.byte(10);
  }
}

/** All lines but the last `count`. */
function headButLast(input: Input, count: i64): void {
  const held: string[] = [];
  for (let line = input.line(); line !== null; line = input.line()) {
    held.push(input.isWhole ? line + "\n" : line);
    if (held.length > count) out.put(held.shift());
  }
}

export const head = new Command("head", "[-n COUNT | -c COUNT] [FILE...]", "prints the beginning of files", `
  -n, -NUMBER, --lines COUNT  prints COUNT lines instead of 10; -COUNT: all but the last COUNT
  -c, --bytes COUNT  prints COUNT bytes; -COUNT: all but the last COUNT
  -q, --quiet  never prints the files' names
  -v, --verbose  always prints the files' names
`, (given: Given): i32 => {
  const bytes = given.lastOf("nc") == "c" ? given.value("c") : null;
  const text = bytes !== null ? bytes : given.text("n", "10");
  const count = amount(text, bytes !== null ? "bytes" : "lines");
  if (count < 0) return 1;
  const inputs = new Inputs(orStandardInput(given.operands));
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    putHeading(given, inputs);
    if (bytes !== null && text.startsWith("-")) lastBytes(input, count, out);
    else if (bytes !== null) pass(input, count, out);
    else if (text.startsWith("-")) headButLast(input, count);
    else headLines(input, count);
  }
  return inputs.code;
});

/** The last lines, read from the start: for what cannot be sought in. */
function tailLines(input: Input, count: i64): void {
  const kept: string[] = [];
  let seen: i64 = 0;
  for (let line = input.line(); line !== null; line = input.line()) {
    if (count > 0) kept[<i32>(seen % count)] = input.isWhole ? line + "\n" : line;
    seen++;
  }
  for (let i = max<i64>(0, seen - count); i < seen; i++) out.put(kept[<i32>(i % count)]);
}

/** The last `count` bytes. Those before them go to `earlier`. */
function lastBytes(input: Input, count: i64, earlier: Output | null): u8[] {
  const ring: u8[] = [];
  let oldest = 0;
  for (let byte = input.byte(); byte >= 0; byte = input.byte()) {
    if (ring.length < count) {
      ring.push(<u8>byte);
      continue;
    }
    if (earlier !== null) earlier.byte(count == 0 ? byte : ring[oldest]);
    if (count == 0) continue;
    ring[oldest] = <u8>byte;
    oldest = (oldest + 1) % ring.length;
  }
  return ring.slice(oldest).concat(ring.slice(0, oldest));
}

/** Skips to a place near the end that surely has the lines, so that a long file is not read. */
function skipAhead(input: Input, isBytes: bool, count: i64): void {
  const found = statusOf(input.fd);
  if (found === null || input.fd == STDIN) return;
  if (isBytes) {
    if (found.size > count) seek(input.fd, found.size - count, 0);
    return;
  }
  let from = found.size;
  let lines: i64 = 0;
  const block = new Input(input.fd, 4096);
  while (from > 0 && lines <= count) {
    from = max<i64>(0, from - 4096);
    if (seek(input.fd, from, 0) < 0) return;
    block.take(block.size);
    if (!block.fill()) break;
    for (let i = 0; i < block.size; i++) if (load<u8>(block.pointer + i) == 10) lines++;
  }
  seek(input.fd, from, 0);
}

/** Prints what is added to the file, for ever; a file that was cut is read from its start. */
function follow(input: Input, name: string): void {
  for (;;) {
    pass(input, -1, out);
    out.flush();
    const found = statusOf(input.fd);
    const at = seek(input.fd, 0, 1);
    if (found !== null && at >= 0 && found.size < at) {
      complain(name + ": file truncated");
      seek(input.fd, 0, 0);
    }
    sleep(SECOND / 4);
  }
}

export const tail = new Command("tail", "[-f] [-n COUNT | -c COUNT] [FILE...]", "prints the end of files", `
  -n, -NUMBER, --lines COUNT  prints COUNT lines instead of 10; +COUNT: all from line COUNT on
  -c, --bytes COUNT  prints COUNT bytes; +COUNT: all from byte COUNT on
  -f, --follow  goes on printing what is added to the last file
  -q, --quiet  never prints the files' names
  -v, --verbose  always prints the files' names
`, (given: Given): i32 => {
  const bytes = given.lastOf("nc") == "c" ? given.value("c") : null;
  const text = bytes !== null ? bytes : given.text("n", "10");
  const count = amount(text, bytes !== null ? "bytes" : "lines");
  if (count < 0) return 1;
  const inputs = new Inputs(orStandardInput(given.operands));
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    putHeading(given, inputs);
    if (text.startsWith("+")) {
      if (bytes !== null) for (let k: i64 = 1; k < count && input.byte() >= 0; k++) {}
      else for (let k: i64 = 1; k < count && input.line() !== null; k++) {}
      pass(input, -1, out);
    } else {
      skipAhead(input, bytes !== null, count);
      if (bytes !== null) lastBytes(input, count, null).forEach((byte) => out.byte(byte));
      else tailLines(input, count);
    }
    if (given.has("f") && inputs.at == inputs.names.length - 1) follow(input, inputs.name);
  }
  return inputs.code;
});

class Counts {
  lines: i64 = 0;
  words: i64 = 0;
  characters: i64 = 0;
  bytes: i64 = 0;

  add(other: Counts): void {
    this.lines += other.lines;
    this.words += other.words;
    this.characters += other.characters;
    this.bytes += other.bytes;
  }

  count(input: Input): void {
    let isInWord = false;
    while (input.fill()) {
      const from = input.pointer;
      const size = input.size;
      for (let i = 0; i < size; i++) {
        const byte = load<u8>(from + i);
        if (byte == 10) this.lines++;
        if ((byte & 0xc0) != 0x80) this.characters++;
        const isSpace = byte == 32 || (byte >= 9 && byte <= 13);
        if (!isSpace && !isInWord) this.words++;
        isInWord = !isSpace;
      }
      this.bytes += size;
      input.take(size);
    }
  }

  put(given: Given, width: i32, name: string): void {
    const all = !given.has("l") && !given.has("w") && !given.has("m") && !given.has("c");
    const parts: string[] = [];
    if (all || given.has("l")) parts.push(this.lines.toString().padStart(width));
    if (all || given.has("w")) parts.push(this.words.toString().padStart(width));
    if (given.has("m")) parts.push(this.characters.toString().padStart(width));
    if (all || given.has("c")) parts.push(this.bytes.toString().padStart(width));
    if (name != "") parts.push(name);
    out.line(parts.join(" "));
  }
}

/** As wide as the sum of the sizes, so that the columns stand below each other. */
function widthOf(names: string[]): i32 {
  let sum: i64 = 0;
  for (let i = 0; i < names.length; i++) {
    const found = names[i] == "-" ? statusOf(STDIN) : status(names[i]);
    if (found === null) continue;
    if (found.kind != REGULAR) return 7;
    sum += found.size;
  }
  return sum.toString().length;
}

export const wc = new Command("wc", "[-clmw] [FILE...]", "counts lines, words and bytes", `
  -l, --lines  only lines
  -w, --words  only words
  -m, --chars  only characters
  -c, --bytes  only bytes
`, (given: Given): i32 => {
  const names = orStandardInput(given.operands);
  const total = new Counts();
  const width = given.keys.length == 1 && names.length == 1 ? 1 : widthOf(names);
  const inputs = new Inputs(names);
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    const counts = new Counts();
    counts.count(input);
    counts.put(given, width, given.operands.length == 0 ? "" : inputs.name);
    total.add(counts);
  }
  if (names.length > 1) total.put(given, width, "total");
  return inputs.code;
});
