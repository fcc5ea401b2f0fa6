import { z } from 'zod';
import { exitCodeOfSignal, signalByNumber } from './signals.js';

/** How a process ended: `ExitStatus` of the contracts. */
export interface Ending {
  /** 0..255: the program's own, or 128 + the signal's number. */
  readonly exitCode: number;
  readonly signal: string | null;
  /** Why, in words, where the DVOS ended it. */
  readonly reason: string | null;
}

/** An Ending that another container reports. */
export const EndingShape = z.object({
  exitCode: z.int(),
  signal: z.string().nullable(),
  reason: z.string().nullable(),
});

export function endingOfExit(code: number): Ending {
  return { exitCode: code & 0xff, signal: null, reason: null };
}

export function endingOfSignal(number: number, reason: string | null = null): Ending {
  return {
    exitCode: exitCodeOfSignal(number),
    signal: signalByNumber(number)?.name ?? `SIG${number}`,
    reason,
  };
}

const FAULTS = new Set<string | null>(['SIGSEGV', 'SIGILL', 'SIGFPE', 'SIGABRT', 'SIGXCPU']);

/** Whether the kernel has ended it for what it did itself. */
export const isFault = ({ signal, reason }: Ending): boolean => reason !== null && FAULTS.has(signal);

/** The status that a parent gets from `wait`: the exit code in bits 8 to 15, or the number of the signal. */
export function waitStatusOf({ exitCode, signal }: Ending): number {
  return signal === null ? exitCode << 8 : exitCode - exitCodeOfSignal(0);
}
