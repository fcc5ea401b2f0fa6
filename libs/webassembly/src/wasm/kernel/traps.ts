import { type Ending, endingOfSignal, SIGABRT, SIGFPE, SIGILL, SIGKILL, SIGSEGV } from '@drvs/dvos/processes';

/** A guest gives up by executing `unreachable`; clang's `abort` and `__builtin_trap` come out as that. */
const TRAPS: readonly [pattern: RegExp, signal: number, reason: string][] = [
  [/unreachable/, SIGILL, 'the program executed `unreachable` (abort, a failed assertion or a panic)'],
  [/memory access out of bounds/, SIGSEGV, 'memory access out of bounds'],
  [/divide by zero|remainder by zero/, SIGFPE, 'integer division by zero'],
  [/divide result unrepresentable|integer overflow/, SIGFPE, 'integer overflow in a division'],
  [/float unrepresentable/, SIGFPE, 'a floating-point number does not fit the integer type'],
  [/signature mismatch|null function/, SIGILL, 'indirect call of a null function or one of the wrong type'],
  [/table index is out of bounds|table access|table out of bounds/, SIGSEGV, 'table index out of bounds'],
  [/unaligned/, SIGABRT, 'unaligned atomic access'],
];

/**
 * `thrown` came out of a guest's code. The reason is what the user reads.
 * @param lacksMemory whether it was refused the memory that it asked for last
 */
export function endingOfTrap(thrown: unknown, duringUnwind: boolean, lacksMemory = false): Ending {
  if (thrown instanceof RangeError) {
    return endingOfSignal(SIGSEGV, 'stack overflow: the program recurses too deeply');
  }
  const message = thrown instanceof Error ? thrown.message : String(thrown);
  if (duringUnwind) {
    return endingOfSignal(SIGSEGV, 'stack overflow: the call stack is too deep to be saved');
  }
  if (lacksMemory && /unreachable/.test(message)) {
    return endingOfSignal(SIGKILL, 'out of memory: the program aborted after an allocation failed');
  }
  for (const [pattern, signal, reason] of TRAPS) {
    if (pattern.test(message)) return endingOfSignal(signal, reason);
  }
  return endingOfSignal(SIGILL, message);
}
