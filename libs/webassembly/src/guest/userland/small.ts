// The small ones: text and numbers without files.
import { Command, complainOf, failWith, Given, missingOperand, misused } from "dvos/command";
import { environment, variable } from "dvos/environment";
import { out } from "dvos/output";
import { baseName, folderName, workingDirectory } from "dvos/paths";
import { Moment, now, parseMoment, SECOND, sleep as wait, Zone } from "dvos/time";
import { status } from "dvos/files";
import { fixed } from "./decimal";
import { hasTooMany } from "./inputs";
import { resolved } from "./names";
import { hasStop, unescape } from "./escapes";
import { joined, parseWhole } from "dvos/text";
import { isNumber } from "./numbers";
import { requiredZone } from "./zone";

export const yes = new Command("yes", "[TEXT...]", "prints a line again and again, until it is stopped", "", (given: Given): i32 => {
  const line = given.operands.length == 0 ? "y" : given.operands.join(" ");
  for (;;) out.line(line);
  return 0;
});

export const succeed = new Command("true", "", "does nothing, successfully", "", (given: Given): i32 => 0).raw();
export const failing = new Command("false", "", "does nothing, unsuccessfully", "", (given: Given): i32 => 1).raw();

export const echo = new Command("echo", "[-n] [-e] [TEXT...]", "prints its arguments", "", (given: Given): i32 => {
  const words = given.operands;
  let at = 0;
  let endsLine = true;
  let resolves = false;
  for (; at < words.length; at++) {
    const word = words[at];
    if (word.length < 2 || word.charAt(0) != "-") break;
    let isOption = true;
    for (let i = 1; i < word.length; i++) if (!"neE".includes(word.charAt(i))) isOption = false;
    if (!isOption) break;
    if (word.includes("n")) endsLine = false;
    if (word.includes("e")) resolves = true;
    if (word.includes("E")) resolves = false;
  }
  const text = joined(words.slice(at), " ");
  out.put(resolves ? unescape(text) : text);
  if (endsLine && !(resolves && hasStop(text))) out.byte(10);
  return 0;
}, `
-n leaves out the end of the line, -e reads escapes as in \\n, \\t and \\033.
`).raw();

export const pwd = new Command("pwd", "[-L | -P]", "prints the working directory", `
  -L  as it was reached, through links
  -P  without links
`, (given: Given): i32 => {
  const path = given.lastOf("LP") == "P" ? resolved(workingDirectory()) : workingDirectory();
  if (path === null) return complainOf(workingDirectory());
  out.line(path);
  return 0;
});

export const basename = new Command("basename", "PATH [SUFFIX]", "prints the last part of a path", `
  -s, --suffix SUFFIX  leaves out SUFFIX at the end
  -a, --multiple  all arguments are paths
`, (given: Given): i32 => {
  const names = given.operands;
  if (names.length == 0) return missingOperand();
  const isMany = given.has("a") || given.has("s");
  if (!isMany && hasTooMany(names, 2)) return 1;
  const suffix = isMany ? given.text("s", "") : names.length > 1 ? names[1] : "";
  const count = isMany ? names.length : 1;
  for (let i = 0; i < count; i++) {
    const name = baseName(names[i]);
    out.line(suffix != "" && name != suffix && name.endsWith(suffix) ? name.substring(0, name.length - suffix.length) : name);
  }
  return 0;
});

export const dirname = new Command("dirname", "PATH...", "prints paths without their last part", "", (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  for (let i = 0; i < given.operands.length; i++) out.line(folderName(given.operands[i]));
  return 0;
});

function decimals(text: string): i32 {
  const parts = text.toLowerCase().split("e");
  const point = parts[0].indexOf(".");
  return max(0, (point < 0 ? 0 : parts[0].length - point - 1) - (parts.length > 1 ? I32.parseInt(parts[1]) : 0));
}

/** The number times ten to the power of `digits`, rounded down or up; `i64.MIN_VALUE` when that needs more than 18 digits. */
function scaled(text: string, digits: i32, roundsUp: bool = false): i64 {
  const parts = (text.toLowerCase().includes("e") ? fixed(F64.parseFloat(text), decimals(text)) : text).split(".");
  const fraction = (parts.length > 1 ? parts[1] : "").padEnd(digits, "0");
  const value = parseWhole(parts[0] + fraction.substring(0, digits) + "0");
  if (value == i64.MIN_VALUE) return value;
  const isCut = fraction.substring(digits).replaceAll("0", "") != "";
  return value / 10 + (isCut && roundsUp != text.startsWith("-") ? (roundsUp ? 1 : -1) : 0);
}

function unscaled(value: i64, digits: i32): string {
  if (digits == 0) return value.toString();
  const text = abs(value).toString().padStart(digits + 1, "0");
  return (value < 0 ? "-" : "") + text.slice(0, -digits) + "." + text.slice(-digits);
}

