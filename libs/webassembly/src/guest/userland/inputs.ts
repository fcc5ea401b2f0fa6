// What the commands over text files share: each operand in turn, `-` or none for standard input.
import { complainOf, misused } from "dvos/command";
import { EISDIR, succeeded } from "dvos/errors";
import { close, open, READ, statusOf } from "dvos/files";
import { Input } from "dvos/input";
import { STDIN } from "dvos/wasi";

/** One buffer for every `-`, so that they take turns at its lines. */
let standardInput: Input | null = null;

/** @returns null after a complaint */
export function openInput(name: string, silently: bool = false): Input | null {
  if (name == "-") {
    if (standardInput === null) standardInput = new Input(STDIN);
    return standardInput;
  }
  const fd = open(name, READ);
  if (fd < 0) {
    if (!silently) complainOf(name);
    return null;
  }
  const found = statusOf(fd);
  if (found !== null && found.isDirectory) {
    close(fd);
    succeeded(EISDIR);
    if (!silently) complainOf(name);
    return null;
  }
  return new Input(fd);
}

/** Closes it. @returns 1 after a complaint if reading has failed, else 0 */
export function closeInput(input: Input, name: string): i32 {
  if (input.fd != STDIN) close(input.fd);
  else input.giveBack();
  return input.hasFailed ? complainOf(name) : 0;
}

/** The named inputs one after another, without those that cannot be opened; each is closed when the next is asked for. */
export class Inputs {
  /** 1 once one could not be opened or read to its end. */
  code: i32 = 0;
  /** Place of the present one among `names`. */
  at: i32 = -1;
  private present: Input | null = null;

  constructor(readonly names: string[]) {}

  get name(): string {
    return this.names[this.at];
  }

  next(): Input | null {
    const last = this.present;
    if (last !== null) this.code |= closeInput(last, this.name);
    this.present = null;
    while (this.present === null && ++this.at < this.names.length) {
      this.present = openInput(this.name);
      if (this.present === null) this.code = 1;
    }
    return this.present;
  }
}

export function orStandardInput(operands: string[]): string[] {
  return operands.length > 0 ? operands : ["-"];
}

/** For commands that take at most so many operands. */
export function hasTooMany(operands: string[], most: i32): bool {
  if (operands.length <= most) return false;
  misused("extra operand '" + operands[most] + "'");
  return true;
}
