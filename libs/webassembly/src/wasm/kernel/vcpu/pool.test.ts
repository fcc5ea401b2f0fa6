import { SIGCONT, SIGKILL } from '@drvs/dvos/processes';
import { afterEach, describe, expect, test } from '@jest/globals';
import { DEFAULT_TERMS } from '../../../abi/process-terms.js';
import {
  closeMachines,
  endpointOf,
  IMPORTS,
  type Machine,
  makeMachine,
  start,
  until,
} from '../testing/machine.js';

afterEach(closeMachines);

const SIGUSR1 = 10;
const SIGSTOP = 19;

/** Does `round` between stretches of computing until it gets SIGUSR1, whose handler computes, too; then `last`. */
const program = (round = '', last = '') => `(module ${IMPORTS}
  (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
  (memory (export "memory") 1) (data (i32.const 64) "\\01")
  (global $rounds (mut i64) (i64.const 0x7000000000000000)) (global $half (mut f64) (f64.const 0))
  (table 3 funcref) (elem (i32.const 2) $handler)
  (func $must (param i32) (if (i32.eqz (local.get 0)) (then (call $exit (i32.const 99)))))
  (func $compute (param $left i32)
    (loop $on (i32.store (i32.const 32) (local.get $left))
      (br_if $on (local.tee $left (i32.sub (local.get $left) (i32.const 1))))))
  (func $deep (call $deep) (call $compute (i32.const 1)))
  (func $handler (param i32) (call $compute (i32.const 30000000)) (i32.store (i32.const 64) (i32.const 0)))
  (func (export "_start") (local $i i32)
    (drop (call $sigaction (i32.const ${SIGUSR1}) (i32.const 2)))
    (loop $next
      (call $compute (i32.const 2000000))
      (local.set $i (i32.add (local.get $i) (i32.const 1)))
      (global.set $rounds (i64.add (global.get $rounds) (i64.const 1)))
      (global.set $half (f64.add (global.get $half) (f64.const 0.5)))
      (i32.store (i32.const 68) (i32.add (i32.load (i32.const 68)) (i32.const 1)))
      ${round}
      (br_if $next (i32.load (i32.const 64))))
    (call $must (i32.eq (local.get $i) (i32.wrap_i64 (global.get $rounds))))
    (call $must (i32.eq (local.get $i) (i32.trunc_f64_s (f64.mul (global.get $half) (f64.const 2)))))
    (call $must (i32.eq (local.get $i) (i32.load (i32.const 68))))
    (call $compute (i32.const 10000000))
    ${last}))`;

/** Two vCPUs, both at work for process 1, which is `first`, and for process 2. */
async function busy(first = program()): Promise<Machine> {
  const machine = makeMachine(1024);
  machine.kernel.scheduler.cpuMilli = 2000;
  await start(machine, first, 1);
  await start(machine, program(), 2);
  await until(() => machine.kernel.scheduler.vcpus.running === 2);
  return machine;
}

function someTurns({ kernel }: Machine, count = 10): Promise<void> {
  const wanted = kernel.scheduler.vcpus.turns + count;
  return until(() => kernel.scheduler.vcpus.turns >= wanted);
}

function finish(machine: Machine, pid = 1) {
  machine.kernel.signal(endpointOf(pid), SIGUSR1);
  return machine.ended(pid);
}

const cpuMsOf = ({ kernel }: Machine, pid: number) =>
  kernel.counters().find((each) => each.pid === pid)!.cpuMs;

