/** The clocks of WASI. vCPU threads read them without the kernel, so this file imports no code. */
import type { Caller } from '../kernel/caller.js';

export const REALTIME = 0;
export const MONOTONIC = 1;
export const THREAD_CPU = 3;
const NANOS_PER_MS = 1_000_000;
const TWO_32 = 2 ** 32;

export type Clocks = Pick<Caller, 'realtimeMs' | 'monotonicMs' | 'cpuMs'>;

export const isClock = (clock: number): boolean => clock >= REALTIME && clock <= THREAD_CPU;

/** Milliseconds. A process has one thread, so both clocks of CPU time say the same. */
export function readClock(clocks: Clocks, clock: number): number {
  if (clock === REALTIME) return clocks.realtimeMs();
  return Math.max(0, clock === MONOTONIC ? clocks.monotonicMs() : clocks.cpuMs());
}

/** Milliseconds (with fraction) and nanoseconds as a u64 of nanoseconds, exactly: a double has too few bits for it. */
export function setNanos(view: DataView, address: number, ms: number, nanos = 0): void {
  const whole = Math.floor(ms);
  const high = Math.floor(whole / TWO_32);
  const low = (whole % TWO_32) * NANOS_PER_MS + Math.floor((ms - whole) * NANOS_PER_MS) + nanos;
  view.setUint32(address, low % TWO_32, true);
  view.setUint32(address + 4, high * NANOS_PER_MS + Math.floor(low / TWO_32), true);
}

/** Nanoseconds (u64) as milliseconds with fraction: for durations, where the last digits do not matter. */
export function toMs(nanos: bigint): number {
  return Number(BigInt.asUintN(64, nanos)) / NANOS_PER_MS;
}
