import { SIGKILL } from '@drvs/dvos/processes';
import { afterEach, describe, expect, test } from '@jest/globals';
import { applyPart, BLOCK_BYTES } from './machine-state.js';
import {
  closeMachines,
  endpointOf,
  IMPORTS,
  type Machine,
  makeMachine,
  start,
  until,
} from './testing/machine.js';
import type { Round } from './tracked-copy.js';

afterEach(closeMachines);

const ENDPOINT = endpointOf(1);
const [SIGCONT, SIGSTOP] = [18, 19];
const at = (block: number, offset = 0) => `(i32.const ${block * BLOCK_BYTES + offset})`;
const VECTOR = '(v128.const i32x4 1 2 3 4)';

/** One access of each kind, and the blocks that it writes. */
const ACCESSES: [string, number[]][] = [
  [`(i32.store8 ${at(1)} (i32.load ${at(2)}))`, [1]],
  [`(i32.store offset=${3 * BLOCK_BYTES} (i32.const 4) (i32.const 1))`, [3]],
  [`(i64.store ${at(6, -4)} (i64.const -1))`, [5, 6]],
  [`(f32.store ${at(8)} (f32.const 1.5))`, [8]],
  [`(f64.store ${at(9)} (f64.const 1.5))`, [9]],
  [`(v128.store ${at(11)} (v128.load8_lane 1 ${at(12)} ${VECTOR}))`, [11]],
  [`(v128.store32_lane 1 ${at(13)} ${VECTOR})`, [13]],
  [`(memory.copy ${at(16, -1)} ${at(0)} (i32.const 1024))`, [15, 16]],
  [`(memory.fill ${at(18, 3071)} (i32.const 3) (i32.const 1026))`, [18, 19]],
  [`(memory.fill ${at(21, 200)} (i32.const 3) ${at(3)})`, [21, 22, 23, 24]],
  [`(memory.init $passive ${at(26)} (i32.const 0) (i32.const 3))`, [26]],
  [`(drop (call $clock (i32.const 1) (i64.const 0) ${at(28)}))`, [28]],
  [`(i32.store (i32.shl (memory.grow (i32.const 1)) (i32.const 16)) (i32.const 1))`, [32]],
];

const stop = `(drop (call $number (i32.const 0) (i32.const 0))) (drop (call $yield))`;

/** Each line that it prints stops it. */
function stopAtLines(machine: Machine): () => Promise<void> {
  machine.lines.push = () => {
    machine.kernel.signal(ENDPOINT, SIGSTOP);
    return 0;
  };
  return () => until(() => machine.kernel.counters()[0]!.state === 'stopped');
}

describe('write tracking', () => {
  test('finds the blocks that each kind of instruction and a system call write, and no others', async () => {
    const machine = makeMachine();
    const stopped = stopAtLines(machine);
    await start(
      machine,
      `(module ${IMPORTS}
        (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
        (memory (export "memory") 2) (data $passive "abc") (global $kept (mut i32) (i32.const 0))
        (func (export "_start")
          (global.set $kept (i32.const 20)) ${stop}
          ${ACCESSES.map(([access]) => access).join('\n')}
          (global.set $kept (i32.add (global.get $kept) (i32.const 1))) ${stop}
          (call $exit (i32.add (global.get $kept) (i32.load8_u ${at(22)})))))`,
    );
    await stopped();
    const copy = (await machine.kernel.trackedCopy(ENDPOINT))!;
    expect(copy.takeWritten()).toEqual([]);
    machine.kernel.signal(ENDPOINT, SIGCONT);
    await stopped();
    expect(copy.takeWritten()).toEqual(ACCESSES.flatMap(([, blocks]) => blocks));
    expect(copy.takeWritten()).toEqual([]);
    copy.close();
    machine.kernel.signal(ENDPOINT, SIGCONT);
    expect((await machine.ended(1)).exitCode).toBe(24);
  });

  /** Writes a little at random places of 32 MiB, zeros too, and computes between. */
  const SCATTER = `(module ${IMPORTS} (memory (export "memory") 513)
    (func (export "_start") (local $x i32) (local $left i32)
      (loop $next
        (local.set $x (i32.add (i32.mul (local.get $x) (i32.const 1664525)) (i32.const 1013904223)))
        (i64.store (i32.shr_u (local.get $x) (i32.const 7)) (i64.const -1))
        (memory.fill (i32.and (local.get $x) (i32.const 0x1fff000)) (i32.const 0) (i32.const 4096))
        (local.set $left (i32.const 200000))
        (loop $idle (br_if $idle (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
        (br $next))))`;

  test.each([
    ['on the kernel’s thread', 1000, undefined],
    ['on vCPUs', 2000, undefined],
    ['while it is put away again and again', 1000, 1],
  ])('makes an exact copy of a process that runs %s', async (_where, cpuMilli, maxLiveMachines) => {
    const { kernel, ...rest } = makeMachine(1024, [], maxLiveMachines);
    const { scheduler } = kernel;
    scheduler.cpuMilli = cpuMilli;
    for (const pid of [1, 2]) await start({ kernel, ...rest }, SCATTER, pid);
    const runs = async () => {
      const turns = () => (cpuMilli > 1000 ? scheduler.vcpus.turns : scheduler.turns);
      const wanted = turns() + 6;
      await until(() => turns() >= wanted);
    };
    await runs();
    const target = new Uint8Array(513 * 65_536);
    const carry = ({ parts }: Round) => {
      for (const part of parts) applyPart(target, part);
    };
    const copy = (await kernel.trackedCopy(ENDPOINT))!;
    carry(copy.everything());
    for (let round = 0; round < 2; round++) {
      await runs();
      await copy.writtenBytes();
      carry(copy.changes());
    }
    await runs();
    kernel.freeze(ENDPOINT);
    await kernel.atRest(ENDPOINT);
    const { memory } = kernel.depart(ENDPOINT);
    carry(copy.changes());
    expect(Buffer.compare(target, memory)).toBe(0);
    copy.close();
    kernel.thaw(ENDPOINT);
    await runs();
    kernel.signal(ENDPOINT, SIGKILL);
    expect((await rest.ended(1)).signal).toBe('SIGKILL');
  });
});
