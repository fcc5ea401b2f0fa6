import { BinaryWriter } from './binary.js';
import { EMPTY_BLOCK, op } from './instructions.js';
import { type FunctionType, type ParsedModule, typeOfFunction } from './module.js';
import { I32, ZEROS } from './operand-types.js';

/**
 * Rewinding through tail calls, which stay real ones: a chain of any length takes one frame.
 *
 * When f has tail-called g and g unwinds, the stack holds no frame of f, yet f is what its caller calls to rewind. So
 * a frame that may belong to such a chain ends with the index of its function. A function that finds another's frame
 * tail-calls a *dispatcher*, which tail-calls the owner:
 *
 *     caller ── call ──▶ f ── return_call ──▶ dispatcher(index of g) ── return_call ──▶ g(zeros)
 *
 * All functions of a chain have the same results, so there is one dispatcher for each list of results. The owner takes
 * its parameters from its frame. An import has no frame, and is therefore never tail-called (see `thunkOf`).
 */
export interface Dispatcher {
  /** in the function space */
  index: number;
  type: FunctionType;
  body: BinaryWriter;
}

/**
 * @param targets the functions that may unwind after they were tail-called, in ascending order
 * @param first the index that the first dispatcher gets
 * @returns by `results.join()`, in the order of their indices
 */
export function makeDispatchers(
  module: ParsedModule,
  targets: readonly number[],
  first: number,
): Map<string, Dispatcher> {
  const dispatchers = new Map<string, Dispatcher>();
  for (const [key, owners] of Map.groupBy(targets, (index) => typeOfFunction(module, index).results.join())) {
    const body = new BinaryWriter().u32(0);
    writeSearch(body, module, owners);
    dispatchers.set(key, {
      index: first + dispatchers.size,
      type: { parameters: [I32], results: typeOfFunction(module, owners[0]!).results },
      body: body.u8(op.end),
    });
  }
  return dispatchers;
}

/** A binary search for parameter 0. An index that is not among the owners traps: it would be passed on for ever. */
function writeSearch(out: BinaryWriter, module: ParsedModule, owners: readonly number[]): void {
  const half = Math.ceil(owners.length / 2);
  const pivot = owners[half - 1]!;
  out.u8(op.localGet).u32(0).u8(op.i32Const).s32(pivot);
  if (owners.length === 1) {
    out.u8(op.i32Eq).u8(op.if).u8(EMPTY_BLOCK);
    for (const type of typeOfFunction(module, pivot).parameters) out.raw(ZEROS[type]!);
    out.u8(op.returnCall).u32(pivot).u8(op.end).u8(op.unreachable);
    return;
  }
  writeSearch(out.u8(op.i32LeU).u8(op.if).u8(EMPTY_BLOCK), module, owners.slice(0, half));
  writeSearch(out.u8(op.end), module, owners.slice(half));
}

/** The body of a function that stands for an import in tables: its frame keeps the arguments of the call. */
export function thunkOf(module: ParsedModule, imported: number): BinaryWriter {
  const body = new BinaryWriter().u32(0);
  for (const local of typeOfFunction(module, imported).parameters.keys()) body.u8(op.localGet).u32(local);
  return body.u8(op.call).u32(imported).u8(op.end);
}
