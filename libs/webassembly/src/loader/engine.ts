import { setFlagsFromString } from 'node:v8';
import { BinaryReader, BinaryWriter } from './binary.js';
import { Section } from './sections.js';

/**
 * Makes V8 heed the branch hints that the loader writes, which halves what safe points cost in branchy programs.
 * Call it once, before the first module is compiled; V8 of Node 24 knows the hints but ignores them by default.
 * They change which code is laid out where and never what it computes.
 */
export function heedBranchHints(): void {
  setFlagsFromString('--experimental-wasm-branch-hinting');
}

/** One function of a module is optimized at a time, so that the optimizer's memory is that of the largest. */
export function limitCompilerThreads(): void {
  setFlagsFromString('--wasm-num-compilation-tasks=1');
}

/** Values of V8's `compilationHints` section, which has a byte for each function. */
const LAZY = 1;
const EAGER = 2;
const NO_FUNCTION = 2 ** 31 - 1;

/**
 * Compiles a module that the loader has validated, so that the functions in `baselineOnly` never reach the optimizer.
 *
 * V8 has no such setting per function. But baseline code requests its own optimization, and code that is compiled under a
 * tier-up filter lacks that request (`dynamic_tiering` in liftoff-compiler.cc). So these functions are compiled now, under
 * the filter, and all others at their first call. The flags are process-wide: hence synchronous, and for one thread only.
 */
export function compileRestricted(bytes: Uint8Array, baselineOnly: readonly number[]): WebAssembly.Module {
  if (baselineOnly.length === 0) return new WebAssembly.Module(bytes);
  const hinted = withEagerFunctions(bytes, baselineOnly);
  // Flushed code would be compiled again without the filter.
  setFlagsFromString('--experimental-wasm-compilation-hints --no-flush-liftoff-code');
  setFlagsFromString(
    `--no-wasm-lazy-compilation --wasm-lazy-validation --wasm-tier-up-filter=${NO_FUNCTION}`,
  );
  try {
    return new WebAssembly.Module(hinted);
  } finally {
    setFlagsFromString('--wasm-lazy-compilation --no-wasm-lazy-validation --wasm-tier-up-filter=-1');
  }
}

function withEagerFunctions(bytes: Uint8Array, eager: readonly number[]): Uint8Array {
  const reader = new BinaryReader(bytes, 8);
  while (reader.u8() !== Section.code) reader.skip(reader.u32());
  const codeAt = reader.at - 1;
  reader.u32();
  const hints = new Uint8Array(reader.u32()).fill(LAZY);
  for (const index of eager) hints[index] = EAGER;
  const content = new BinaryWriter().name('compilationHints').u32(hints.length).raw(hints);
  const section = new BinaryWriter().u8(Section.custom).sized(content).result();
  return Buffer.concat([bytes.subarray(0, codeAt), section, bytes.subarray(codeAt)]);
}
