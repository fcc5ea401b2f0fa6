import { readFileSync } from 'node:fs';
import { readText } from './sysfs.js';

/**
 * A process of the host, named so that a reused pid is never mistaken for it: the kernel's start time (clock ticks
 * since boot) goes with the pid, and the boot's id with both.
 */
export interface ProcessIdentity {
  pid: number;
  startTicks: number;
}

/** Clock ticks per second in /proc (USER_HZ); 100 on every Linux that Node runs on. */
const TICKS_PER_SECOND = 100;
const PAGE_BYTES = 4_096;

export interface ProcessStat {
  state: string;
  cpuMs: number;
  startTicks: number;
  residentBytes: number;
}

/** @param text of /proc/PID/stat (proc(5)); the name in parentheses may hold anything, also parentheses. */
export function parseStat(text: string): ProcessStat {
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return {
    state: fields[0] as string,
    cpuMs: ((Number(fields[11]) + Number(fields[12])) * 1_000) / TICKS_PER_SECOND,
    startTicks: Number(fields[19]),
    residentBytes: Number(fields[21]) * PAGE_BYTES,
  };
}

/** Null when there is no such process. */
export function readStat(pid: number): ProcessStat | null {
  const text = readText(`/proc/${pid}/stat`);
  return text === null ? null : parseStat(text);
}

/** The process itself, not one that came later under its pid. A zombie has ended. */
export function isAlive({ pid, startTicks }: ProcessIdentity): boolean {
  const stat = readStat(pid);
  return stat !== null && stat.startTicks === startTicks && stat.state !== 'Z' && stat.state !== 'X';
}

/** Signals this very process. @returns false when it has ended. */
export function signal(identity: ProcessIdentity, name: NodeJS.Signals): boolean {
  if (!isAlive(identity)) return false;
  try {
    process.kill(identity.pid, name);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw error;
  }
}

export function bootId(): string {
  return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
}