export const seq = new Command("seq", "[-w] [-s TEXT] [FIRST [STEP]] LAST", "prints numbers in order", "", (given: Given): i32 => {
  const words = given.operands;
  let separator = "\n";
  let isWide = false;
  while (words.length > 0 && words[0].startsWith("-") && !isNumber(words[0])) {
    const word = words.shift();
    if (word == "-w") isWide = true;
    else if (word.startsWith("-s")) separator = word.length > 2 ? word.substring(2) : words.length > 0 ? words.shift() : "";
    else {
      return misused("invalid option -- '" + word.substring(1) + "'");
    }
  }
  if (words.length == 0) return missingOperand();
  if (hasTooMany(words, 3)) return 1;
  for (let i = 0; i < words.length; i++) {
    if (isNumber(words[i])) continue;
    return misused("invalid floating point argument: '" + words[i] + "'");
  }
  const firstText = words.length > 1 ? words[0] : "1";
  const stepText = words.length > 2 ? words[1] : "1";
  const lastText = words[words.length - 1];
  const digits = max(decimals(firstText), decimals(stepText));
  const first = scaled(firstText, digits);
  const step = scaled(stepText, digits);
  const last = scaled(lastText, digits, step < 0);
  if (min(first, min(step, last)) == i64.MIN_VALUE) return misused("a number has too many digits");
  if (step == 0) {
    return misused("invalid Zero increment value: '" + stepText + "'");
  }
  let width = isWide ? max(unscaled(first, digits).length, unscaled(last, digits).length) : 0;
  if (isWide && firstText.startsWith("0")) width = max(width, firstText.length);
  if (isWide && lastText.startsWith("0") && !lastText.includes(".")) width = max(width, lastText.length);
  for (let value = first; ; value += step) {
    if (step > 0 ? value > last : value < last) {
      if (value != first) out.byte(10);
      return 0;
    }
    if (value != first) out.put(separator);
    const text = unscaled(value, digits);
    out.put(text.startsWith("-") ? "-" + text.substring(1).padStart(max(width - 1, 0), "0") : text.padStart(width, "0"));
  }
  return 0;
}, `
-s puts TEXT between the numbers instead of a line's end, -w makes them equally wide with zeros.
`).raw();

/** In nanoseconds, of seconds or what the letter behind them says: `1.5`, `10m`. -1 when it is none. */
export function durationOf(text: string): i64 {
  const unit = text == "" ? -1 : "smhd".indexOf(text.charAt(text.length - 1));
  const number = unit < 0 ? text : text.substring(0, text.length - 1);
  if (!isNumber(number) || number.startsWith("-")) return -1;
  return <i64>(F64.parseFloat(number) * (unit == 3 ? 86400 : unit == 2 ? 3600 : unit == 1 ? 60 : 1) * <f64>SECOND);
}

export const sleep = new Command("sleep", "NUMBER[smhd]...", "waits", "", (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  let duration: i64 = 0;
  for (let i = 0; i < given.operands.length; i++) {
    const one = durationOf(given.operands[i]);
    if (one < 0) return misused("invalid time interval '" + given.operands[i] + "'");
    duration += one;
  }
  wait(duration);
  return 0;
});

export const date = new Command("date", "[-u] [-d TIME] [+FORMAT]", "prints the date and the time", `
  -u, --utc  in universal time instead of that of TZ
  -d, --date TIME  of TIME instead of now: 2026-03-14 15:09, 2026-03-14T15:09:26Z, or @SECONDS
  -r, --reference FILE  the time when FILE was changed
  -I, --iso-8601  only the date, as in 2026-03-14
`, (given: Given): i32 => {
  if (hasTooMany(given.operands, 1)) return 1;
  const zone = given.has("u") ? new Zone(null) : requiredZone();
  let at = now();
  const told = given.value("d");
  const file = given.value("r");
  if (told !== null && file !== null) return misused("-d and -r exclude each other");
  if (given.has("I") && given.operands.length > 0) return misused("multiple output formats specified");
  if (told !== null) at = parseMoment(told, zone);
  if (told !== null && at == -1) return failWith("invalid date '" + told + "'");
  if (file !== null) {
    const found = status(file);
    if (found === null) return complainOf(file);
    at = found.modified;
  }
  let format = given.has("I") ? "%Y-%m-%d" : "%a %b %e %H:%M:%S %Z %Y";
  if (given.operands.length == 1) {
    if (!given.operands[0].startsWith("+")) return failWith("invalid date '" + given.operands[0] + "': a format begins with +; the clock is set by the host");
    format = given.operands[0].substring(1);
  }
  out.line(new Moment(at, zone).format(format));
  return 0;
});

export const printenv = new Command("printenv", "[NAME...]", "prints the environment, or the values of variables", "", (given: Given): i32 => {
  let code = 0;
  const all = environment();
  if (given.operands.length == 0) for (let i = 0; i < all.length; i++) out.line(all[i]);
  for (let i = 0; i < given.operands.length; i++) {
    const value = variable(given.operands[i]);
    if (value === null) code = 1;
    else out.line(value);
  }
  return code;
});

export const clear = new Command("clear", "", "clears the terminal", "", (given: Given): i32 => {
  out.put("\x1b[H\x1b[2J\x1b[3J");
  return 0;
});
