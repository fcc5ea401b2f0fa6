import { softLimitOf } from '../../abi/process-terms.js';
import { MAX_PAGES, PAGE_BYTES } from '../../loader/shared-memory.js';
import type { GuestProcess } from './process.js';

/** Whether `memory.grow` must wait while room is found: only the slice is too small for it. */
export function mustWaitToGrow(process: GuestProcess, pages: number): boolean {
  const bytes = (pages >>> 0) * PAGE_BYTES;
  // A replay gets what its log says, and the primary moves no process that is being recovered.
  if (process.log?.isReplaying) return false;
  if (bytes === 0 || !process.host.memory.lacksOnNodeOnly(process.terms, bytes)) return false;
  const maximumBytes = (process.module.meta.memory.maximumPages ?? MAX_PAGES) * PAGE_BYTES;
  if (process.memoryBytes + bytes > Math.min(maximumBytes, softLimitOf(process.terms, 'memory')))
    return false;
  return process.host.memoryWaits.mayWait(process, bytes);
}

/** `memory.grow` of the guest. @returns the former size in pages, or -1. */
export function growMemory(process: GuestProcess, pages: number): number {
  const before = process.log === null ? grow(process, pages) : process.log.grow(() => grow(process, pages));
  process.lacksMemory = before < 0;
  if (before >= 0) process.host.memoryWaits.granted(process);
  return before;
}

function grow(process: GuestProcess, pages: number): number {
  const { memory } = process.exports;
  const before = memory.buffer.byteLength / PAGE_BYTES;
  const more = pages >>> 0;
  if (more === 0) return before;
  if (before + more > MAX_PAGES) return -1;
  if ((before + more) * PAGE_BYTES > softLimitOf(process.terms, 'memory')) return -1;
  if (process.host.memory.lacksOnNodeOnly(process.terms, more * PAGE_BYTES))
    process.log?.yieldMemory(more * PAGE_BYTES - process.host.memory.freeBytes);
  if (!process.host.memory.charge(process, process.chargedBytes + more * PAGE_BYTES)) {
    const mib = Math.ceil(((before + more) * PAGE_BYTES) / 1_048_576);
    process.host.limited(
      process,
      `asks for ${mib} MiB of memory, and ${process.host.memory.shortage(process.terms)}`,
    );
    return -1;
  }
  try {
    memory.grow(more);
  } catch {
    // The module's own maximum, or the host has no more: both are an ordinary -1 to the guest.
    process.host.memory.enter(process, process.chargedBytes - more * PAGE_BYTES);
    return -1;
  }
  process.refreshMemory();
  return before;
}
