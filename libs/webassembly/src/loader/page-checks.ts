import { BinaryReader, BinaryWriter } from './binary.js';
import { DRVS_MODULE, SAFEPOINT } from './imports.js';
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
import { type Body, parseModule, writeType } from './module.js';
import { F32, F64, I32, I64, V128 } from './operand-types.js';
import { changeSections, extended, Section } from './sections.js';
import { importSharedMemory, MAX_PAGES, PAGE_BYTES } from './shared-memory.js';
import { GUEST } from './unwinding.js';

/**
 * Page faults in software, for a process that runs while its memory arrives (post-copy). Every instruction that touches
 * the guest's memory is preceded by a call of a check, which takes the instruction's operands and gives them back:
 *
 *     address value   i32.const OFFSET  call $check   i64.store offset=OFFSET
 *
 * A check reads the page table. Where a page may be missing it writes the range there and calls the safe point,
 * which returns when the pages have come. No function gets another local, so unwound stacks keep their form.
 */

/** An imported shared memory: a byte for each page, not 0 while it is missing; at FAULT_AT a u32 address and a u32 length. */
export const PAGE_TABLE = 'page_table';
export const FAULT_AT = MAX_PAGES;
const PAGE_TABLE_INDEX = GUEST + 1;
/** The widest load or store, bytes. */
const ACCESS_BYTES = 16;

/** What lies on the stack above the address: nothing for loads, the value for stores. There is a check for each. */
const OPERANDS = [null, I32, I64, F32, F64, V128];
/** The value of each store, from `i32.store` on. */
const STORED = [I32, I64, F32, F64, I32, I32, I64, I64, I64];
/** The functions that are added, after those for OPERANDS. */
const CHECK_FILL = OPERANDS.length;
const CHECK_COPY = CHECK_FILL + 1;
const CHECK_RANGE = CHECK_COPY + 1;

const V128_STORE = 11;
const LANE_ACCESSES = { first: 84, last: 91 };
const ATOMIC_LOAD_BYTE = Uint8Array.of(0xfe, 0x12);

interface Added {
  readonly parameters: number[];
  readonly results: number[];
  readonly body: BinaryWriter;
}

/** @param shared what `withSharedMemory` has made */
export function withPageChecks(shared: Uint8Array): Uint8Array {
  const { importedFunctions, bodies, types } = parseModule(shared);
  const first = importedFunctions.length + bodies.length;
  const safePoint = importedFunctions.findIndex(
    ({ module, name }) => module === DRVS_MODULE && name === SAFEPOINT,
  );
  const range = first + CHECK_RANGE;
  const added = [
    ...OPERANDS.map((operand) => accessCheck(operand, range)),
    bulkCheck([0], range),
    bulkCheck([0, 1], range),
    rangeCheck(safePoint),
  ];
  return changeSections(shared, {
    // Branch hints name places in the code, which have moved.
    [Section.custom]: () => null,
    [Section.type]: (content) => added.reduce(writeType, extended(content, added.length)),
    [Section.import]: (content) => importSharedMemory(content, PAGE_TABLE),
    [Section.function]: (content) =>
      added.reduce((out, _, index) => out.u32(types.length + index), extended(content, added.length)),
    [Section.code]: () => {
      const out = new BinaryWriter(2 * shared.length).u32(bodies.length + added.length);
      for (const body of bodies) out.sized(checkedBody(shared, body, first));
      for (const { body } of added) out.sized(body);
      return out;
    },
  });
}

function checkedBody(bytes: Uint8Array, { start, codeStart, end }: Body, firstCheck: number): BinaryWriter {
  const reader = new BinaryReader(bytes, codeStart, end);
  const out = new BinaryWriter(2 * (end - start)).raw(bytes, start, reader.at);
  const instruction = new Instruction();
  while (!reader.isDone) {
    decode(reader, instruction);
    if (hasMemoryArgument(instruction) && instruction.memory === GUEST) {
      out.u8(op.i32Const).s32(instruction.offset);
      out.u8(op.call).u32(firstCheck + OPERANDS.indexOf(operandOf(instruction)));
    } else if (isBulkWrite(instruction))
      out.u8(op.call).u32(firstCheck + (instruction.sub === bulkOp.memoryCopy ? CHECK_COPY : CHECK_FILL));
    out.raw(bytes, instruction.start, instruction.end);
  }
  return out;
}

/** The type of what a load or store takes besides its address. */
export function operandOf({ code, sub }: Instruction): number | null {
  if (code !== op.simd) return code < op.i32Store ? null : STORED[code - op.i32Store]!;
  return sub === V128_STORE || (sub >= LANE_ACCESSES.first && sub <= LANE_ACCESSES.last) ? V128 : null;
}

const withoutLocals = (): BinaryWriter => new BinaryWriter().u32(0);
const get = (body: BinaryWriter, ...locals: number[]): BinaryWriter =>
  locals.reduce((out, local) => out.u8(op.localGet).u32(local), body);

/** (address, [value], offset) -> (address, [value]). A sum that wraps around traps in the instruction itself. */
function accessCheck(operand: number | null, range: number): Added {
  const results = operand === null ? [I32] : [I32, operand];
  const body = get(withoutLocals(), 0, results.length).u8(op.i32Add);
  body.u8(op.i32Const).s32(ACCESS_BYTES).u8(op.call).u32(range);
  return { parameters: [...results, I32], results, body: get(body, ...results.keys()).u8(op.end) };
}

/** Three operands, of which the last is a length and those at `addresses` are where ranges of that length begin. */
function bulkCheck(addresses: number[], range: number): Added {
  const body = withoutLocals();
  for (const address of addresses) get(body, address, 2).u8(op.call).u32(range);
  return { parameters: [I32, I32, I32], results: [I32, I32, I32], body: get(body, 0, 1, 2).u8(op.end) };
}

/** (address, length): checks the pages of both ends, and leaves a range that may have more to the safe point. */
function rangeCheck(safePoint: number): Added {
  const body = withoutLocals();
  const inTable = (offset: number) => body.u32(HAS_MEMORY_INDEX).u32(PAGE_TABLE_INDEX).u32(offset);
  // Atomic, so that no processor reads the page before its entry.
  const lookUp = () => {
    body.u8(op.i32Const).s32(Math.log2(PAGE_BYTES)).u8(op.i32ShrU).raw(ATOMIC_LOAD_BYTE);
    return inTable(0).u8(op.i32Add);
  };
  get(body, 1).u8(op.i32Const).s32(PAGE_BYTES).u8(op.i32GtU);
  get(body, 0);
  lookUp();
  get(body, 0, 1).u8(op.i32Add);
  lookUp().u8(op.if).u8(EMPTY_BLOCK);
  for (const local of [0, 1]) {
    get(body.u8(op.i32Const).s32(FAULT_AT), local).u8(op.i32Store);
    inTable(4 * local);
  }
  // A length of 0 says that there is no fault: the safe point would take the call for one of its own.
  get(body, 1).u8(op.if).u8(EMPTY_BLOCK).u8(op.call).u32(safePoint).u8(op.end);
  return { parameters: [I32, I32], results: [], body: body.u8(op.end).u8(op.end) };
}
