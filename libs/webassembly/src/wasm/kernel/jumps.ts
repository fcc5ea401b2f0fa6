/**
 * setjmp and longjmp. A guest's stack can be changed only while it is unwound: then it lies there frame by frame, the innermost first.
 * Whoever jumps is still within the function that called `setjmp`, so that the frames outside of that one are the same at both moments. What has
 * to be kept is the beginning of the stack, as long as that function's own frame is within it:
 *
 *   at setjmp     │ the function's frame │ outside │
 *   at longjmp    │ … │ … │ its frame    │ outside │
 *   afterwards    │ the function's frame │ outside │   from the buffer, and from the stack as it is
 *
 * The buffer is the program's own memory, so it goes where the process goes.
 */
import { EFAULT, SUSPENDED } from '@drvs/drvmm-core';
import { endingOfSignal, SIGSEGV } from '@drvs/dvos/processes';
import { isInside } from '../wasi/guest-memory.js';
import { resume } from './interrupted.js';
import type { GuestProcess } from './process.js';
import { MAX_STACK_BYTES } from './stack-slot.js';

/** Five i32: of the stack all bytes, and those that follow here; the C program's stack pointer; the depth of signal handlers; a mark. */
const HEADER_BYTES = 20;
const MARK = 0x736a_6d70;

export const jumpCalls = {
  /** (pointer, length of the buffer) -> 0, and again, with what `longjmp` says */
  setjmp(process: GuestProcess, pointer: number, length: number): number {
    const at = pointer >>> 0;
    if (length <= HEADER_BYTES || !isInside(process, at, length)) return EFAULT;
    process.whenUnwound = () => {
      const stack = process.savedStack.subarray(0, process.savedStackBytes);
      const kept = stack.subarray(0, length - HEADER_BYTES);
      const header = [stack.length, kept.length, process.stackPointer, process.interrupted.length, MARK];
      for (const [place, value] of header.entries()) process.view().setInt32(at + 4 * place, value, true);
      process.bytes().set(kept, at + HEADER_BYTES);
      process.hasResult = true;
      process.result = 0;
    };
    return SUSPENDED;
  },

  /** (pointer, value): never returns */
  longjmp(process: GuestProcess, pointer: number, value: number): number {
    process.whenUnwound = () => {
      if (!jump(process, pointer >>> 0))
        process.ending ??= endingOfSignal(SIGSEGV, 'it has called longjmp for a function that has returned');
      process.hasResult = true;
      process.result = value === 0 ? 1 : value;
    };
    return SUSPENDED;
  },
} as const;

/** @returns false where C leaves undefined what happens. */
function jump(process: GuestProcess, at: number): boolean {
  if (!isInside(process, at, HEADER_BYTES)) return false;
  const word = (place: number): number => process.view().getInt32(at + 4 * place, true);
  const [length, keptLength, stackPointer, depth] = [word(0), word(1), word(2), word(3)];
  const outside = length - keptLength;
  if (word(4) !== MARK || outside < 0 || !isInside(process, at + HEADER_BYTES, keptLength)) return false;
  // The program may have written anything there.
  if (length > MAX_STACK_BYTES || keptLength < 0 || depth < 0) return false;
  const kept = process.bytes().slice(at + HEADER_BYTES, at + HEADER_BYTES + keptLength);
  while (process.interrupted.length > depth) resume(process, process.interrupted.pop()!);
  const { savedStack, savedStackBytes } = process;
  if (outside > savedStackBytes) return false;
  process.savedStack = new Uint8Array(length);
  process.savedStack.set(kept);
  process.savedStack.set(savedStack.subarray(savedStackBytes - outside, savedStackBytes), keptLength);
  process.savedStackBytes = length;
  process.stackPointer = stackPointer;
  process.step = 0;
  process.scratch.fill(0);
  return true;
}