describe('a container with several vCPUs', () => {
  test('runs processes side by side, which keep stack, globals and memory from thread to thread', async () => {
    const machine = await busy();
    await start(machine, program(), 3);
    await until(() => machine.kernel.scheduler.vcpus.size === 3);
    await someTurns(machine, 30);
    expect(machine.kernel.scheduler.runnable).toBe(3);
    for (const pid of [1, 2, 3]) expect((await finish(machine, pid)).exitCode).toBe(0);
    expect(machine.kernel.scheduler.runnable).toBe(0);
  });

  test('makes each of their calls once: those that wait, those that do not, growth and clocks', async () => {
    const machine = await busy(
      program(`
        (call $must (i32.eq (call $getpid) (i32.const 1)))
        (call $must (i32.eq (memory.grow (i32.const 1)) (local.get $i)))
        (call $must (i32.gt_u (memory.size) (local.get $i)))
        (memory.fill (i32.shl (local.get $i) (i32.const 16)) (i32.const 7) (i32.const 65536))
        (call $must (i32.eqz (call $clock (i32.const 1) (i64.const 0) (i32.const 8))))
        (call $must (i64.ge_u (i64.load (i32.const 8)) (i64.load (i32.const 16))))
        (i64.store (i32.const 16) (i64.load (i32.const 8)))
        (call $must (i32.eq (call $clock (i32.const 1) (i64.const 0) (i32.const -4)) (i32.const 21)))
        (call $must (i32.eqz (call $number (local.get $i) (i32.const 0))))
        (drop (call $sleep (i32.const 1)))`),
    );
    await someTurns(machine, 50);
    expect((await finish(machine)).exitCode).toBe(0);
    expect(machine.lines).toEqual(machine.lines.map((_, index) => String(index + 1)));
  });

  test.each([
    ['(drop (i32.load (i32.const -8)))', /out of bounds/],
    ['(call $deep)', /stack overflow/],
  ])('ends a process that traps by %s, and no other', async (trap, reason) => {
    const machine = await busy(program('', trap));
    expect(await finish(machine)).toMatchObject({ signal: 'SIGSEGV', reason: expect.stringMatching(reason) });
    expect((await finish(machine, 2)).exitCode).toBe(0);
  });

  test('stops, continues, kills and limits processes that never make a call', async () => {
    const machine = await busy();
    const { kernel } = machine;
    kernel.signal(endpointOf(1), SIGSTOP);
    await until(() => kernel.scheduler.runnable === 1);
    const stoppedAt = cpuMsOf(machine, 1);
    await someTurns(machine, 3);
    expect(cpuMsOf(machine, 1)).toBe(stoppedAt);
    kernel.signal(endpointOf(1), SIGCONT);
    await until(() => kernel.scheduler.vcpus.running === 2);
    kernel.signal(endpointOf(1), SIGKILL);
    expect(machine.endings.get(1)?.signal).toBe('SIGKILL');
    kernel.setTerms(endpointOf(2), {
      ...DEFAULT_TERMS,
      limits: { ...DEFAULT_TERMS.limits, cpu: { soft: 0, hard: null } },
    });
    expect((await machine.ended(2)).signal).toBe('SIGXCPU');
  });

  test('leaves a process that does little but call on the thread of the servers', async () => {
    const machine = await busy(
      program('', '(drop (call $number (i32.const 0) (i32.const 0))) (loop $on (br_if $on (call $getpid)))'),
    );
    machine.kernel.signal(endpointOf(1), SIGUSR1);
    await until(() => machine.lines.length === 1 && machine.kernel.scheduler.vcpus.size === 1);
    expect(machine.kernel.scheduler.runnable).toBe(2);
  });

  test('follows its limit while processes run, and gives the memory of its threads back', async () => {
    const machine = await busy();
    const { scheduler } = machine.kernel;
    await start(machine, program(), 3);
    scheduler.cpuMilli = 2500;
    await until(() => scheduler.vcpus.running === 3);
    scheduler.cpuMilli = 1000;
    await until(() => scheduler.vcpus.threads === 0);
    for (const pid of [1, 2, 3]) expect((await finish(machine, pid)).exitCode).toBe(0);
    expect(machine.kernel.memory.usedBytes).toBe(0);
  });

  test('goes on without threads where they would take much of the programs’ memory', async () => {
    const machine = makeMachine(40);
    machine.kernel.scheduler.cpuMilli = 2000;
    for (const pid of [1, 2]) await start(machine, program(), pid);
    await until(() => cpuMsOf(machine, 2) > 30);
    expect(machine.kernel.scheduler.vcpus.threads).toBe(0);
    expect((await finish(machine)).exitCode).toBe(0);
  });
});
