import { spawnSync } from 'node:child_process';
import { afterEach, expect, test } from '@jest/globals';
import { closeMachines, endpointOf, makeMachine } from '../wasm/kernel/testing/machine.js';
import { BinaryWriter } from './binary.js';
import { estimateCompileCost } from './compile-cost.js';
import { compressIfLarge } from './compression.js';
import { op } from './instructions.js';
import { instrument } from './instrument.js';

afterEach(closeMachines);

const MIB = 1024 * 1024;
const leb = (value: number) => [...new BinaryWriter().u32(value).result()];
const get = (local: number) => [op.localGet, ...leb(local)];
const set = (local: number) => [op.localSet, ...leb(local)];
const times = (count: number, each: (at: number) => number[]) =>
  Array.from({ length: count }, (_, at) => each(at)).flat();
const LOAD = [0x28, 2, 0];
const STORE = [op.i32Store, 2, 0];
const load = (at: number) => [op.i32Const, 0, 0x28, 2, ...leb(4 * at)];
const when = (condition: number[], body: number[]) => [...condition, op.if, 0x40, ...body, op.end];
const YIELD = [op.call, 0];

/** A program whose `_start` is `code`, and which also exports a small loop as `small`. */
function program(locals: number, code: number[], dataBytes = 0) {
  const of = (bytes: number[]) => new BinaryWriter().raw(Uint8Array.from(bytes));
  const count = [...get(0), op.i32Const, 1, op.i32Add, op.localTee, 0, op.i32Const, 60, op.i32LtS];
  const sections: [number, BinaryWriter][] = [
    [1, of([2, 0x60, 0, 0, 0x60, 0, 1, 0x7f])],
    [2, of([1]).name('wasi_snapshot_preview1').name('sched_yield').u8(0).u8(1)],
    [3, of([2, 0, 0])],
    [5, of([1, 0, ...leb(1 + (dataBytes >> 16))])],
    [7, of([2]).name('_start').u8(0).u8(1).name('small').u8(0).u8(2)],
    [
      10,
      of([2])
        .sized(of([1, ...leb(locals), 0x7f, ...code, op.end]))
        .sized(of([1, 1, 0x7f, op.loop, 0x40, ...count, op.brIf, 0, op.end, op.end])),
    ],
    [11, of([1, 0, op.i32Const, 0, op.end]).u32(dataBytes).raw(new Uint8Array(dataBytes))],
  ];
  const header = of([0, 0x61, 0x73, 0x6d, 1, 0, 0, 0]);
  return sections.reduce((out, [id, content]) => out.u8(id).sized(content), header).result();
}

const useAll = (locals: number) => times(locals, (at) => [...load(at), ...get(at), ...STORE]);
/** Many cases, each with a call that may block, as in the main loop of an interpreter. */
const interpreter = (cases: number, locals = 40) =>
  program(locals, [
    ...times(cases, (at) => when(load(at), [...YIELD, ...set(at % locals)])),
    ...useAll(locals),
  ]);

function inNode(flags: string[], script: string, input: Uint8Array) {
  const source = `const bytes = (await import('node:fs')).readFileSync(0); ${script}`;
  const args = ['--trace-wasm-compilation-times', ...flags, '--input-type=module', '-e', source];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { input, encoding: 'utf8' });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  return stdout;
}

