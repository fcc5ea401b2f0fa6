/**
 * Lets locals whose live ranges do not overlap share one slot.
 *
 * Without optimization, LLVM gives every intermediate value a local of its own: SQLite's largest function has thousands.
 * V8's baseline compiler copies the state of all locals at each merge point, and needs about a gigabyte for that function.
 *
 * A local may share a slot if it is first assigned, and then used only up to the end of the block or arm in which that
 * assignment stands. Every use is then reached through the assignment, so the slot's earlier value is never seen.
 */

import { BinaryReader, BinaryWriter } from './binary.js';
import { decode, Instruction, op } from './instructions.js';
import type { ParsedModule } from './module.js';
import { type Body, localTypes } from './module.js';
import { changeSections, Section } from './sections.js';

/** Functions with no more locals than this are cheap to compile as they are. */
const MAX_UNMERGED_LOCALS = 256;

/** An open block, loop or arm of an `if`. */
interface Scope {
  readonly start: number;
  readonly isLoop: boolean;
  /** Of its `end` or `else`, once that is reached. */
  end: number | null;
}

/** From a local's first access to its last, as offsets into the module. */
interface LiveRange {
  readonly local: number;
  readonly start: number;
  readonly scope: Scope;
  lastUse: number;
  /** The outermost loop around the last use that began after `start`: the value must survive all its iterations. */
  loop: Scope | undefined;
  isShareable: boolean;
}

const isLocalAccess = (code: number): boolean => code >= op.localGet && code <= op.localTee;

/** @returns the module's own bytes if no function has many locals */
export function mergeLocals(module: ParsedModule): Uint8Array {
  const merged = module.bodies.map((body) => mergeInBody(module.bytes, body));
  if (merged.every((body) => body === null)) return module.bytes;
  const code = new BinaryWriter(module.bytes.length).u32(merged.length);
  for (const [index, { start, end }] of module.bodies.entries()) {
    const body = merged[index];
    if (body) code.sized(body);
    else code.u32(end - start).raw(module.bytes, start, end);
  }
  return changeSections(module.bytes, { [Section.code]: () => code });
}

function mergeInBody(bytes: Uint8Array, body: Body): BinaryWriter | null {
  if (body.localCount <= MAX_UNMERGED_LOCALS) return null;
  const { start, codeStart, end } = body;
  const parameters = body.type.parameters.length;
  const reader = new BinaryReader(bytes, codeStart, end);
  const types = localTypes(bytes, body);
  const ranges = liveRanges(new BinaryReader(bytes, codeStart, end), parameters);
  const { slots, slotTypes } = assignSlots(ranges, (local) => types[local - parameters]!);

  const out = new BinaryWriter(end - start).u32(slotTypes.length);
  for (const type of slotTypes) out.u32(1).u8(type);
  const instruction = new Instruction();
  while (!reader.isDone) {
    decode(reader, instruction);
    const slot = isLocalAccess(instruction.code) ? slots.get(instruction.immediate) : undefined;
    if (slot === undefined) out.raw(bytes, instruction.start, instruction.end);
    else out.u8(instruction.code).u32(parameters + slot);
  }
  return out;
}

/** Of the locals that the code uses, ordered by their first access. */
function liveRanges(reader: BinaryReader, parameters: number): LiveRange[] {
  const ranges = new Map<number, LiveRange>();
  const scopes: Scope[] = [{ start: reader.at, isLoop: false, end: null }];
  const loops: Scope[] = [];
  const instruction = new Instruction();
  while (!reader.isDone) {
    decode(reader, instruction);
    const { code, immediate: local, start: at } = instruction;
    if (code === op.else || code === op.end) {
      const scope = scopes.pop()!;
      scope.end = at;
      if (scope.isLoop) loops.pop();
    }
    if (code >= op.block && code <= op.else) {
      const scope = { start: at, isLoop: code === op.loop, end: null };
      scopes.push(scope);
      if (scope.isLoop) loops.push(scope);
    }
    if (!isLocalAccess(code) || local < parameters) continue;
    const range = ranges.get(local);
    if (range === undefined) {
      const isShareable = code !== op.localGet;
      ranges.set(local, {
        local,
        start: at,
        scope: scopes.at(-1)!,
        lastUse: at,
        loop: undefined,
        isShareable,
      });
    } else {
      range.lastUse = at;
      if (range.loop?.end !== null) range.loop = loops.find(({ start }) => start > range.start);
      if (range.scope.end !== null) range.isShareable = false;
    }
  }
  return [...ranges.values()];
}

/** Linear scan. A local that cannot share gets a slot that nothing else uses, and so starts as zero. */
function assignSlots(
  ranges: readonly LiveRange[],
  typeOf: (local: number) => number,
): { slots: Map<number, number>; slotTypes: number[] } {
  const endOf = ({ loop, lastUse }: LiveRange): number => loop?.end ?? lastUse;
  const byEnd = ranges.filter(({ isShareable }) => isShareable).sort((a, b) => endOf(b) - endOf(a));
  const slots = new Map<number, number>();
  const slotTypes: number[] = [];
  const freeByType = new Map<number, number[]>();
  for (const { local, start, isShareable } of ranges) {
    while (byEnd.length > 0 && endOf(byEnd.at(-1)!) < start) {
      const slot = slots.get(byEnd.pop()!.local)!;
      const type = slotTypes[slot]!;
      if (!freeByType.get(type)?.push(slot)) freeByType.set(type, [slot]);
    }
    const free = isShareable ? freeByType.get(typeOf(local))?.pop() : undefined;
    slots.set(local, free ?? slotTypes.push(typeOf(local)) - 1);
  }
  return { slots, slotTypes };
}
