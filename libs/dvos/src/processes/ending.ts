import { type FailureCause } from '@drvs/contracts';
import { z } from 'zod';
import { exitCodeOfSignal, signalByNumber } from './signals.js';

/** How a process ended: `ExitStatus` of the contracts. */
export interface Ending {
  /** 0..255: the program's own, or 128 + the signal's number. */
  readonly exitCode: number;
  readonly signal: string | null;
  /** Why, in words, where the DVOS ended it. */
  readonly reason: string | null;
  /** The `ExitCause` of that reason, if it has one. */
  readonly cause?: string;
}

/** Why the DVOS ends a process: words alone, or with the code by which programs decide. */
export type EndReason = string | { readonly reason: string; readonly cause?: string };

export const reasonFields = (why: EndReason): Exclude<EndReason, string> =>
  typeof why === 'string' ? { reason: why } : why;

/** A failure of the DRVM. Its words begin with those of its cause, as in `node lost: n1 is not responding`. */
export const failedBy = (cause: FailureCause, detail: string): EndReason => ({
  cause,
  reason: `${cause.replace('-', ' ')}: ${detail}`,
});

/** An Ending that another container reports. */
export const EndingShape = z.object({
  exitCode: z.int(),
  signal: z.string().nullable(),
  reason: z.string().nullable(),
});

export function endingOfExit(code: number): Ending {
  return { exitCode: code & 0xff, signal: null, reason: null };
}

export function endingOfSignal(number: number, why: EndReason | null = null): Ending {
  return {
    exitCode: exitCodeOfSignal(number),
    signal: signalByNumber(number)?.name ?? `SIG${number}`,
    ...(why === null ? { reason: null } : reasonFields(why)),
  };
}

const FAULTS = new Set<string | null>(['SIGSEGV', 'SIGILL', 'SIGFPE', 'SIGABRT', 'SIGXCPU']);

/** Whether the kernel has ended it for what it did itself. */
export const isFault = ({ signal, reason }: Ending): boolean => reason !== null && FAULTS.has(signal);

/** The status that a parent gets from `wait`: the exit code in bits 8 to 15, or the number of the signal. */
export function waitStatusOf({ exitCode, signal }: Ending): number {
  return signal === null ? exitCode << 8 : exitCode - exitCodeOfSignal(0);
}
