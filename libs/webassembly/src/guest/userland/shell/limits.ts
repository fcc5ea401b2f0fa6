// ulimit: what the shell and the programs that it starts may use.
import * as dvos from "dvos/calls";
import { fromStatus, reason } from "dvos/errors";
import { out } from "dvos/output";
import { parseWhole } from "dvos/text";
import { Interpreter } from "./interpreter";

class Limit {
  constructor(public letter: string, public resource: i32, public what: string, public unit: u64) {}
}

const limits: Limit[] = [
  new Limit("n", 7, "open files", 1),
  new Limit("t", 0, "CPU time (seconds)", 1),
  new Limit("u", 6, "processes", 1),
  new Limit("v", 9, "memory (kbytes)", 1024),
];
const NONE: u64 = u64.MAX_VALUE;
/** Soft, and hard. */
const pair: usize = memory.data(16, 8);

function show(limit: Limit, isHard: bool): string {
  if (fromStatus(dvos.getrlimit(limit.resource, pair)) < 0) return "unknown";
  const value = load<u64>(pair + (isHard ? 8 : 0));
  return value == NONE ? "unlimited" : (value / limit.unit).toString();
}

function fail(shell: Interpreter, message: string): i32 {
  shell.complain("ulimit: " + message);
  return 2;
}

export function ulimit(shell: Interpreter, words: string[]): i32 {
  let isSoft = false;
  let isHard = false;
  let showsAll = false;
  let letter = "";
  let value = "";
  for (let i = 1; i < words.length; i++) {
    if (!words[i].startsWith("-")) value = words[i];
    else {
      for (let k = 1; k < words[i].length; k++) {
        const option = words[i].charAt(k);
        if (option == "S") isSoft = true;
        else if (option == "H") isHard = true;
        else if (option == "a") showsAll = true;
        else letter = option;
      }
    }
  }
  if (showsAll) {
    for (let i = 0; i < limits.length; i++) out.line(limits[i].what.padEnd(20) + "-" + limits[i].letter + " " + show(limits[i], isHard && !isSoft));
    return 0;
  }
  let limit: Limit | null = null;
  for (let i = 0; i < limits.length; i++) if (limits[i].letter == letter) limit = limits[i];
  if (limit === null) return fail(shell, letter == "" ? "say which: -n files, -t CPU, -u processes, -v memory, -a all" : "there is no limit -" + letter + " here");
  if (value == "") {
    out.line(show(limit, isHard && !isSoft));
    return 0;
  }
  const number = value == "unlimited" ? 0 : parseWhole(value);
  if (number < 0) return fail(shell, "Illegal number: " + value);
  const wanted = value == "unlimited" ? NONE : <u64>number * limit.unit;
  if (fromStatus(dvos.getrlimit(limit.resource, pair)) < 0) return fail(shell, reason());
  if (!isHard || isSoft) store<u64>(pair, wanted);
  if (!isSoft || isHard) store<u64>(pair, wanted, 8);
  if (load<u64>(pair) > load<u64>(pair, 8)) store<u64>(pair, load<u64>(pair, 8));
  return fromStatus(dvos.setrlimit(limit.resource, pair)) < 0 ? fail(shell, "cannot change the limit: " + reason()) : 0;
}
