import { BinaryReader, BinaryWriter } from './binary.js';

/** Core specification §5.5.2. */
export const Section = {
  custom: 0,
  type: 1,
  import: 2,
  function: 3,
  memory: 5,
  global: 6,
  export: 7,
  code: 10,
  data: 11,
} as const;

/** The sections of a module, each with its id. The readers' positions are offsets into `module`. */
export function* sectionsOf(module: Uint8Array): Generator<[id: number, content: BinaryReader]> {
  const reader = new BinaryReader(module, 8);
  while (!reader.isDone) yield [reader.u8(), reader.sized()];
}

/** Gives a section's new content, or null to leave it out. */
type Change = (content: BinaryReader) => BinaryWriter | null;

/** A copy of a module in which the sections named by their ids are changed. */
export function changeSections(module: Uint8Array, changes: Readonly<Record<number, Change>>): Uint8Array {
  const out = new BinaryWriter(module.length).raw(module, 0, 8);
  for (const [id, content] of sectionsOf(module)) {
    const { at, end } = content;
    const changed = changes[id]?.(content);
    if (changed === undefined)
      out
        .u8(id)
        .u32(end - at)
        .raw(module, at, end);
    else if (changed !== null) out.u8(id).sized(changed);
  }
  return out.result();
}

/** A section that is a vector, with a length that says `count` items more: the caller writes those. */
export function extended(content: BinaryReader, count: number): BinaryWriter {
  return new BinaryWriter().u32(content.u32() + count).raw(content.bytes, content.at, content.end);
}

/** A copy of a module with one more section before its code, where the sections of hints must be. */
export function insertBeforeCode(module: Uint8Array, section: Uint8Array): Uint8Array {
  let at = 8;
  for (const [id, { end }] of sectionsOf(module)) {
    if (id === Section.code) break;
    at = end;
  }
  return Buffer.concat([module.subarray(0, at), section, module.subarray(at)]);
}
