import { BinaryReader, BinaryWriter } from './binary.js';
import {
  bulkOp,
  decode,
  EMPTY_BLOCK,
  HAS_MEMORY_INDEX,
  hasMemoryArgument,
  Instruction,
  isBulkWrite,
  op,
} from './instructions.js';
import { type Body, parseModule } from './module.js';
import { F32, F64, I32, I64, V128 } from './operand-types.js';
import { operandOf } from './page-checks.js';
import { changeSections, extended, Section } from './sections.js';
import { CARD_TABLE, importSharedMemory } from './shared-memory.js';
import { GUEST } from './unwinding.js';

/**
 * A card-marking write barrier, as in generational garbage collectors. WebAssembly has no dirty bits, so every instruction
 * that writes the guest's memory is followed by a store to the card table:
 *
 *     address value   local.set $v  local.tee $a  local.get $v   i64.store offset=N   cards[($a + N) >> 10] = 1
 *
 * A mark means that up to CARD_BYTES were written from some address in that card, so the write may end in the next one.
 * The added locals are never live across a call, so unwound stacks keep their form.
 */

export const CARD_SHIFT = 10;
export const CARD_BYTES = 1 << CARD_SHIFT;
const CARD_TABLE_INDEX = GUEST + 1;

/** Added to each function that writes: the address, a length, and a value of each type. */
const VALUE_TYPES = [I32, I64, F32, F64, V128];
const ADDED_LOCALS = [I32, I32, ...VALUE_TYPES];
const LANE_LOADS = { first: 84, last: 87 };
const I32_STORE8 = 0x3a;
/** Code that is rewritten between two yields: some tens of milliseconds. */
const STRETCH_BYTES = 512 * 1024;

/**
 * Yields now and then, so that a large program does not hold up the thread.
 * @param imported what `withImportedMemory` has made
 */
export function* withWriteMarks(imported: Uint8Array): Generator<void, Uint8Array> {
  const { bodies } = parseModule(imported);
  const code = new BinaryWriter().u32(bodies.length);
  let yieldAt = STRETCH_BYTES;
  for (const body of bodies) {
    code.sized(markedBody(imported, body));
    if (body.end < yieldAt) continue;
    yieldAt = body.end + STRETCH_BYTES;
    yield;
  }
  return changeSections(imported, {
    // Branch hints name places in the code, which have moved.
    [Section.custom]: () => null,
    [Section.import]: (content) => importSharedMemory(content, CARD_TABLE),
    [Section.code]: () => code,
  });
}

function markedBody(bytes: Uint8Array, body: Body): BinaryWriter {
  const { start, codeStart, end } = body;
  const reader = new BinaryReader(bytes, codeStart, end);
  const address = body.type.parameters.length + body.localCount;
  const locals = extended(new BinaryReader(bytes, start, codeStart), ADDED_LOCALS.length);
  const out = new BinaryWriter(2 * (end - start)).raw(locals.result());
  for (const type of ADDED_LOCALS) out.u32(1).u8(type);
  const length = address + 1;
  const instruction = new Instruction();
  let copied = reader.at;
  while (!reader.isDone) {
    decode(reader, instruction);
    const isBulk = isBulkWrite(instruction);
    const type = isBulk ? I32 : storedType(instruction);
    if (type === null) continue;
    const value = length + 1 + VALUE_TYPES.indexOf(type);
    out.raw(bytes, copied, instruction.start);
    copied = instruction.end;
    if (isBulk) out.u8(op.localSet).u32(length);
    out.u8(op.localSet).u32(value).u8(op.localTee).u32(address).u8(op.localGet).u32(value);
    if (isBulk) out.u8(op.localGet).u32(length);
    out.raw(bytes, instruction.start, instruction.end);
    cardAndMark(out, address, isBulk ? 0 : instruction.offset);
    out.u8(I32_STORE8).u32(HAS_MEMORY_INDEX).u32(CARD_TABLE_INDEX).u32(0);
    if (isBulk) markRange(out, address, length);
  }
  return out.raw(bytes, copied, end);
}

/** Null: it is no store to the guest's memory. */
function storedType(instruction: Instruction): number | null {
  if (!hasMemoryArgument(instruction) || instruction.memory !== GUEST) return null;
  const { code, sub } = instruction;
  return code === op.simd && sub >= LANE_LOADS.first && sub <= LANE_LOADS.last
    ? null
    : operandOf(instruction);
}

/** Pushes the card's index and 1. The sum cannot wrap around: the write before it would have trapped. */
function cardAndMark(out: BinaryWriter, address: number, offset: number): void {
  out.u8(op.localGet).u32(address);
  if (offset !== 0) {
    out.u8(op.i32Const).s32(offset | 0);
    out.u8(op.i32Add);
  }
  out.u8(op.i32Const).s32(CARD_SHIFT).u8(op.i32ShrU).u8(op.i32Const).s32(1);
}

/** `if (length > CARD_BYTES) cards.fill(1, card, (length >> CARD_SHIFT) + 1)` */
function markRange(out: BinaryWriter, address: number, length: number): void {
  out.u8(op.localGet).u32(length).u8(op.i32Const).s32(CARD_BYTES).u8(op.i32GtU).u8(op.if).u8(EMPTY_BLOCK);
  cardAndMark(out, address, 0);
  out.u8(op.localGet).u32(length).u8(op.i32Const).s32(CARD_SHIFT).u8(op.i32ShrU);
  out.u8(op.i32Const).s32(1).u8(op.i32Add);
  out.u8(op.bulk).u32(bulkOp.memoryFill).u32(CARD_TABLE_INDEX).u8(op.end);
}
