// tac, nl, paste, comm, fold, split: the lines of files in another arrangement.
import { Command, complainOf, failWith, Given, missingOperand, misused, wholeNumber } from "dvos/command";
import { close, open, REPLACE, status, statusOf } from "dvos/files";
import { Input } from "dvos/input";
import { out, Output } from "dvos/output";
import { Regex } from "dvos/regex";
import { characterEnd } from "dvos/text";
import { unescape } from "./escapes";
import { closeInput, hasTooMany, Inputs, openInput, orStandardInput } from "./inputs";

export const tac = new Command("tac", "[FILE...]", "prints files with the last line first", "", (given: Given): i32 => {
  const inputs = new Inputs(orStandardInput(given.operands));
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    const lines: string[] = [];
    for (let line = input.line(); line !== null; line = input.line()) lines.push(input.isWhole ? line + "\n" : line);
    for (let i = lines.length - 1; i >= 0; i--) out.put(lines[i]);
  }
  return inputs.code;
});

export const nl = new Command("nl", "[-b STYLE] [-w WIDTH] [-s TEXT] [FILE...]", "numbers the lines of files", `
  -b, --body-numbering STYLE  a: all lines; t: those that are not empty, as it does anyway; n: none; pPATTERN: those that match
  -w, --number-width WIDTH  of the numbers, instead of 6
  -s, --number-separator TEXT  behind the numbers, instead of a tab
`, (given: Given): i32 => {
  const width = <i32>wholeNumber(given.text("w", "6"), "line number field width");
  if (width < 0) return 1;
  const style = given.text("b", "t");
  const numbered = new Regex(style == "t" ? "." : style.substring(1), false);
  if (numbered.error != "" || !(["a", "t", "n"].includes(style) || style.startsWith("p"))) return misused("invalid body numbering style: '" + style + "'");
  let isInBody = true;
  const separator = given.text("s", "\t");
  let number = 0;
  const inputs = new Inputs(orStandardInput(given.operands));
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    for (let line = input.line(); line !== null; line = input.line()) {
      // These lines begin a footer, a body and a header.
      if (line == "\\:" || line == "\\:\\:" || line == "\\:\\:\\:") {
        isInBody = line.length == 4;
        number = 0;
        out.byte(10);
      } else if (!isInBody || style == "n" || !numbered.matches(line)) out.line(" ".repeat(width + separator.length) + line);
      else out.line((++number).toString().padStart(width) + separator + line);
    }
  }
  return inputs.code;
});

export const paste = new Command("paste", "[-s] [-d LIST] [FILE...]", "joins the lines of files side by side", `
  -d, --delimiters LIST  characters that part them, in turn, instead of a tab
  -s, --serial  the lines of each file in one line
`, (given: Given): i32 => {
  const list = unescape(given.text("d", "\t"));
  const names = orStandardInput(given.operands);
  const inputs: Input[] = [];
  for (let i = 0; i < names.length; i++) {
    const input = openInput(names[i]);
    if (input === null) return 1;
    inputs.push(input);
  }
  if (given.has("s")) {
    for (let i = 0; i < inputs.length; i++) {
      let count = 0;
      for (let line = inputs[i].line(); line !== null; line = inputs[i].line()) out.put((count++ == 0 ? "" : partOf(list, count - 2)) + line);
      out.byte(10);
    }
    return closeAll(inputs, names);
  }
  for (let isOver = false; !isOver;) {
    let row = "";
    isOver = true;
    for (let i = 0; i < inputs.length; i++) {
      const line = inputs[i].line();
      if (line !== null) isOver = false;
      row += (i == 0 ? "" : partOf(list, i - 1)) + (line === null ? "" : line);
    }
    if (!isOver) out.line(row);
  }
  return closeAll(inputs, names);
});

function closeAll(inputs: Input[], names: string[]): i32 {
  let code = 0;
  for (let i = 0; i < inputs.length; i++) code |= closeInput(inputs[i], names[i]);
  return code;
}

function partOf(list: string, index: i32): string {
  return list == "" ? "" : list.charAt(index % list.length).replace("\0", "");
}

