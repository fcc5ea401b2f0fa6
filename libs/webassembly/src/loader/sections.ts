import { BinaryReader, BinaryWriter } from './binary.js';

/** Core specification §5.5.2. */
export const Section = {
  custom: 0,
  type: 1,
  import: 2,
  function: 3,
  memory: 5,
  export: 7,
  code: 10,
  data: 11,
} as const;

/** Gives a section's new content, or null to leave it out. */
type Change = (content: BinaryReader) => BinaryWriter | null;

/** A copy of a module in which the sections named by their ids are changed. */
export function changeSections(module: Uint8Array, changes: Readonly<Record<number, Change>>): Uint8Array {
  const reader = new BinaryReader(module);
  const out = new BinaryWriter(module.length).raw(reader.take(8));
  while (!reader.isDone) {
    const id = reader.u8();
    const content = reader.take(reader.u32());
    const changed = changes[id]?.(new BinaryReader(content));
    if (changed === undefined) out.u8(id).u32(content.length).raw(content);
    else if (changed !== null) out.u8(id).sized(changed);
  }
  return out.result();
}

/** A section that is a vector, with a length that says `count` items more: the caller writes those. */
export function extended(content: BinaryReader, count: number): BinaryWriter {
  return new BinaryWriter().u32(content.u32() + count).raw(content.bytes, content.at, content.end);
}
