import type { DvosDriver } from '@drvs/dvos/driver';

/** Node's own threads are about a dozen, and a guest cannot make any. */
const MAX_PIDS = 256;
/** `(module (type (func (param v128))))`, which V8 accepts only on a CPU with the instructions for SIMD. */
const SIMD_PROBE = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0, 1, 5, 1, 0x60, 1, 0x7b, 0];

/**
 * V8's heap holds the DVOS's own objects only: guests' memories and file contents lie outside of it. A fixed part of
 * the slice is plenty, and keeps the collector from growing the heap at the guests' expense.
 */
const heapMiB = (memoryMiB: number): number => Math.max(64, Math.min(1_024, Math.floor(memoryMiB / 3)));

/** For the kinds whose guests are WebAssembly instances in the container's own process. */
export const wasmDriver: DvosDriver = {
  fingerprint() {
    if (typeof WebAssembly === 'undefined') return null;
    return WebAssembly.validate(Uint8Array.from(SIMD_PROBE)) ? ['wasm:simd'] : [];
  },
  launch: ({ memoryMiB }) => ({
    // Small young generation: the paths that run all the time allocate nothing.
    nodeFlags: [`--max-old-space-size=${heapMiB(memoryMiB)}`, '--max-semi-space-size=1'],
    maxPids: MAX_PIDS,
  }),
};
