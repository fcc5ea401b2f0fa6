import { type BinaryReader, BinaryWriter } from './binary.js';
import { DRVS_MODULE } from './imports.js';
import { external, skipConstant } from './module.js';
import { changeSections, extended, Section } from './sections.js';

/** The import that takes the place of the program's own memory. */
const GUEST_MEMORY = 'guest_memory';
/** Bytes of a WebAssembly page, and how many pages a memory may have. */
export const PAGE_BYTES = 65_536;
export const PAGES_MOST = 65_536;

const SHARED_WITH_MAXIMUM = 3;
const Segment = { passive: 1, activeInMemory: 2 } as const;

/**
 * An instrumented module for a process that has begun, and whose memory several threads see: the memory is imported and
 * shared, and instantiation writes nothing into it. The code is the same, so a stack unwound by one module is rewound
 * by the other.
 */
export function withSharedMemory(instrumented: Uint8Array): Uint8Array {
  return changeSections(instrumented, {
    [Section.import]: (imports) => importSharedMemory(imports, GUEST_MEMORY),
    [Section.memory]: () => null,
    [Section.data]: withoutActiveData,
  });
}

/** The imports for such a module. */
export function withGuestMemory(
  imports: WebAssembly.Imports,
  memory: WebAssembly.Memory,
): WebAssembly.Imports {
  return { ...imports, [DRVS_MODULE]: { ...imports[DRVS_MODULE], [GUEST_MEMORY]: memory } };
}

/** The import section with one more memory, of any size. */
export function importSharedMemory(imports: BinaryReader, name: string): BinaryWriter {
  const out = extended(imports, 1).name(DRVS_MODULE).name(name).u8(external.memory);
  return out.u8(SHARED_WITH_MAXIMUM).u32(0).u32(PAGES_MOST);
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
