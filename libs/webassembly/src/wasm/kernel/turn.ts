/** One turn of a process on the kernel's thread, with the delivery of its pending signals. */
import { endingOfExit, endingOfSignal, SIGSEGV } from '@drvs/dvos/processes';
import { interruptedOf, mayNest, resume } from './interrupted.js';
import type { GuestProcess } from './process.js';
import { DEFAULT, IGNORE } from './signal-state.js';

/** LLVM's leaf functions use this much below the stack pointer without moving it. */
const RED_ZONE_BYTES = 128;

/** Runs until the guest is suspended or has ended. */
export function runTurn(process: GuestProcess): void {
  try {
    do {
      while (process.signals.due !== 0 && process.isSuspended && process.canRun) deliverSignal(process);
      if (!process.canRun) return;
      if (process.activate(process.handler, process.signal) && process.ending === null)
        process.host.processor.stack.store(process);
    } while (process.isSuspended ? changeStack(process) : resumeInterrupted(process));
  } catch (error) {
    process.trap(error, process.isUnwinding);
    // A handler with the wrong parameter types causes a TypeError.
    const isOfGuest =
      error instanceof Error &&
      (error.name === 'RuntimeError' || error.name === 'RangeError' || process.handler !== 0);
    if (!isOfGuest) console.error(`a system call of process ${process.pid} failed:`, error);
  }
}

/** Makes the handler of the next pending signal run next. */
function deliverSignal(process: GuestProcess): void {
  process.log?.disturbed();
  const signal = process.signals.next();
  const handler = process.signals.dispositionOf(signal);
  if (handler <= IGNORE) {
    if (handler === DEFAULT) process.host.applyDefaultAction(process, signal);
    return;
  }
  if (!mayNest(process)) {
    process.ending = endingOfSignal(SIGSEGV, 'stack overflow: its signal handlers are nested too deeply');
    return;
  }
  // Protects the red zone from the handler.
  process.stackPointer -= RED_ZONE_BYTES;
  process.interrupted.push(interruptedOf(process));
  process.signals.block(signal);
  process.handler = handler;
  process.signal = signal;
  process.clearStack();
  process.hasResult = false;
  process.step = 0;
  process.scratch.fill(0);
}

/** @returns whether the process continues at once */
function changeStack(process: GuestProcess): boolean {
  const change = process.whenUnwound;
  process.whenUnwound = null;
  change?.();
  return change !== null;
}

/** After the program or a handler has returned. @returns whether it had interrupted something */
export function resumeInterrupted(process: GuestProcess): boolean {
  const interrupted = process.interrupted.pop();
  if (interrupted === undefined) {
    process.ending ??= endingOfExit(0);
    return false;
  }
  process.stackPointer += RED_ZONE_BYTES;
  resume(process, interrupted);
  return true;
}
