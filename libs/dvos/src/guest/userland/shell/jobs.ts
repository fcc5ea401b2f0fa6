// Jobs: what runs in the background, was stopped, or is being waited for.
import { kill } from "dvos/calls";
import { EINTR, errno } from "dvos/errors";
import { out, warn } from "dvos/output";
import { ALSO_STOPPED, Ending, NO_HANG, wait } from "dvos/processes";
import { parseWhole } from "dvos/text";
import { giveTerminal, takeTerminal } from "./foreground";
import { SIGINT, SIGTSTP, takeCaught } from "./traps";
import { Interpreter } from "./interpreter";

export class Job {
  number: i32 = 0;
  /** Process group; 0 where the shell has no terminal. */
  group: i32 = 0;
  /** Those that have not ended. */
  pids: i32[] = [];
  /** The one whose exit code is the job's. */
  lastPid: i32 = 0;
  code: i32 = 0;
  isStopped: bool = false;

  /** One in the foreground has the terminal from its first moment on. */
  constructor(public text: string, public isForeground: bool = true) {}

  add(pid: i32): void {
    this.pids.push(pid);
    this.lastPid = pid;
  }

  /** @returns whether it was one of the job's */
  note(ending: Ending): bool {
    const at = this.pids.indexOf(ending.pid);
    if (at < 0) return false;
    if (ending.isStopped) this.isStopped = true;
    else this.pids.splice(at, 1);
    if (ending.pid == this.lastPid) this.code = ending.code;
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
      const ending = wait(job.pids[0], ALSO_STOPPED);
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
    if (signal != 0 && shell.isInteractive) warn(signal == 2 ? "" : signalText(signal));
    return job.code;
  }

  forget(job: Job): void {
    const at = this.all.indexOf(job);
    if (at >= 0) this.all.splice(at, 1);
  }

  /** Learns what has ended meanwhile. */
  look(): void {
    for (let ending = wait(-1, NO_HANG | ALSO_STOPPED); ending !== null; ending = wait(-1, NO_HANG | ALSO_STOPPED)) {
      for (let i = 0; i < this.all.length; i++) this.all[i].note(ending);
    }
  }

  /** Tells of jobs that have ended since, and forgets them. */
  report(): void {
    if (this.all.length == 0) return;
    this.look();
    for (let i = this.all.length - 1; i >= 0; i--) {
      const job = this.all[i];
      if (job.pids.length > 0) continue;
      warn("[" + job.number.toString() + "]  " + (job.code == 0 ? "Done" : "Exit " + job.code.toString()) + "  " + job.text);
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
      if (job.number == number || (number < 0 && job.text.startsWith(text)) || (!name.startsWith("%") && job.pids.includes(<i32>number))) return job;
    }
    return null;
  }
}

export function signalText(signal: i32): string {
  if (signal == 6) return "Aborted";
  if (signal == 8) return "Floating point exception";
  if (signal == 9) return "Killed";
  if (signal == 11) return "Segmentation fault";
  if (signal == 13) return "Broken pipe";
  if (signal == 15) return "Terminated";
  return "Signal " + signal.toString();
}
