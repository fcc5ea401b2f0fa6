// timeout, nohup, pgrep, pkill: programs that are watched, let alone, and found.
import { AccountFile } from "dvos/accounts";
import { Command, complain, failWith, Given, missingOperand, misused } from "dvos/command";
import * as dvos from "dvos/calls";
import { environment, variable } from "dvos/environment";
import { ENOENT, errno, fromStatus, reason } from "dvos/errors";
import { APPEND, CREATE, open, WRITE } from "dvos/files";
import { out, warn } from "dvos/output";
import { findProgram, fork, spawn, Streams, wait } from "dvos/processes";
import { Regex } from "dvos/regex";
import { isTerminal } from "dvos/terminal";
import { elapsed, sleep } from "dvos/time";
import { proc_exit, STDERR, STDOUT } from "dvos/wasi";
import { become } from "./processes";
import { signalNumber } from "./signals";
import { durationOf } from "./small";
import { processes } from "./system";

const SIGHUP: i32 = 1;
const SIGKILL: i32 = 9;
const SIGTERM: i32 = 15;
const BLOCK: i32 = 0;
const UNBLOCK: i32 = 1;
const IGNORED: i32 = 1;
const TIMED_OUT: i32 = 124;

/** Not by a process group of their own, which would take them from the terminal. */
function killFamily(pid: i32, signal: i32): void {
  const rows = processes();
  const family: i32[] = [pid];
  for (let at = 0; at < family.length; at++) {
    const parent = family[at].toString();
    for (let i = 0; i < rows.length; i++) if (rows[i].parent == parent) family.push(rows[i].pid);
  }
  // The watcher is ended once the first of them is.
  dvos.sigprocmask(BLOCK, 1 << (SIGTERM - 1));
  for (let i = 0; i < family.length; i++) dvos.kill(family[i], signal);
  dvos.sigprocmask(UNBLOCK, 1 << (SIGTERM - 1));
}

/** Ends the process when its time is over; the watcher is a child of its own, and is ended when it is not needed. */
function watch(pid: i32, after: i64, signal: i32, killAfter: i64): i32 {
  const watcher = fork();
  if (watcher != 0) return watcher;
  sleep(after);
  killFamily(pid, signal);
  if (killAfter >= 0) {
    sleep(killAfter);
    killFamily(pid, SIGKILL);
  }
  proc_exit(0);
  return 0;
}

export const timeout = new Command("timeout", "[-k DURATION] [-s SIGNAL] DURATION COMMAND [WORD...]", "runs a command, and ends it and its children when it takes too long", `
  -k, --kill-after DURATION  sends KILL so long after the first signal
  -s, --signal SIGNAL  instead of TERM
`, (given: Given): i32 => {
  const words = given.operands;
  if (words.length < 2) return missingOperand();
  const after = durationOf(words[0]);
  const killAfter = given.has("k") ? durationOf(given.text("k", "")) : -1;
  const signal = signalNumber(given.text("s", "TERM"));
  if (after < 0 || (given.has("k") && killAfter < 0)) return misused("invalid time interval '" + (after < 0 ? words[0] : given.text("k", "")) + "'");
  if (signal < 0) return misused("'" + given.text("s", "") + "': invalid signal");
  const command = words.slice(1);
  const path = findProgram(command[0], variable("PATH"));
  const pid = path === null ? -1 : spawn(path, command, environment(), new Streams(), 0);
  if (pid < 0) {
    complain("failed to run command '" + command[0] + "': " + reason(path === null ? ENOENT : errno));
    return path === null || errno == ENOENT ? 127 : 126;
  }
  const start = elapsed();
  const watcher = after == 0 ? -1 : watch(pid, after, signal, killAfter);
  const ending = wait(pid);
  const code = ending === null ? 126 : ending.code;
  if (watcher <= 0) return code;
  const isOver = elapsed() - start >= after;
  dvos.kill(watcher, isOver ? SIGTERM : SIGKILL);
  wait(watcher);
  return isOver && code != 128 + SIGKILL ? TIMED_OUT : code;
}, `
A DURATION is a number of seconds, or of minutes, hours or days with m, h or d behind it; 0 is without end. The exit code is 124 when the
time was over, else that of the command.
`).misusedAs(125);

