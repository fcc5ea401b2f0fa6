import { type BinaryReader, BinaryWriter } from './binary.js';
import { DRVS_MODULE } from './imports.js';
import { external, skipConstant } from './module.js';
import { changeSections, extended, Section } from './sections.js';

/** The import that takes the place of the program's own memory. */
const GUEST_MEMORY = 'guest_memory';
/** An imported shared memory with a byte for each card (write-marks.ts). */
export const CARD_TABLE = 'card_table';
/** Bytes of a WebAssembly page, and how many pages a memory may have. */
export const PAGE_BYTES = 65_536;
export const MAX_PAGES = 65_536;

const WITHOUT_MAXIMUM = 0;
const SHARED_WITH_MAXIMUM = 3;
const Segment = { passive: 1, activeInMemory: 2 } as const;

/**
 * An instrumented module for a process that has begun, and whose memory several threads see: the memory is imported and
 * shared, and instantiation writes nothing into it. The code is the same, so a stack unwound by one module is rewound
 * by the other.
 */
export function withSharedMemory(instrumented: Uint8Array): Uint8Array {
  return withImportedMemory(instrumented, true);
}

/** The same for a memory of either kind. */
export function withImportedMemory(instrumented: Uint8Array, isShared: boolean): Uint8Array {
  return changeSections(instrumented, {
    [Section.import]: (imports) =>
      isShared
        ? importSharedMemory(imports, GUEST_MEMORY)
        : importMemory(imports, GUEST_MEMORY).u8(WITHOUT_MAXIMUM).u32(0),
    [Section.memory]: () => null,
    [Section.data]: withoutActiveData,
  });
}

/** The imports for such a module; with `cards`, for its build that marks writes. */
export function withGuestMemory(
  imports: WebAssembly.Imports,
  memory: WebAssembly.Memory,
  cards?: WebAssembly.Memory,
): WebAssembly.Imports {
  const memories = { [GUEST_MEMORY]: memory, ...(cards && { [CARD_TABLE]: cards }) };
  return { ...imports, [DRVS_MODULE]: { ...imports[DRVS_MODULE], ...memories } };
}

/** The import section with one more memory, of any size. */
export function importSharedMemory(imports: BinaryReader, name: string): BinaryWriter {
  return importMemory(imports, name).u8(SHARED_WITH_MAXIMUM).u32(0).u32(MAX_PAGES);
}

/** Its limits are to follow. */
function importMemory(imports: BinaryReader, name: string): BinaryWriter {
  return extended(imports, 1).name(DRVS_MODULE).name(name).u8(external.memory);
}

/** Active segments become passive and empty, as they are after instantiation. */
function withoutActiveData(content: BinaryReader): BinaryWriter {
  const count = content.u32();
  const out = new BinaryWriter().u32(count);
  for (let segment = 0; segment < count; segment++) {
    const kind = content.u32();
    if (kind === Segment.activeInMemory) content.u32();
    if (kind !== Segment.passive) skipConstant(content);
    const bytes = content.take(content.u32());
    const length = kind === Segment.passive ? bytes.length : 0;
    out.u32(Segment.passive).u32(length).raw(bytes, 0, length);
  }
  return out;
}
