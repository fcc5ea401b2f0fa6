/** Tells the person who waits for a process why it was stopped. */

import { closeSync, constants, openSync, readlinkSync, writeSync } from 'node:fs';

const O_PATH = 0o10000000;
const TERMINAL = /^\/dev\/pts\/\d+$/;
const PIPE = /^pipe:\[\d+\]$/;

/**
 * Writes a line to its standard error, if that is a terminal or a pipe of its own. A file or its output could be a result.
 * @returns whether it has
 */
export function writeNotice(pid: number, notice: string): boolean {
  const opened: number[] = [];
  try {
    // The descriptor pins the file, so the process cannot put another in its place after the check.
    opened.push(openSync(`/proc/${pid}/fd/2`, O_PATH));
    const pinned = `/proc/self/fd/${opened[0]}`;
    const target = readlinkSync(pinned);
    const isTerminal = TERMINAL.test(target);
    if (!isTerminal && !(PIPE.test(target) && target !== readlinkSync(`/proc/${pid}/fd/1`))) return false;
    opened.push(openSync(pinned, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY));
    writeSync(opened[1]!, isTerminal ? `\r\n${notice}\r\n` : `${notice}\n`);
    return true;
  } catch {
    // It has exited, or nobody reads. The task's event gives the reason too.
    return false;
  } finally {
    for (const fd of opened) closeSync(fd);
  }
}
