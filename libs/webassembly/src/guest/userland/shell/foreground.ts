// Whose the terminal is.
import { getpgid, tcsetpgrp } from "dvos/calls";
import { STDIN } from "dvos/wasi";

export function giveTerminal(group: i32): void {
  tcsetpgrp(STDIN, group);
}

export function takeTerminal(): void {
  tcsetpgrp(STDIN, getpgid(0));
}
