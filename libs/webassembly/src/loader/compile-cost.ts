/**
 * Estimates the memory that V8 needs to compile a module. V8 has no limit of its own and aborts the process when an
 * allocation fails. Neither of its compilers is linear in the size of a function:
 *
 *  - the baseline compiler (Liftoff) copies the state of all locals and operands at each merge point;
 *  - the optimizer (Turboshaft) keeps, for each basic block, a set of all values. Instrumentation adds several blocks per
 *    call, so an interpreter's main loop can need gigabytes.
 *
 * The factors are fitted to `node --trace-wasm-compilation-times` on Ruby, CPython and generated functions;
 * compile-cost.lab.test.ts compares them with the installed V8.
 */

import { BinaryReader } from './binary.js';
import { decode, Instruction, op } from './instructions.js';
import {
  type Body,
  type FunctionType,
  type ParsedModule,
  parseModule,
  typeOfBlock,
  typeOfFunction,
} from './module.js';
import { simpleEffect } from './operand-types.js';

/** Working memory for a compiler that fits in the DVOS's own part of a slice. */
export const FREE_COMPILER_BYTES = 32 * 1024 * 1024;

interface FunctionCost {
  /** Among the defined functions. */
  index: number;
  baselineBytes: number;
  optimizerBytes: number;
}

export interface CompileCost {
  /** The module, the engine's copy of it, and machine code. */
  residentBytes: number;
  /** The functions for which a compiler needs more than FREE_COMPILER_BYTES. */
  expensive: FunctionCost[];
}

/** V8's limits on inlining: the size of a callee, and callees per function. */
const MAX_INLINED_BYTES = 500;
const MAX_INLINED_CALLS = 60;

/** @param bytes a valid module */
export function estimateCompileCost(bytes: Uint8Array, thresholdBytes = FREE_COMPILER_BYTES): CompileCost {
  const module = parseModule(bytes);
  const shapes = module.bodies.map((body) => new Survey(module, body).run());
  const inlinedSlots = shapes.reduce(
    (max, shape) => (shape.bytes > MAX_INLINED_BYTES ? max : Math.max(max, shape.edgeSlots)),
    0,
  );
  const expensive: FunctionCost[] = [];
  let codeBytes = 0;
  for (const [index, shape] of shapes.entries()) {
    const { edges, calls, moves } = shape;
    const values = shape.bytes + shape.operands;
    const edgeSlots = shape.edgeSlots + (calls > 0 ? MAX_INLINED_CALLS * inlinedSlots : 0);
    const baselineBytes = 32 * (values + shape.mergeSlots + moves) + 256 * calls;
    const graphBytes = 380 * values + 1000 * (calls + edges) + 8 * edgeSlots + 160 * shape.phiInputs;
    const optimizerBytes = Math.max(
      baselineBytes,
      graphBytes + Math.ceil(edges * (values / 20 + shape.phis / 4)),
    );
    if (optimizerBytes > thresholdBytes) expensive.push({ index, baselineBytes, optimizerBytes });
    codeBytes += 12 * moves + 32 * calls;
  }
  // Ordinary programs call a fraction of their functions; the second term is for code that expands far beyond its size.
  return { residentBytes: Math.max(4 * bytes.length, bytes.length + codeBytes), expensive };
}

class Shape {
  bytes = 0;
  calls = 0;
  /** Arguments and results of calls. */
  operands = 0;
  /** Of the control-flow graph. */
  edges = 0;
  /** Locals and operands, summed over edges and over merge points. */
  edgeSlots = 0;
  mergeSlots = 0;
  /** Values that baseline code moves at branches and calls. */
  moves = 0;
  phis = 0;
  phiInputs = 0;
}

/** An open block, loop or `if`. */
interface Construct {
  readonly kind: number;
  readonly start: number;
  readonly type: FunctionType;
  /** Of the operand stack below its parameters. */
  readonly height: number;
  readonly constants: number;
  edges: number;
  /** Distinct locals that are assigned in it. */
  assigned: number;
}

const SELECT = 0x1b;
/** Signed divisions and conversions to integers, which the optimizer turns into branches. */
const BRANCHING = new Set([0x6d, 0x6f, 0x7f, 0x81, 0xa8, 0xa9, 0xaa, 0xab, 0xae, 0xaf, 0xb0, 0xb1, op.bulk]);
/** The optimizer peels and unrolls loops of up to about this size. */
const MAX_UNROLLED_BYTES = 256;
const UNROLLED_COPIES = 2;

class Survey {
  readonly #shape = new Shape();
  readonly #reader: BinaryReader;
  readonly #open: Construct[] = [];
  /** By local: the offset of its latest assignment. */
  readonly #assignedAt = new Map<number, number>();
  #locals: number;
  #height = 0;
  /** Locals that baseline code still holds as constants, and stores anew on each branch. */
  #constants: number;

