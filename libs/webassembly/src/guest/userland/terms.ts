// nice, renice, taskset, migrate, sched: on what terms programs run.
import { Command, complain, complainOf, failWith, Given, missingOperand, misused } from "dvos/command";
import * as dvos from "dvos/calls";
import { environment } from "dvos/environment";
import { fromStatus, reason } from "dvos/errors";
import { close, open, REPLACE } from "dvos/files";
import { out, Output } from "dvos/output";
import { nodeIndex } from "dvos/processes";
import { parseWhole } from "dvos/text";
import { become } from "./processes";
import { linesOf } from "./system";

const NODES_BYTES: i32 = 128;
const bits: usize = memory.data(NODES_BYTES);

/** 20 less what the system tells; 100 when there is no such process. */
function niceOf(pid: i32): i32 {
  const priority = fromStatus(dvos.getpriority(pid));
  return priority < 0 ? 100 : 20 - priority;
}

function signed(text: string): i64 {
  return text.startsWith("+") ? parseWhole(text.substring(1)) : parseWhole(text);
}

export const nice = new Command("nice", "[-n NUMBER] [COMMAND [WORD...]]", "runs a command with less of the CPU, or more", `
  -n, -NUMBER, --adjustment NUMBER  adds NUMBER, from -20 (most) to 19 (least), to the present value; without it, 10
`, (given: Given): i32 => {
  const now = niceOf(0);
  if (given.operands.length == 0) {
    out.line(now.toString());
    return 0;
  }
  const change = signed(given.text("n", "10"));
  if (change == i64.MIN_VALUE) return misused("invalid adjustment '" + given.text("n", "") + "'");
  const wanted = <i32>max<i64>(-20, min<i64>(19, <i64>now + change));
  if (fromStatus(dvos.setpriority(0, wanted)) < 0) complain("cannot set niceness: " + reason());
  return become(given.operands, environment());
}, `
Each step is worth about 15 % of the CPU while others want it, too. Children begin with the value of their parent.
`);

export const renice = new Command("renice", "[-n] NUMBER [-p] PID...", "gives running processes less of the CPU, or more", "", (given: Given): i32 => {
  const words = given.operands;
  while (words.length > 0 && (words[0] == "-n" || words[0] == "--priority")) words.shift();
  if (words.length < 2) return missingOperand();
  const value = signed(words.shift());
  if (value == i64.MIN_VALUE) return misused("a number from -20 to 19 is needed");
  let code = 0;
  for (let i = 0; i < words.length; i++) {
    if (words[i] == "-p") continue;
    const pid = <i32>parseWhole(words[i]);
    const before = pid > 0 ? niceOf(pid) : 100;
    if (before == 100 || fromStatus(dvos.setpriority(pid, <i32>max<i64>(-20, min<i64>(19, value)))) < 0) {
      code = failWith(words[i] + ": " + (pid > 0 ? reason() : "not a process ID"));
    } else out.line(words[i] + " (process ID) old priority " + before.toString() + ", new priority " + niceOf(pid).toString());
  }
  return code;
}).raw();

/** Nodes by names or numbers, parted by commas. @returns whether there are such */
function readNodes(text: string): bool {
  memory.fill(bits, 0, NODES_BYTES);
  const names = text.split(",");
  for (let i = 0; i < names.length; i++) {
    const index = nodeIndex(names[i]);
    if (index < 0) {
      complain("the DRVM has no node " + names[i] + "; nodes lists them");
      return false;
    }
    store<u8>(bits + (index >> 3), <u8>(<i32>load<u8>(bits + (index >> 3)) | (1 << (index & 7))));
  }
  return true;
}

export const taskset = new Command("taskset", "[-p] [NODE,...] [PID | COMMAND [WORD...]]", "keeps a program on some nodes of the DRVM", `
  -p, --pid  of a running process; without nodes, tells where it may be
`, (given: Given): i32 => {
  const words = given.operands;
  if (!given.has("p")) {
    if (words.length < 2) return misused("nodes and a command are needed; nodes lists the nodes");
    if (!readNodes(words[0])) return 1;
    if (fromStatus(dvos.setaffinity(0, bits, NODES_BYTES)) >= 0) return become(words.slice(1), environment());
    return failWith("cannot go there: " + reason());
  }
  if (words.length == 0) return missingOperand();
  const pid = <i32>parseWhole(words[words.length - 1]);
  if (pid <= 0) return misused("'" + words[words.length - 1] + "' is not a process ID");
  if (words.length > 1 && !readNodes(words[0])) return 1;
  if (words.length > 1 && fromStatus(dvos.setaffinity(pid, bits, NODES_BYTES)) < 0) return failWith(pid.toString() + ": " + reason());
  memory.fill(bits, 0, NODES_BYTES);
  if (fromStatus(dvos.getaffinity(pid, bits, NODES_BYTES)) < 0) return failWith(pid.toString() + ": " + reason());
  const numbers: string[] = [];
  for (let index = 0; index < NODES_BYTES * 8; index++) if ((<i32>load<u8>(bits + (index >> 3)) >> (index & 7)) & 1) numbers.push((index + 1).toString());
  out.line("process " + pid.toString() + " may be on nodes " + numbers.join(","));
  return 0;
}, `
Nodes by name, or by number from 1 on: taskset node2,node3 make. The program goes there at once if it is elsewhere, and its children
stay there, too. An administrator, or a plan that empties a node, may still move it.
`);

const SCHED_SETTINGS = "/etc/sched.conf";

export const sched = new Command("sched", "[on [SECONDS] | off]", "tells how the DRVM balances its nodes, or switches that", "", (given: Given): i32 => {
  const words = given.operands;
  if (words.length == 0) {
    const lines = linesOf("/proc/sched");
    if (lines.length == 0) return complainOf("/proc/sched");
    out.line(lines.join("\n"));
    return 0;
  }
  const seconds = words.length == 2 && words[0] == "on" ? parseWhole(words[1]) : -1;
  const setting = seconds >= 0 ? "on " + seconds.toString() : words.join(" ");
  if (seconds < 0 && setting != "on" && setting != "off") return misused("on, on with a number of seconds, or off is wanted");
  const fd = open(SCHED_SETTINGS, REPLACE);
  if (fd < 0) return complainOf(SCHED_SETTINGS);
  const file = new Output(fd);
  file.line(setting);
  file.flush();
  close(fd);
  return 0;
}, `
A process that has been busy for SECONDS (10 without them) on a crowded node is moved to one where it is faster, if that pays for the move.
One that somebody has put on a node, by on or migrate, stays there until taskset -p gives it nodes to choose from. Only root switches.
`);

export const migrate = new Command("migrate", "PID... NODE", "moves running processes to another node", "", (given: Given): i32 => {
  const words = given.operands;
  if (words.length < 2) return missingOperand();
  const name = words.pop();
  const index = nodeIndex(name);
  if (index < 0) return failWith("the DRVM has no node " + name + "; nodes lists them");
  let code = 0;
  for (let i = 0; i < words.length; i++) {
    const pid = <i32>parseWhole(words[i]);
    if (pid > 0 && fromStatus(dvos.migrate_process(pid, index)) >= 0) continue;
    code = failWith(words[i] + ": " + (pid > 0 ? reason() : "not a process ID"));
  }
  return code;
}, `
NODE by name, or by number from 1 on. A process goes on there in the middle of its work, with its files and its output; one that cannot
go stays where it is. taskset keeps programs on nodes, on starts them there.
`);
