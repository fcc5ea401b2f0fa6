// The functions that awk has.
import { Regex } from "dvos/regex";
import { run } from "dvos/processes";
import { characterCount, characterSlice } from "dvos/text";
import { now, SECOND } from "dvos/time";
import { Machine } from "./machine";
import { byRegex, split } from "./records";
import { close, flushAll } from "./streams";
import { fail, FS, Node, REGEX, RLENGTH, RSTART, VARIABLE } from "./syntax";
import { ofInput, ofNumber, ofText, Value } from "./value";

/** How many arguments each needs. */
const LEAST: Map<string, i32> = new Map();
LEAST.set("substr", 2);
LEAST.set("index", 2);
LEAST.set("split", 2);
LEAST.set("sub", 2);
LEAST.set("gsub", 2);
LEAST.set("match", 2);
LEAST.set("atan2", 2);
const ONE_OPTIONAL: string[] = ["length", "srand", "fflush", "substr", "split", "sub", "gsub"];
const NONE_NEEDED: string[] = ["length", "rand", "srand", "fflush"];

let seed: f64 = 0;
let state: u64 = 0x9e3779b97f4a7c15;

/** From 0 to 1, by xorshift64*. */
function random(): f64 {
  state ^= state >> 12;
  state ^= state << 25;
  state ^= state >> 27;
  return <f64>((state * 0x2545f4914f6cdd1d) >> 11) / 9007199254740992.0;
}

function reseed(value: f64): f64 {
  const former = seed;
  seed = value;
  state = (<u64>(<i64>value) + 1) * 0x9e3779b97f4a7c15;
  return former;
}

/** What takes the place of a match: `&` is the match itself, `\&` only that character. */
function replacement(pattern: string, match: string): string {
  if (!pattern.includes("&") && !pattern.includes("\\")) return pattern;
  let text = "";
  for (let i = 0; i < pattern.length; i++) {
    const character = pattern.charAt(i);
    const next = i + 1 < pattern.length ? pattern.charAt(i + 1) : "";
    if (character == "\\" && (next == "&" || next == "\\")) {
      text += next;
      i++;
    } else text += character == "&" ? match : character;
  }
  return text;
}

function substitute(machine: Machine, node: Node): i32 {
  const regex = machine.regexFrom(node.parts[0]);
  const pattern = machine.textFrom(node.parts[1]);
  const place = node.parts.length > 2 ? machine.pinned(node.parts[2]) : null;
  const text = place === null ? machine.record.whole : machine.textFrom(place);
  let result = "";
  let count = 0;
  let at = 0;
  let lastEnd = -1;
  while (at <= text.length && (count == 0 || node.text == "gsub") && regex.matches(text, at)) {
    const from = regex.places[0];
    const to = regex.places[1];
    result += text.substring(at, from);
    at = to;
    // Nothing is not found again where the last match has ended.
    if (to > from || from != lastEnd) {
      result += replacement(pattern, text.substring(from, to));
      count++;
    }
    if (to == from) result += text.charAt(at++);
    lastEnd = to;
  }
  if (count == 0) return 0;
  if (at < text.length) result += text.substring(at);
  if (place === null) machine.record.set(result);
  else machine.assign(place, ofText(result));
  return count;
}

function piece(machine: Machine, node: Node): string {
  const text = machine.textFrom(node.parts[0]);
  const start = trunc(machine.numberFrom(node.parts[1]));
  const end = node.parts.length > 2 ? start + trunc(machine.numberFrom(node.parts[2])) : Infinity;
  const from = max(start, 1);
  const to = min(end, <f64>text.length + 1);
  return to > from ? characterSlice(text, <i32>from - 1, <i32>to - 1) : "";
}

function splitInto(machine: Machine, node: Node): i32 {
  const text = machine.textFrom(node.parts[0]);
  const elements = machine.elementsOf(node.parts[1]);
  const by = node.parts.length > 2 ? node.parts[2] : null;
  let parts: string[] = [];
  if (by !== null && by.kind == REGEX) {
    if (text != "") parts = byRegex(text, by.regex!);
  } else parts = split(text, by === null ? machine.textOf(FS) : machine.textFrom(by));
  elements.clear();
  for (let i = 0; i < parts.length; i++) elements.set((i + 1).toString(), ofInput(parts[i]));
  return parts.length;
}

/** In characters from 1 on; 0 for an index of -1. */
function positionOf(text: string, index: i32): i32 {
  return index < 0 ? 0 : characterCount(text.substring(0, index)) + 1;
}

function find(machine: Machine, node: Node): i32 {
  const text = machine.textFrom(node.parts[0]);
  const regex: Regex = machine.regexFrom(node.parts[1]);
  const isFound = regex.matches(text);
  machine.setGlobal(RSTART, ofNumber(positionOf(text, isFound ? regex.places[0] : -1)));
  machine.setGlobal(RLENGTH, ofNumber(isFound ? characterCount(regex.textOf(text, 0)) : -1));
  return positionOf(text, isFound ? regex.places[0] : -1);
}

function length(machine: Machine, node: Node): i32 {
  if (node.parts.length == 0) return characterCount(machine.record.whole);
  const measured = node.parts[0];
  const text = machine.textFrom(measured);
  return text == "" && measured.kind == VARIABLE ? machine.elementsOf(measured).size : characterCount(text);
}

function numeric(name: string, x: f64): f64 {
  if (name == "int") return trunc(x);
  if (name == "sqrt") return sqrt(x);
  if (name == "exp") return Math.exp(x);
  if (name == "log") return Math.log(x);
  return name == "sin" ? Math.sin(x) : Math.cos(x);
}

export function callBuiltin(machine: Machine, node: Node): Value {
  const name = node.text;
  const parts = node.parts;
  const least = LEAST.has(name) ? LEAST.get(name) : NONE_NEEDED.includes(name) ? 0 : 1;
  if (parts.length < least) fail(node.line, "not enough arguments for " + name);
  if (name != "sprintf" && parts.length > least + <i32>ONE_OPTIONAL.includes(name)) fail(node.line, "too many arguments for " + name);
  if (name == "length") return ofNumber(length(machine, node));
  if (name == "substr") return ofText(piece(machine, node));
  if (name == "index") {
    const text = machine.textFrom(parts[0]);
    return ofNumber(positionOf(text, text.indexOf(machine.textFrom(parts[1]))));
  }
  if (name == "split") return ofNumber(splitInto(machine, node));
  if (name == "sub" || name == "gsub") return ofNumber(substitute(machine, node));
  if (name == "match") return ofNumber(find(machine, node));
  if (name == "sprintf") return ofText(machine.format(parts));
  if (name == "tolower") return ofText(machine.textFrom(parts[0]).toLowerCase());
  if (name == "toupper") return ofText(machine.textFrom(parts[0]).toUpperCase());
  if (name == "rand") return ofNumber(random());
  if (name == "srand") return ofNumber(reseed(parts.length > 0 ? machine.numberFrom(parts[0]) : <f64>(now() / SECOND)));
  if (name == "atan2") return ofNumber(Math.atan2(machine.numberFrom(parts[0]), machine.numberFrom(parts[1])));
  if (name == "close") return ofNumber(close(machine.textFrom(parts[0])));
  if (name == "fflush" || name == "system") {
    flushAll();
    return ofNumber(name == "system" ? run(["/bin/sh", "-c", machine.textFrom(parts[0])]) : 0);
  }
  return ofNumber(numeric(name, machine.numberFrom(parts[0])));
}
