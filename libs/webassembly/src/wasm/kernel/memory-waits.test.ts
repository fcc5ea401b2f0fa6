import { afterEach, describe, expect, test } from '@jest/globals';
import { DEFAULT_TERMS } from '../../abi/process-terms.js';
import { closeMachines, endpointOf, IMPORTS, makeMachine, start, until } from './testing/machine.js';

afterEach(closeMachines);

const MIB = 1_048_576;
const SIGUSR1 = 10;

/** Computes until SIGUSR1 and a while longer; then prints what each request for so many MiB gives. Its handler prints 7. */
const program = (...mibs: number[]) => `(module ${IMPORTS}
  (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
  (memory (export "memory") 1) (table 3 funcref) (elem (i32.const 2) $handler)
  (func $handler (param i32) (i32.store (i32.const 0) (i32.const 1)) (drop (call $number (i32.const 7) (i32.const 0))))
  (func (export "_start") (local $left i32)
    (drop (call $sigaction (i32.const ${SIGUSR1}) (i32.const 2)))
    (drop (call $number (i32.const 0) (i32.const 0)))
    (loop $wait (br_if $wait (i32.eqz (i32.load (i32.const 0)))))
    (local.set $left (i32.const 100000000))
    (loop $work (br_if $work (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
    ${mibs.map((mib) => `(drop (call $number (memory.grow (i32.const ${mib * 16})) (i32.const 0)))`).join('')}))`;

function machineThatAsks(memoryMiB: number) {
  const asked: { bytes: number; reply(isFound: boolean): void }[] = [];
  const machine = makeMachine(memoryMiB, [], undefined, (_process, bytes) => {
    return new Promise((reply) => asked.push({ bytes, reply }));
  });
  const release = async () => {
    await until(() => machine.lines.length > 0);
    machine.kernel.signal(endpointOf(1), SIGUSR1);
  };
  return { ...machine, asked, release };
}

describe('memory.grow beyond the limit', () => {
  test('waits for room, also on a vCPU and through a signal', async () => {
    const machine = machineThatAsks(256);
    const { kernel, asked, lines } = machine;
    kernel.scheduler.cpuMilli = 2000;
    await start(machine, program(300), 1);
    await start(machine, program(), 2);
    await until(() => kernel.scheduler.vcpus.running === 2);
    await machine.release();
    await until(() => asked.length === 1);
    kernel.signal(endpointOf(1), SIGUSR1);
    await until(() => lines.length === 4);
    kernel.memory.limitBytes = 512 * MIB;
    asked[0]!.reply(true);
    await machine.ended(1);
    expect(lines).toEqual(['0', '0', '7', '7', '1']);
    expect(asked.map(({ bytes }) => bytes)).toEqual([300 * MIB]);
  });

  test('is refused when there is none, and the same request again is refused at once', async () => {
    const machine = machineThatAsks(16);
    await start(machine, program(20, 20, 1));
    await machine.release();
    await until(() => machine.asked.length === 1);
    machine.asked[0]!.reply(false);
    await machine.ended(1);
    expect(machine.lines).toEqual(['0', '7', '-1', '-1', '1']);
    expect(machine.asked).toHaveLength(1);
  });

  test('seeks no room for what the user’s quota forbids', async () => {
    const machine = machineThatAsks(16);
    await start(machine, program(20), 1, { ...DEFAULT_TERMS, quota: { uid: 1000, bytes: 18 * MIB } });
    await machine.release();
    await machine.ended(1);
    expect(machine.lines).toEqual(['0', '7', '-1']);
    expect(machine.asked).toEqual([]);
  });
});
