import { ENOMEM } from '@drvs/drvmm-core';
import { endingOfExit } from '@drvs/dvos/processes';
import { afterEach, expect, test } from '@jest/globals';
import { DEFAULT_TERMS } from '../../abi/process-terms.js';
import { build, closeMachines, endpointOf, IMPORTS, makeMachine, start, until } from './testing/machine.js';

afterEach(closeMachines);

const MIB = 1_048_576;
const REST = '(drop (call $number (i32.const 0) (i32.const 0))) (drop (call $sleep (i32.const 999999)))';
const program = (parts: string, main = REST, pages = 1) =>
  `(module ${IMPORTS} ${parts} (memory (export "memory") ${pages}) (func (export "_start") ${main}))`;
const times = (count: number, each: (at: number) => string) =>
  Array.from({ length: count }, (_, at) => each(at)).join(' ');

test.each([
  ['tables', program('(table 90000 funcref)'), [], 2],
  ['globals', program(times(2_000, () => '(global (mut i32) (i32.const 0))')), [], 32],
  ['environment', program(''), ['x'.repeat(MIB)], 3],
  ['records alone', program('', REST, 0), [], 512],
])('processes fill a node with their %s', async (_what, wat, env, max) => {
  const { kernel } = makeMachine(8);
  const { hash, bytes } = build(wat);
  const module = await kernel.modules.add(hash, bytes);
  expect(() => {
    for (let pid = 1; pid <= max + 1; pid++)
      kernel.start({ endpoint: endpointOf(pid), pid, args: [], env, programHash: hash }, module);
  }).toThrow(/are free there/);
  expect(kernel.size).toBeGreaterThan(max / 2);
  kernel.endAll(endingOfExit(0));
  expect(kernel.memory.usedBytes).toBe(0);
});

test('the code of a program counts once, however many run it', async () => {
  const { kernel } = makeMachine(8);
  const { bytes } = build(program(`(data "${'x'.repeat(2.5 * MIB)}")`));
  const run = async (pid: number, programHash: string) =>
    kernel.start(
      { endpoint: endpointOf(pid), pid, args: [], env: [], programHash },
      await kernel.modules.add(programHash, bytes),
    );
  for (const [at, hash] of [...'aaaabbbb'].entries()) await run(at + 1, hash);
  await expect(run(9, 'c')).rejects.toThrow(/needs/);
  await run(10, 'a');
  kernel.endAll(endingOfExit(0));
  expect(kernel.memory.usedBytes).toBe(0);
});

test('deep stacks that do not fit end their processes, and not a modest one beside them', async () => {
  // 1,000 frames of 50 values each.
  const deep = program(
    `(func $deep (param i32) (local ${times(50, () => 'i64')})
      ${times(50, (at) => `(local.set ${at + 1} (i64.load (i32.const ${8 * at})))`)}
      (if (local.get 0) (then (call $deep (i32.sub (local.get 0) (i32.const 1)))) (else ${REST}))
      ${times(50, (at) => `(i64.store (i32.const ${8 * at}) (local.get ${at + 1}))`)})`,
    '(call $deep (i32.const 1000))',
  );
  const machine = makeMachine(4);
  const { kernel, endings } = machine;
  kernel.scheduler.hold(60_000);
  for (let pid = 1; pid <= 40; pid++) await start(machine, deep, pid);
  await start(machine, program(''), 41);
  kernel.scheduler.resume();
  await until(() => kernel.scheduler.runnable === 0);
  expect(kernel.size).toBeLessThan(20);
  expect(kernel.has(endpointOf(41))).toBe(true);
  for (const { reason } of endings.values()) expect(reason).toMatch(/^out of memory: its stack/);
  kernel.endAll(endingOfExit(0));
  expect(kernel.memory.usedBytes).toBe(0);
});

test('grants end where the memory does', async () => {
  const machine = makeMachine(1);
  const granter = program(
    '(import "dvos" "grant" (func $grant (param i32 i32 i32 i32) (result i32)))',
    `(local $id i32)
    (loop $more (br_if $more (i32.gt_s
      (local.tee $id (call $grant (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 1))) (i32.const 0))))
    (drop (call $number (local.get $id) (i32.const 0)))`,
  );
  await start(machine, granter);
  await machine.ended(1);
  expect(machine.lines).toEqual([String(ENOMEM)]);
});

test.each([
  ['a stack of 6 MiB', [6 * MIB, 6 * MIB, 0, 0]],
  ['a negative depth', [0, 0, 0, -1]],
])('a forged jump buffer with %s is not believed', async (_what, header) => {
  const machine = makeMachine();
  const words = [...header, 0x736a_6d70];
  const forger = program(
    '(import "dvos" "longjmp" (func $longjmp (param i32 i32) (result i32)))',
    `${times(5, (at) => `(i32.store (i32.const ${4 * at}) (i32.const ${words[at]}))`)}
    (drop (call $longjmp (i32.const 0) (i32.const 1)))`,
    100,
  );
  await start(machine, forger);
  expect((await machine.ended(1)).reason).toMatch(/longjmp/);
});

test('the processes of a user share a quota, which follows a change of user and is free again at their end', async () => {
  const machine = makeMachine();
  const of = (uid: number) => ({ ...DEFAULT_TERMS, quota: { uid, bytes: 3 * MIB } });
  const large = program('', REST, 32);
  await start(machine, large, 1);
  machine.kernel.setTerms(endpointOf(1), of(7));
  await expect(start(machine, large, 2, of(7))).rejects.toThrow(/its user is limited to 3 MiB/);
  await start(machine, large, 3, of(8));
  await start(machine, program('', '(call $exit (memory.grow (i32.const 16)))'), 4, of(7));
  expect((await machine.ended(4)).exitCode).toBe(255);
  expect(machine.limitWarnings).toEqual([
    '4 asks for 2 MiB of memory, and its user is limited to 3 MiB on this node',
  ]);
  machine.kernel.end(endpointOf(1), endingOfExit(0));
  await start(machine, large, 5, of(7));
});
