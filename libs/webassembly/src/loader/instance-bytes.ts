import type { ParsedModule } from './module.js';

/** Resident bytes for each, as measured with Node 24 and rounded up. A global is exported for the kernel, too. */
const BYTES = { table: 320, entry: 32, element: 96, function: 16, link: 400, global: 128, segment: 32 };

/** What the engine needs for each instance of the module, besides its linear memory and its code. */
export function instanceBytes(module: ParsedModule): number {
  const { tables, elements, functions, imports, exports, globals, types, dataSegments } = module;
  return (
    tables.reduce((sum, { size }) => sum + BYTES.table + size * BYTES.entry, 0) +
    elements.reduce((sum, segment) => sum + BYTES.segment + segment.functions.length * BYTES.element, 0) +
    (functions.length + types.length) * BYTES.function +
    (imports.length + exports.length) * BYTES.link +
    globals.length * BYTES.global +
    dataSegments * BYTES.segment
  );
}