  constructor(
    private readonly module: ParsedModule,
    { start, codeStart, end, type, localCount }: Body,
  ) {
    this.#reader = new BinaryReader(module.bytes, codeStart, end);
    this.#locals = type.parameters.length + localCount;
    this.#shape.bytes = end - start;
    this.#shape.moves = this.#locals;
    this.#constants = this.#locals;
    this.#enter(op.block, { parameters: [], results: type.results });
  }

  run(): Shape {
    const instruction = new Instruction();
    while (!this.#reader.isDone) {
      const isAfterConstant = instruction.code === op.i32Const || instruction.code === op.i64Const;
      decode(this.#reader, instruction);
      const { code, immediate } = instruction;
      if (code === op.localGet || code === op.globalGet) this.#height++;
      else if (code === op.localSet || code === op.localTee) {
        this.#assign(immediate);
        if (isAfterConstant) this.#constants = Math.min(this.#locals, this.#constants + 1);
        if (code === op.localSet) this.#pop(1);
      } else if (code === op.globalSet) this.#pop(1);
      else if (code === SELECT || code === op.selectTyped) {
        this.#pop(2);
        this.#shape.edges++;
      } else if (code <= op.callIndirect) this.#control(instruction);
      else {
        const effect = simpleEffect(instruction);
        this.#pop(effect?.pops ?? 0);
        if (effect?.pushes) this.#height++;
        if (BRANCHING.has(code)) this.#shape.edges += 4;
      }
    }
    return this.#shape;
  }

  #control({ code, immediate, depths }: Instruction): void {
    const { module } = this;
    if (code === op.if || code === op.brIf || code === op.brTable || code === op.callIndirect) this.#pop(1);
    if (code === op.block || code === op.loop || code === op.if)
      this.#enter(code, typeOfBlock(module, immediate));
    else if (code === op.else) {
      const { height, type, constants } = this.#open.at(-1)!;
      this.#height = height + type.parameters.length;
      this.#constants = constants;
    } else if (code === op.end) this.#leave();
    else if (code === op.br || code === op.brIf) this.#branch(immediate);
    else if (code === op.brTable) for (const depth of depths) this.#branch(depth);
    else if (code === op.call) this.#call(typeOfFunction(module, immediate));
    else if (code === op.callIndirect) this.#call(module.types[immediate]!);
  }

  #pop(count: number): void {
    this.#height = Math.max(this.#open.at(-1)!.height, this.#height - count);
  }

  #call({ parameters, results }: FunctionType): void {
    this.#shape.calls++;
    this.#shape.operands += parameters.length + results.length;
    this.#shape.moves += parameters.length + results.length;
    this.#pop(parameters.length);
    this.#height += results.length;
  }

  #enter(kind: number, type: FunctionType): void {
    const height = Math.max(0, this.#height - type.parameters.length);
    const start = this.#reader.at;
    this.#open.push({ kind, start, type, height, constants: this.#constants, edges: 0, assigned: 0 });
    if (kind !== op.block) this.#branch(0);
    if (kind === op.loop) this.#constants = 0;
  }

  #branch(depth: number): void {
    const target = this.#open.at(-1 - depth)!;
    target.edges++;
    this.#shape.edgeSlots += this.#locals + this.#height;
    this.#shape.moves += this.#constants + target.type.parameters.length + target.type.results.length;
  }

  #leave(): void {
    const { kind, start, type, height, edges, assigned } = this.#open.pop()!;
    const outer = this.#open.at(-1);
    if (outer) outer.assigned += assigned;
    this.#height = height + type.results.length;
    if (edges === 0) return;
    const shape = this.#shape;
    const bytes = this.#reader.at - start;
    const copies = kind === op.loop && bytes <= MAX_UNROLLED_BYTES ? UNROLLED_COPIES : 1;
    const phis = assigned + type.parameters.length + type.results.length;
    shape.operands += (copies - 1) * bytes;
    shape.edges += copies * edges;
    shape.mergeSlots += (kind === op.if ? 2 : 1) * (this.#locals + this.#height);
    shape.phis += (kind === op.loop ? 2 : 1) * phis;
    shape.phiInputs += phis * (edges + 1);
    this.#constants = 0;
  }

  /** Counts are added outwards as constructs end, so the innermost one that has counted this local already subtracts it. */
  #assign(local: number): void {
    const open = this.#open;
    const previous = this.#assignedAt.get(local);
    this.#assignedAt.set(local, this.#reader.at);
    open.at(-1)!.assigned++;
    if (previous === undefined) return;
    let low = 0;
    for (let high = open.length - 1; low < high;) {
      const middle = (low + high + 1) >> 1;
      if (open[middle]!.start < previous) low = middle;
      else high = middle - 1;
    }
    open[low]!.assigned--;
  }
}