test.each([
  ['blocking calls', interpreter(700)],
  ['blocking calls and many locals', interpreter(200, 400)],
  [
    'branches and unassigned locals',
    program(3_000, [
      ...times(300, (at) => when(load(at), [...load(at), ...load(1), ...STORE])),
      ...useAll(3_000),
    ]),
  ],
  [
    'branches out of one block',
    program(800, [
      op.block,
      0x40,
      ...times(800, (at) => [...load(at), op.localTee, ...leb(at), op.brIf, 0]),
      op.end,
      ...useAll(800),
    ]),
  ],
  [
    'nested loops',
    program(200, [
      ...times(100, () => [op.loop, 0x40]),
      ...times(200, (at) => [...get(at), ...LOAD, ...set(at)]),
      ...times(100, (at) => [...get(at), op.brIf, 0, op.end]),
    ]),
  ],
  [
    'small loops',
    program(
      1,
      times(300, () => [op.loop, 0x40, ...get(0), ...LOAD, op.localTee, 0, op.brIf, 0, op.end]),
    ),
  ],
  [
    'a deep operand stack',
    program(1, [
      ...times(1_500, load),
      ...times(500, (at) => when(load(at), [...load(at), ...load(1), ...STORE])),
      ...times(750, () => STORE),
    ]),
  ],
  ['divisions', program(1, [...load(0), ...load(1), ...times(2_000, (at) => [...load(at), 0x6f]), ...STORE])],
  ['straight code', program(1, [...load(0), ...load(1), ...times(30_000, () => [0x67]), ...STORE])],
])('the estimates cover what V8 needs for a function with %s', (_shape, bytes) => {
  const { module } = instrument(bytes);
  const [estimate] = estimateCompileCost(module, 0).expensive;
  const measure = (tier: string) => {
    const trace = inNode(['--no-wasm-lazy-compilation', tier], 'new WebAssembly.Module(bytes);', module);
    return Number(/#3 using \w+, took \d+ μs and (\d+)/.exec(trace)![1]);
  };
  expect(measure('--liftoff')).toBeLessThan(1.25 * estimate!.baselineBytes);
  expect(measure('--no-liftoff')).toBeLessThan(1.25 * estimate!.optimizerBytes);
});

test('a hot function that would take the optimizer gigabytes stays baseline code, and its neighbour is optimized', () => {
  const trace = inNode(
    ['--wasm-sync-tier-up', '--wasm-tiering-budget=1000'],
    `const { Modules, sharedModuleOf } = await import('${new URL('../../dist/wasm/kernel/modules.js', import.meta.url)}');
    const compiled = await new Modules().add('hash', bytes);
    const drvs = {
      stack_memory: new WebAssembly.Memory({ initial: 1 }),
      guest_memory: new WebAssembly.Memory({ initial: 1, maximum: 1, shared: true }),
      safepoint() {},
      memory_grow() {},
    };
    for (const module of [compiled.module, sharedModuleOf(compiled)]) {
      const { exports } = new WebAssembly.Instance(module, { drvs, wasi_snapshot_preview1: { sched_yield() {} } });
      for (let round = 0; round < 100; round++) exports._start(), exports.small();
    }`,
    instrument(interpreter(10_000)).module,
  );
  expect(trace.match(/#\d+ using TurboFan/g)).toEqual(['#4 using TurboFan', '#4 using TurboFan']);
});

test('a function is optimized where there is memory for that, which is then charged', async () => {
  const { module } = instrument(interpreter(2_000));
  const small = await makeMachine(96).kernel.modules.add('a', module);
  const large = await makeMachine(4_096).kernel.modules.add('a', module);
  expect(small.plan.baselineOnly).toEqual([0]);
  expect(large.plan.baselineOnly).toEqual([]);
  expect(large.codeBytes).toBeGreaterThan(small.codeBytes + 64 * MIB);
});

test('a function that is too much for the baseline compiler is refused, on this node or everywhere', async () => {
  const branchy = (count: number) =>
    program(19_000, [...times(count, (at) => when(load(at), [])), ...useAll(19_000)]);
  expect(() => instrument(branchy(5_000))).toThrow(/Compiling function 1 would need about \d+ MiB/);
  const { kernel } = makeMachine(96);
  await expect(kernel.modules.add('a', instrument(branchy(300)).module)).rejects.toMatchObject({
    code: 'ProgramTooLarge',
  });
  expect(kernel.memory.usedBytes).toBe(0);
});

test('a large program travels compressed, runs, and stays compiled until guests need the memory', async () => {
  const stored = compressIfLarge(instrument(program(1, [], 20 * MIB)).module);
  expect(stored.length).toBeLessThan(MIB);
  await expect(makeMachine(16).kernel.modules.add('a', stored)).rejects.toThrow(
    /compiling the program needs/,
  );
  const { kernel, ended } = makeMachine(128);
  const module = await kernel.modules.add('a', stored);
  kernel.start({ endpoint: endpointOf(1), pid: 1, args: [], env: [], programHash: 'a' }, module);
  expect((await ended(1)).exitCode).toBe(0);
  expect(kernel.modules.has('a')).toBe(true);
  expect(kernel.memory.reserve(100 * MIB)).toBe(true);
  expect(kernel.modules.has('a')).toBe(false);
});
