import type { GuestProcess } from './process.js';
import { MAX_STACK_BYTES } from './stack-slot.js';

/** Handlers within each other: twice as many as there are signals. */
const MAX_NESTED_HANDLERS = 64;

/**
 * What was suspended for the handler of a signal: the program, or another handler, in the call or at the safe point where it
 * was, with all that this call still needs. It goes with the process wherever that goes.
 */
export interface Interrupted {
  readonly handler: number;
  readonly signal: number;
  readonly mask: number;
  readonly stack: Uint8Array;
  readonly step: number;
  readonly scratch: readonly number[];
  readonly outcome: number;
  readonly hasResult: boolean;
  readonly result: number;
  readonly message: readonly number[];
  readonly reply: Uint8Array;
}

/** Whether there is room for one more handler: saved stacks are in the kernel's memory, not in the process's. */
export function mayNest({ interrupted, savedStackBytes }: GuestProcess): boolean {
  const bytes = interrupted.reduce((sum, { stack }) => sum + stack.length, savedStackBytes);
  return interrupted.length < MAX_NESTED_HANDLERS && bytes <= MAX_STACK_BYTES;
}

export function interruptedOf(process: GuestProcess): Interrupted {
  const { handler, signal, step, outcome, hasResult, result } = process;
  return {
    handler,
    signal,
    step,
    outcome,
    hasResult,
    result,
    mask: process.signals.mask,
    stack: new Uint8Array(process.savedStack.subarray(0, process.savedStackBytes)),
    scratch: [...process.scratch],
    message: [...process.message.words],
    reply: new Uint8Array(process.replyData()),
  };
}

/** The handler has returned: the process is again where it was. */
export function resume(process: GuestProcess, interrupted: Interrupted): void {
  const { handler, signal, mask, stack, step, scratch, outcome, hasResult, result } = interrupted;
  process.handler = handler;
  process.signal = signal;
  process.signals.mask = mask;
  process.savedStack = stack;
  process.savedStackBytes = stack.length;
  process.isSuspended = true;
  process.step = step;
  process.scratch.set(scratch);
  process.outcome = outcome;
  process.hasResult = hasResult;
  process.result = result;
  process.message.words.set(interrupted.message);
  process.reply = interrupted.reply;
}

export const copyOfInterrupted = (interrupted: Interrupted): Interrupted => ({
  ...interrupted,
  stack: new Uint8Array(interrupted.stack),
});

/** As JSON can hold it: bytes in Base64, and doubles, which may be infinite, too. */
export type PackedInterrupted = Omit<Interrupted, 'stack' | 'reply' | 'scratch'> & {
  readonly stack: string;
  readonly reply: string;
  readonly scratch: string;
};

const toText = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
const toBytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'base64'));

export const packInterrupted = (interrupted: Interrupted): PackedInterrupted => ({
  ...interrupted,
  stack: toText(interrupted.stack),
  reply: toText(interrupted.reply),
  scratch: toText(new Uint8Array(Float64Array.from(interrupted.scratch).buffer)),
});

export const unpackInterrupted = (packed: PackedInterrupted): Interrupted => ({
  ...packed,
  stack: toBytes(packed.stack),
  reply: toBytes(packed.reply),
  scratch: [...new Float64Array(toBytes(packed.scratch).buffer)],
});