export const comm = new Command("comm", "[-123] FILE FILE", "compares two sorted files line by line", `
  -1  without the lines that only the first file has
  -2  without those that only the second one has
  -3  without those that both have
`, (given: Given): i32 => {
  if (given.operands.length < 2) return missingOperand();
  if (hasTooMany(given.operands, 2)) return 1;
  const first = openInput(given.operands[0]);
  const second = openInput(given.operands[1]);
  if (first === null || second === null) return 1;
  const beforeSecond = given.has("1") ? "" : "\t";
  const beforeBoth = beforeSecond + (given.has("2") ? "" : "\t");
  let a = first.line();
  let b = second.line();
  let isPaired = true;
  let isSorted = true;
  while (a !== null || b !== null) {
    const order = a === null ? 1 : b === null ? -1 : a < b ? -1 : a > b ? 1 : 0;
    if (order < 0 && !given.has("1")) out.line(a!);
    if (order > 0 && !given.has("2")) out.line(beforeSecond + b!);
    if (order == 0 && !given.has("3")) out.line(beforeBoth + a!);
    const printed = order <= 0 ? a! : b!;
    if (order != 0) isPaired = false;
    if (order <= 0) a = first.line();
    if (order >= 0) b = second.line();
    if ((a !== null && a < printed) || (b !== null && b < printed)) isSorted = false;
  }
  if (!isSorted && !isPaired) return failWith("input is not in sorted order");
  return closeInput(first, given.operands[0]) | closeInput(second, given.operands[1]);
});

/** The end of what fits in so many columns; one character at least. */
function fittingEnd(line: string, from: i32, width: i32): i32 {
  let column = 0;
  for (let at = from; at < line.length; at = characterEnd(line, at)) {
    const unit = line.charCodeAt(at);
    column = unit == 9 ? (column | 7) + 1 : unit == 8 ? max(column - 1, 0) : unit == 13 ? 0 : column + 1;
    if (column > width && at > from) return at;
  }
  return line.length;
}

export const fold = new Command("fold", "[-s] [-w WIDTH] [FILE...]", "breaks long lines", `
  -w, --width WIDTH  instead of 80
  -s, --spaces  breaks at blanks
`, (given: Given): i32 => {
  const width = <i32>wholeNumber(given.text("w", "80"), "number of columns");
  if (width < 1) return 1;
  const inputs = new Inputs(orStandardInput(given.operands));
  for (let input = inputs.next(); input !== null; input = inputs.next()) {
    for (let line = input.line(); line !== null; line = input.line()) {
      let from = 0;
      for (let end = fittingEnd(line, 0, width); end < line.length; end = fittingEnd(line, from, width)) {
        const blank = given.has("s") ? max(line.lastIndexOf(" ", end - 1), line.lastIndexOf("\t", end - 1)) : -1;
        if (blank >= from) end = blank + 1;
        out.line(line.substring(from, end));
        from = end;
      }
      out.put(line.substring(from) + (input.isWhole ? "\n" : ""));
    }
  }
  return inputs.code;
});

/** `aa`, `ab`, … `zz`. */
function suffixOf(number: i32): string {
  return String.fromCharCode(97 + number / 26) + String.fromCharCode(97 + number % 26);
}

export const split = new Command("split", "[-l COUNT | -b SIZE] [FILE [PREFIX]]", "cuts a file into several: PREFIXaa, PREFIXab and on", `
  -l, --lines COUNT  lines in each, instead of 1000
  -b, --bytes SIZE  bytes in each; with k or m behind it 1024 or 1048576 times as many
`, (given: Given): i32 => {
  if (hasTooMany(given.operands, 2)) return 1;
  const name = given.operands.length > 0 ? given.operands[0] : "-";
  const prefix = given.operands.length > 1 ? given.operands[1] : "x";
  if (given.has("b") && given.has("l")) return misused("cannot split in more than one way");
  const size = given.text("b", given.text("l", "1000"));
  const unit = given.has("b") ? "kmg".indexOf(size.charAt(size.length - 1).toLowerCase()) + 1 : 0;
  const most = wholeNumber(unit > 0 ? size.substring(0, size.length - 1) : size, "size") << (10 * unit);
  if (most < 1) return 1;
  const input = openInput(name);
  if (input === null) return 1;
  for (let number = 0; input.fill(); number++) {
    if (number == 26 * 26) return failWith("there are no names left for more files");
    const path = prefix + suffixOf(number);
    const there = status(path);
    if (there !== null && name != "-" && there.isSameAs(statusOf(input.fd)!)) return misused("'" + path + "' would overwrite the input");
    const fd = open(path, REPLACE);
    if (fd < 0) return complainOf(path);
    const to = new Output(fd);
    for (let left = most; left > 0 && input.fill();) {
      if (!given.has("b")) {
        to.put(input.line()!);
        if (input.isWhole) to.byte(10);
        left--;
        continue;
      }
      const count = <i32>min<i64>(left, input.size);
      to.bytes(input.pointer, count);
      input.take(count);
      left -= count;
    }
    to.flush();
    close(fd);
  }
  return closeInput(input, name);
});
