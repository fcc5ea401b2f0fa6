import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import { BinaryWriter } from './binary.js';
import { type CompileCost, estimateCompileCost } from './compile-cost.js';
import { DRVS_MODULE, knownImport, MEMORY_GROW, SAFEPOINT } from './imports.js';
import { instanceBytes } from './instance-bytes.js';
import { UnsupportedInstruction } from './instructions.js';
import { mergeLocals } from './merge-locals.js';
import { LOADER_VERSION, META_SECTION, type ModuleMeta } from './meta.js';
import { parseModule } from './module.js';
import { rewriteModule } from './rewrite.js';
import { makeUnwindable } from './unwinding.js';
import { refusal, unsupported, validate } from './validate.js';

/**
 * Bytes of a stack slot. A frame takes some 16 to 60 bytes here, so that a recursion as deep as V8's own stack lets
 * it be (about 10,000 calls) can be unwound. Only the pages that were written take memory.
 */
const STACK_BYTES = 256 * 1024;
const MIB = 1024 * 1024;
/** Well below the sizes at which V8 aborts however much memory there is. Ruby's interpreter loop needs a quarter. */
const MAX_BASELINE_MIB = 512;
const MAX_RESIDENT_MIB = 1024;

/**
 * Makes of a WASI program a module whose processes can be stopped at any time, moved and restored.
 * Pure: the same bytes in, the same bytes out. Takes about half a second per MiB of code; keep the result by the hash of the
 * program and `LOADER_VERSION`.
 * @throws DrvsError NotWebAssembly, UnsupportedModule
 */
export function instrument(module: Uint8Array): { module: Uint8Array } {
  const { parsed, imports } = validate(module);
  let written: ReturnType<typeof rewriteModule>;
  try {
    written = rewriteModule(
      parseModule(mergeLocals(parsed)),
      (index) => imports[index]?.kind === 'immediate',
    );
  } catch (error) {
    throw refusal(error);
  }
  const code = transform(written.bytes);
  const memory = parsed.memories[0]!;
  const meta: ModuleMeta = {
    loaderVersion: LOADER_VERSION,
    memory: { initialPages: memory.minimum, maximumPages: memory.maximum ?? null },
    instanceBytes: instanceBytes(parsed),
    globals: written.globals,
    stackPointer: written.stackPointer,
    hasPassiveData: written.hasPassiveData,
    tables: [],
    imports: imports.map(({ module: from, name, kind }) => ({ module: from, name, kind })),
    stackBytes: STACK_BYTES,
    cost: checkedCost(code, parsed.importedFunctions.length),
  };
  return { module: withMeta(code, meta) };
}

const isBlocking = (module: string, name: string): boolean =>
  module === DRVS_MODULE
    ? name === SAFEPOINT || name === MEMORY_GROW
    : knownImport(module, name)?.kind === 'blocking';

function transform(bytes: Uint8Array): Uint8Array {
  try {
    const code = makeUnwindable(bytes, isBlocking);
    new WebAssembly.Module(code);
    return code;
  } catch (error) {
    if (error instanceof DrvsError || error instanceof UnsupportedInstruction) throw refusal(error);
    const reason = error instanceof Error ? error.message : String(error);
    throw unsupported(
      msg`The program could not be instrumented: ${reason.split('\n')[0]}`,
      'Its code is too deeply nested or uses a feature beyond WebAssembly 2.0; compile with -Os and without extensions.',
    );
  }
}

function checkedCost(code: Uint8Array, importedFunctions: number): CompileCost {
  const cost = estimateCompileCost(code);
  const check = (what: Localizable, bytes: number, limitMiB: number): void => {
    if (bytes <= limitMiB * MIB) return;
    throw unsupported(
      msg`Compiling ${what} would need about ${Math.ceil(bytes / MIB)} MiB; the limit is ${limitMiB} MiB`,
      'Split functions that have very many local variables and branches, or compile with optimization (-Os).',
    );
  };
  for (const { index, baselineBytes } of cost.expensive)
    check(msg`function ${importedFunctions + index}`, baselineBytes, MAX_BASELINE_MIB);
  check(msg`the program`, cost.residentBytes, MAX_RESIDENT_MIB);
  return cost;
}

function withMeta(code: Uint8Array, meta: ModuleMeta): Uint8Array {
  const content = new BinaryWriter().name(META_SECTION).raw(new TextEncoder().encode(JSON.stringify(meta)));
  return new BinaryWriter(code.length + content.length + 16).raw(code).u8(0).sized(content).result();
}
