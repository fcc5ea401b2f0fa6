import { BinaryWriter } from './binary.js';
import { Section, sectionsOf } from './sections.js';

/**
 * The custom section of the branch hinting proposal, which goes before the code: tells the engine which branches are
 * seldom taken, so that it keeps what safe points and unwinding need out of the way of the hot code.
 */
const SECTION = 'metadata.code.branch_hint';
const UNLIKELY = 0;

/** function index -> byte offsets, from the start of the function's locals, of its `if` and `br_if` that are unlikely */
export type BranchHints = Map<number, number[]>;

/** The whole section, or no bytes without hints. */
export function branchHintsSection(hints: BranchHints): Uint8Array {
  const functions = [...hints].filter(([, offsets]) => offsets.length > 0).sort(([a], [b]) => a - b);
  if (functions.length === 0) return new Uint8Array(0);
  const section = new BinaryWriter(1024).name(SECTION).u32(functions.length);
  for (const [index, offsets] of functions) {
    section.u32(index).u32(offsets.length);
    for (const offset of offsets.sort((a, b) => a - b)) section.u32(offset).u32(1).u8(UNLIKELY);
  }
  return new BinaryWriter().u8(Section.custom).sized(section).result();
}

export function readBranchHints(bytes: Uint8Array): BranchHints {
  const hints: BranchHints = new Map();
  for (const [id, section] of sectionsOf(bytes)) {
    if (id !== Section.custom || section.name() !== SECTION) continue;
    for (let functions = section.u32(); functions > 0; functions--) {
      const index = section.u32();
      const offsets: number[] = [];
      for (let count = section.u32(); count > 0; count--) {
        offsets.push(section.u32());
        section.skip(section.u32());
      }
      hints.set(index, offsets);
    }
  }
  return hints;
}
