// Jobs: what runs in the background, was stopped, or is being waited for.
import { kill } from "dvos/calls";
import { EINTR, errno } from "dvos/errors";
import { out, warn } from "dvos/output";
import { Ending, NO_HANG, wait } from "dvos/processes";
import { parseWhole } from "dvos/text";
import { giveTerminal, takeTerminal } from "./foreground";
import { hasCaught, lowestCaught, SIGINT, SIGTSTP, takeCaught } from "./traps";
import { Interpreter } from "./interpreter";
import { ABORT } from "./state";

const SIGPIPE: i32 = 13;
const SIGTERM: i32 = 15;

export class Job {
  number: i32 = 0;
  /** Process group; 0 where the shell has no terminal. */
  group: i32 = 0;
  /** Those that have not ended. */
  pids: i32[] = [];
  /** The one whose exit code is the job's. */
  lastPid: i32 = 0;
  code: i32 = 0;
  /** Under `set -o pipefail`, the codes of all parts in their order, by pid. */
  codes: Map<i32, i32> | null = null;
  isStopped: bool = false;

  /** One in the foreground has the terminal from its first moment on. */
  constructor(public text: string, public isForeground: bool = true) {}

  add(pid: i32): void {
    this.pids.push(pid);
    this.lastPid = pid;
  }

  get exitCode(): i32 {
    const codes = this.codes;
    if (codes === null) return this.code;
    const failures = codes.values().filter((code) => code != 0);
    return failures.length > 0 ? failures.pop() : this.code;
  }

  /** @returns whether it was one of the job's */
  note(ending: Ending): bool {
    const at = this.pids.indexOf(ending.pid);
    if (at < 0) return false;
    if (ending.isStopped) this.isStopped = true;
    else this.pids.splice(at, 1);
    if (ending.pid == this.lastPid) this.code = ending.code;
    if (this.codes !== null) this.codes!.set(ending.pid, ending.code);
    return true;
  }
}

/** A ^C or ^Z that came before the job had the terminal was meant for it. */
function passOn(job: Job): void {
  if (takeCaught(SIGINT)) kill(-job.group, SIGINT);
  if (takeCaught(SIGTSTP)) kill(-job.group, SIGTSTP);
}

export class Jobs {
  all: Job[] = [];
  /** What `wait` tells besides ends: a script goes on waiting for a command that somebody has stopped. */
  changes: i32 = 0;

  add(job: Job): void {
    let number = 1;
    for (let i = 0; i < this.all.length; i++) number = max(number, this.all[i].number + 1);
    job.number = number;
    this.all.push(job);
  }

  /** In the foreground, until it ends or is stopped. @returns its exit code */
  waitFor(job: Job, shell: Interpreter): i32 {
    out.flush();
    const hasTerminal = shell.isInteractive && job.group > 0;
    if (hasTerminal) {
      giveTerminal(job.group);
      passOn(job);
    }
    let signal = 0;
    while (job.pids.length > 0 && !job.isStopped) {
      const ending = wait(job.pids[0], this.changes);
      if (ending === null && errno == EINTR) {
        if (hasTerminal) passOn(job);
        continue;
      }
      if (ending === null) {
        // Somebody else has waited for it.
        job.pids.shift();
        continue;
      }
      if (ending.pid == job.lastPid || ending.isStopped) signal = ending.signal;
      job.note(ending);
    }
    if (hasTerminal) takeTerminal();
    if (job.isStopped) {
      if (!this.all.includes(job)) this.add(job);
      warn("\n[" + job.number.toString() + "]+ Stopped  " + job.text);
      return 128 + signal;
    }
    this.forget(job);
    if (signal == SIGINT && shell.isInteractive) shell.leaving = ABORT;
    const isRoutine = signal == SIGINT || signal == SIGPIPE || (signal == SIGTERM && !shell.isInteractive);
    if (signal != 0 && !isRoutine) warn(signalText(signal));
    // Or `while kill -0 $pid; do sleep 1; done` would watch a zombie for ever.
    if (this.all.length > 0) this.look();
    return job.exitCode;
  }

  /** For `wait`: until the job, or for null any, has ended or is stopped, or a trapped signal comes. @returns the exit code */
  collect(wanted: Job | null): i32 {
    while (!hasCaught()) {
      const at = wanted === null ? this.all.findIndex((job) => job.pids.length == 0) : -1;
      const job = at >= 0 ? this.all[at] : wanted;
      if (job !== null && (job.pids.length == 0 || job.isStopped)) {
        if (job.pids.length == 0) this.forget(job);
        return job.exitCode;
      }
      const ending = wait(-1, this.changes);
      if (ending !== null) this.note(ending);
      else if (errno != EINTR) return 127;
    }
    return 128 + lowestCaught();
  }

  private note(ending: Ending): void {
    for (let i = this.all.length - 1; i >= 0; i--) if (this.all[i].note(ending)) return;
  }

  forget(job: Job): void {
    const at = this.all.indexOf(job);
    if (at >= 0) this.all.splice(at, 1);
  }

  /** Learns what has ended meanwhile. */
  look(): void {
    for (let ending = wait(-1, NO_HANG | this.changes); ending !== null; ending = wait(-1, NO_HANG | this.changes)) this.note(ending);
  }

  /** Tells of jobs that have ended since, and forgets them. */
  report(): void {
    if (this.all.length == 0) return;
    this.look();
    for (let i = this.all.length - 1; i >= 0; i--) {
      const job = this.all[i];
      if (job.pids.length > 0) continue;
      warn("[" + job.number.toString() + "]  " + (job.exitCode == 0 ? "Done" : "Exit " + job.exitCode.toString()) + "  " + job.text);
      this.all.splice(i, 1);
    }
  }

  /** `%2`, `%+`, `%sort`, or nothing for the last one. */
  find(name: string): Job | null {
    if (this.all.length == 0) return null;
    if (name == "" || name == "%" || name == "%+" || name == "%%") return this.all[this.all.length - 1];
    const text = name.startsWith("%") ? name.substring(1) : name;
    const number = parseWhole(text);
    for (let i = 0; i < this.all.length; i++) {
      const job = this.all[i];
      if (job.number == number || (number < 0 && job.text.startsWith(text))) return job;
    }
    return null;
  }

  ofProcess(pid: i32): Job | null {
    for (let i = 0; i < this.all.length; i++) if (this.all[i].lastPid == pid || this.all[i].pids.includes(pid)) return this.all[i];
    return null;
  }
}

export function signalText(signal: i32): string {
  if (signal == 4) return "Illegal instruction";
  if (signal == 6) return "Aborted";
  if (signal == 8) return "Floating point exception";
  if (signal == 9) return "Killed";
  if (signal == 11) return "Segmentation fault";
  if (signal == 15) return "Terminated";
  if (signal == 24) return "CPU time limit exceeded";
  return "Signal " + signal.toString();
}
