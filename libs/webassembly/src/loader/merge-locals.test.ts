import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { BinaryReader, BinaryWriter } from './binary.js';
import { op } from './instructions.js';
import { mergeLocals } from './merge-locals.js';
import { parseModule } from './module.js';

const LOCALS = 300;
const I32_MUL = 0x6c;
const I32_AND = 0x71;
const leb = (value: number) => [...new BinaryWriter().u32(value).result()];
const of = (bytes: number[]) => new BinaryWriter().raw(Uint8Array.from(bytes));

/** `run(fuel)` executes `code` and returns parameter 1, a hash of all that it read. */
function moduleOf(code: number[]) {
  const sections: [number, BinaryWriter][] = [
    [1, of([1, 0x60, 2, 0x7f, 0x7f, 1, 0x7f])],
    [3, of([1, 0])],
    [7, of([1]).name('run').u8(0).u8(0)],
    [10, of([1]).sized(of([1, ...leb(LOCALS), 0x7f, ...code, op.localGet, 1, op.end]))],
  ];
  const header = of([0, 0x61, 0x73, 0x6d, 1, 0, 0, 0]);
  return sections.reduce((out, [id, content]) => out.u8(id).sized(content), header).result();
}

const run = (bytes: Uint8Array, seed: number) =>
  new WebAssembly.Instance(new WebAssembly.Module(bytes)).exports.run(20, seed);
const mix = (value: number[]) => [
  op.localGet,
  1,
  op.i32Const,
  31,
  I32_MUL,
  ...value,
  op.i32Add,
  op.localSet,
  1,
];
const read = (local: number) => mix([op.localGet, ...leb(local)]);
const write = (local: number) => [...mix([op.i32Const, 7]), op.localGet, 1, op.localSet, ...leb(local)];
const SOMETIMES = [op.localGet, 1, op.i32Const, 4, I32_AND];
const HAS_FUEL = [op.i32Const, 0, op.localGet, 0, op.i32Const, 1, op.i32Sub, op.localTee, 0, op.i32LtS];

const local = fc.integer({ min: 2, max: 17 });
const { code } = fc.letrec((tie) => ({
  code: fc.array(tie('statement'), { maxLength: 6 }).map((statements) => statements.flat()),
  statement: fc.oneof(
    { maxDepth: 3, depthSize: 'xlarge' },
    { arbitrary: local.map(write), weight: 3 },
    { arbitrary: local.map(read), weight: 1 },
    { arbitrary: fc.tuple(local, tie('code')).map(([n, a]) => [...write(n), ...a, ...read(n)]), weight: 3 },
    fc
      .tuple(local, tie('code'))
      .map(([n, a]) => [...write(n), op.loop, 0x40, ...read(n), ...a, ...HAS_FUEL, op.brIf, 0, op.end]),
    tie('code').map((a) => [op.loop, 0x40, ...a, ...HAS_FUEL, op.brIf, 0, op.end]),
    fc
      .tuple(tie('code'), tie('code'))
      .map(([a, b]) => [op.block, 0x40, ...a, ...SOMETIMES, op.brIf, 0, ...b, op.end]),
    fc
      .tuple(tie('code'), tie('code'))
      .map(([a, b]) => [...SOMETIMES, op.if, 0x40, ...a, op.else, ...b, op.end]),
  ),
}));

test('a function computes the same with merged locals', async () => {
  await fc.assert(
    fc.property(code, fc.nat(), (body, seed) => {
      const original = moduleOf(body);
      expect(run(mergeLocals(parseModule(original)), seed)).toBe(run(original, seed));
    }),
    { seed: 1, numRuns: 1_000 },
  );
});

test('temporaries that follow each other take one slot', () => {
  const body = Array.from({ length: LOCALS }, (_, n) => [...write(n + 2), ...read(n + 2)]).flat();
  const merged = parseModule(mergeLocals(parseModule(moduleOf(body))));
  const declarations = new BinaryReader(merged.bytes, merged.bodies[0].start);
  expect([declarations.u32(), declarations.u32()]).toEqual([1, 1]);
});
