import { crc32 } from 'node:zlib';
import { afterEach, describe, expect, test } from '@jest/globals';
import { PAGE_BYTES } from '../../loader/shared-memory.js';
import { BLOCK_BYTES, memoryParts, nonZeroBlocks, PART_BYTES, PART_PAGES } from './machine-state.js';
import { build, closeMachines, endpointOf, IMPORTS, makeMachine, start, until } from './testing/machine.js';

afterEach(closeMachines);

const ENDPOINT = endpointOf(1);
const ID = 1;
const PARTS = 20;
const at = (part: number, offset = 0) => `(i32.const ${part * PART_BYTES + offset})`;

/** One access of each kind, and the parts of the memory that it is the first to need. */
const ACCESSES: [string, number[]][] = [
  [`(local.set $sum (i32.load8_u ${at(9)}))`, [9]],
  [`(i32.store offset=${3 * PART_BYTES} (i32.const 4) (local.get $sum))`, [3]],
  [`(i64.store ${at(2, -4)} (i64.const -1))`, [1, 2]],
  [`(f32.store ${at(5)} (f32.load ${at(4)}))`, [4, 5]],
  [`(f64.store ${at(6)} (f64.const 1.5))`, [6]],
  [`(v128.store ${at(8)} (v128.load8_lane 1 ${at(7)} (v128.load ${at(10)})))`, [10, 7, 8]],
  [`(memory.copy ${at(12)} ${at(11)} (i32.const 100))`, [12, 11]],
  [`(memory.fill ${at(16)} (i32.const 3) (i32.const 0))`, []],
  [`(memory.fill ${at(12, 200)} (i32.const 3) ${at(2)})`, [13, 14]],
  [`(memory.init $passive ${at(15)} (i32.const 0) (i32.const 3))`, [15]],
  [`(i32.store (i32.shl (memory.grow (i32.const 1)) (i32.const 16)) (i32.load ${at(17)}))`, [17]],
];

/** Fills its memory and says so; then makes the accesses, and prints its pid and a sum of all memory. */
const PROGRAM = `(module ${IMPORTS}
  (memory (export "memory") ${PARTS * PART_PAGES}) (data $passive "abc")
  (func (export "_start") (local $at i32) (local $sum i32)
    (loop $fill (i32.store (local.get $at) (i32.add (local.get $at) (i32.const 0x11111111)))
      (br_if $fill (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 4))) ${at(PARTS)})))
    (drop (call $number (i32.const 0) (i32.const 0)))
    ${ACCESSES.map(([access]) => access).join('\n')}
    (drop (call $number (call $getpid) (i32.const 0)))
    (loop $add (local.set $sum (i32.add (i32.mul (local.get $sum) (i32.const 31)) (i32.load (local.get $at))))
      (br_if $add (local.tee $at (i32.sub (local.get $at) (i32.const 4)))))
    (drop (call $number (local.get $sum) (i32.const 0)))))`;

async function undisturbed(): Promise<string[]> {
  const machine = makeMachine();
  await start(machine, PROGRAM);
  await machine.ended(1);
  return machine.lines.slice(1);
}

/** The process is frozen behind its first line; the target has its record, and none of its memory. */
async function begun() {
  const [SIGCONT, SIGSTOP] = [18, 19];
  const source = makeMachine();
  source.lines.push = () => {
    source.lines.push = Array.prototype.push;
    source.kernel.signal(ENDPOINT, SIGSTOP);
    return 0;
  };
  await start(source, PROGRAM);
  await until(() => source.kernel.counters()[0]!.state === 'stopped');
  source.kernel.freeze(ENDPOINT);
  source.kernel.signal(ENDPOINT, SIGCONT);
  const target = makeMachine();
  const { hash, bytes } = build(PROGRAM);
  await target.kernel.modules.add(hash, bytes);
  await target.kernel.expectRecordFirst(ID, source.kernel.outline(ENDPOINT)!);
  const { record, memory } = source.kernel.depart(ENDPOINT);
  target.kernel.arrive(ID, record);
  const headStart = target.kernel.postCopyOf(ID)!;
  let checksum = crc32(record);
  const send = (index: number) => {
    const piece = memory.subarray(index * PART_BYTES, (index + 1) * PART_BYTES);
    const [part] = memoryParts(piece, nonZeroBlocks(piece), (index * PART_BYTES) / BLOCK_BYTES);
    checksum = crc32(part!, checksum);
    target.kernel.addPart(ID, part!);
    headStart.arrived(index * PART_PAGES);
  };
  /** Sends what it asks for, and nothing else, so many times. */
  const serve = async (count: number) => {
    const asked: number[] = [];
    while (asked.length < count) {
      await until(() => headStart.wanted !== null);
      asked.push(Math.floor((headStart.wanted! * PAGE_BYTES) / PART_BYTES));
      send(asked.at(-1)!);
    }
    return asked;
  };
  return { source, target, send, serve, install: () => target.kernel.install(ID, checksum) };
}

describe('post-copy', () => {
  test('a process runs before its memory is there, asks for what it touches, and says nothing before the commit', async () => {
    const { target, send, serve, install } = await begun();
    const needed = ACCESSES.flatMap(([, parts]) => parts);
    expect(await serve(needed.length)).toEqual(needed);
    for (let part = 0; part < PARTS; part++) if (!needed.includes(part)) send(part);
    install();
    const expected = await undisturbed();
    expect(target.lines).toEqual([]);
    target.kernel.activate(ID, ENDPOINT, 2);
    expect((await target.ended(1)).exitCode).toBe(0);
    expect(target.lines).toEqual(expected);
    expect(target.kernel.memory.usedBytes).toBe(0);
  });

  test('called off in the middle, it goes on at the source as if it had never run elsewhere', async () => {
    const { source, target, serve } = await begun();
    await serve(5);
    target.kernel.callOff(ID);
    source.kernel.thaw(ENDPOINT);
    await source.ended(1);
    expect([...source.lines]).toEqual(await undisturbed());
    expect(target.kernel.memory.usedBytes).toBe(0);
    expect(target.endings.size).toBe(0);
  });
});
