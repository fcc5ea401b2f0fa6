// Signals that the shell catches. The handler only notes them: their commands are run between two others.
import { sigaction } from "dvos/calls";
import { fromStatus } from "dvos/errors";
import { out } from "dvos/output";
import { quote } from "../printf";
import { signalName } from "../signals";

export const SIGINT: i32 = 2;
export const SIGTSTP: i32 = 20;
const DEFAULT: i32 = 0;
const IGNORED: i32 = 1;

/** A bit for each signal that has come. */
let caught: u32 = 0;

function note(signal: i32): void {
  caught |= 1 << (signal - 1);
}

export function hasCaught(): bool {
  return caught != 0;
}

/** The lowest signal that has come since, or 0. */
export function lowestCaught(): i32 {
  return caught == 0 ? 0 : ctz(caught) + 1;
}

/** The same, which is then forgotten. */
export function nextCaught(): i32 {
  const signal = lowestCaught();
  caught &= caught - 1;
  return signal;
}

/** @returns whether the signal has come; then it is forgotten */
export function takeCaught(signal: i32): bool {
  const bit: u32 = 1 << (signal - 1);
  const hasCome = (caught & bit) != 0;
  caught &= ~bit;
  return hasCome;
}

function catchSignal(signal: i32): bool {
  return fromStatus(sigaction(signal, note.index)) >= 0;
}

/** Of a terminal: they are for the jobs, and a session outlives them. Caught, not ignored: programs would inherit that. */
const OF_TERMINALS: i32[] = [SIGINT, 3, SIGTSTP, 21, 22];

export function outliveTerminal(): void {
  for (let i = 0; i < OF_TERMINALS.length; i++) catchSignal(OF_TERMINALS[i]);
}

/** In a copy of the shell that does a job. */
export function heedTerminal(): void {
  for (let i = 0; i < OF_TERMINALS.length; i++) sigaction(OF_TERMINALS[i], DEFAULT);
  caught = 0;
}

export class Traps {
  private signals: i32[] = [];
  private commands: string[] = [];

  commandFor(signal: i32): string {
    const at = this.signals.indexOf(signal);
    return at < 0 ? "" : this.commands[at];
  }

  set(signal: i32, command: string, resets: bool): bool {
    const at = this.signals.indexOf(signal);
    if (at >= 0) {
      this.signals.splice(at, 1);
      this.commands.splice(at, 1);
    }
    if (resets) return fromStatus(sigaction(signal, DEFAULT)) >= 0;
    this.signals.push(signal);
    this.commands.push(command);
    return command == "" ? fromStatus(sigaction(signal, IGNORED)) >= 0 : catchSignal(signal);
  }

  /** In a subshell what was caught is not any more; what was ignored stays so. */
  reset(): void {
    for (let i = this.signals.length - 1; i >= 0; i--) if (this.commands[i] != "") this.set(this.signals[i], "", true);
  }

  print(): void {
    for (let i = 0; i < this.signals.length; i++) out.line("trap -- " + quote(this.commands[i]) + " " + signalName(this.signals[i]));
  }
}