export const nohup = new Command("nohup", "COMMAND [WORD...]", "runs a command that goes on when the terminal is closed", "", (given: Given): i32 => {
  if (given.operands.length == 0) return missingOperand();
  dvos.sigaction(SIGHUP, IGNORED);
  if (isTerminal(STDOUT)) {
    const log = open("nohup.out", WRITE | CREATE | APPEND);
    if (log < 0) {
      complain("failed to open 'nohup.out': " + reason());
      return 125;
    }
    warn("appending output to 'nohup.out'");
    if (isTerminal(STDERR)) fromStatus(dvos.dup2(log, STDERR));
    fromStatus(dvos.dup2(log, STDOUT));
  }
  return become(given.operands, environment());
}).misusedAs(125);

/** Processes, other than this one, of which the name (with `isFull`: the whole command) has something that fits. Null: no pattern. */
function matching(pattern: string, isFull: bool, isExact: bool): i32[] | null {
  const regex = new Regex(isExact ? "^(" + pattern + ")$" : pattern, true);
  if (regex.error != "") {
    complain(regex.error);
    return null;
  }
  const pids: i32[] = [];
  const rows = processes();
  for (let i = 0; i < rows.length; i++) {
    const pid = rows[i].pid;
    if (pid != dvos.getpid() && regex.matches(isFull ? rows[i].command : rows[i].name)) pids.push(pid);
  }
  return pids;
}

const MATCHING: string = `
  -f, --full  looks at the whole command, not only at the program's name
  -x, --exact  PATTERN is all of it
`;

export const pgrep = new Command("pgrep", "[-fx] PATTERN", "prints the PIDs of processes by name, on all nodes", MATCHING, (given: Given): i32 => {
  if (given.operands.length != 1) return misused("one pattern is needed");
  const pids = matching(given.operands[0], given.has("f"), given.has("x"));
  if (pids === null) return 2;
  for (let i = 0; i < pids.length; i++) out.line(pids[i].toString());
  return pids.length == 0 ? 1 : 0;
}).misusedAs(2);

/** As that user, by one call: a list of processes would be out of date before it was read. */
function killUser(name: string, signal: i32): i32 {
  const uid = new AccountFile("/etc/passwd").numberOf(name);
  if (uid < 0) return misused("user " + name + " does not exist");
  if (uid == 0) return misused("root's signal would reach the processes of all users; kill -SIGNAL -1 does that");
  if (fromStatus(dvos.setuid(uid)) >= 0) return dvos.kill(-1, signal) < 0 ? 1 : 0;
  return failWith(name + ": " + reason());
}

export const pkill = new Command("pkill", "[-fx] [-s SIGNAL | -NUMBER] PATTERN | -u USER", "sends a signal to processes by name, on all nodes", MATCHING + `
  -s, -NUMBER, --signal SIGNAL  instead of TERM
  -u, --user USER  to all of that user at one instant, however fast they fork
`, (given: Given): i32 => {
  if (given.operands.length != (given.has("u") ? 0 : 1)) return misused("either one pattern or a user is needed");
  const signal = signalNumber(given.text("s", "TERM"));
  if (signal < 0) return misused("'" + given.text("s", "") + "': invalid signal");
  if (given.has("u")) return killUser(given.text("u", ""), signal);
  const pids = matching(given.operands[0], given.has("f"), given.has("x"));
  if (pids === null) return 2;
  let reached = 0;
  for (let i = 0; i < pids.length; i++) {
    if (fromStatus(dvos.kill(pids[i], signal)) >= 0) reached++;
    else complain(pids[i].toString() + ": " + reason());
  }
  return reached == 0 ? 1 : 0;
}).misusedAs(2);
