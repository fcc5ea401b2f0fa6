import { setFlagsFromString } from 'node:v8';
import { BinaryWriter } from './binary.js';
import { parseModule } from './module.js';
import { insertBeforeCode, Section } from './sections.js';

/** One function of a module is optimized at a time, so that the optimizer's memory is that of the largest. */
export function limitCompilerThreads(): void {
  setFlagsFromString('--wasm-num-compilation-tasks=1');
}

/** The custom section of the compilation hints proposal. V8 compiles each function that it names along with the module. */
const PRIORITIES = 'metadata.code.compilation_priority';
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
  setFlagsFromString(`--wasm-lazy-validation --wasm-tier-up-filter=${NO_FUNCTION}`);
  try {
    return new WebAssembly.Module(hinted);
  } finally {
    setFlagsFromString('--no-wasm-lazy-validation --wasm-tier-up-filter=-1');
  }
}

function withEagerFunctions(bytes: Uint8Array, eager: readonly number[]): Uint8Array {
  const first = parseModule(bytes).importedFunctions.length;
  const content = new BinaryWriter().name(PRIORITIES).u32(eager.length);
  // The offset 0 means the whole function. A hint of one byte is a priority, and asks for no optimization.
  for (const index of eager.toSorted((a, b) => a - b))
    content
      .u32(first + index)
      .u32(0)
      .u32(1)
      .u8(0);
  return insertBeforeCode(bytes, new BinaryWriter().u8(Section.custom).sized(content).result());
}
