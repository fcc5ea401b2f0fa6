import { type Endpoint, Message, PM, SERVER_PRIVILEGES } from '@drvs/drvmm-core';
import { afterEach, describe, expect, test } from '@jest/globals';
import { PM_EXEC, PM_FORK } from '../../abi/pm-calls.js';
import { build, closeMachines, IMPORTS, type Machine, makeMachine, start, until } from './testing/machine.js';

afterEach(closeMachines);

const endpointOf = (pid: number) => (0x2_0000 + 29 + pid) as Endpoint;

/** Does in the kernel what PM has done for a fork, and for an exec of `program`. */
function bindPm({ kernel }: Machine, program = ''): void {
  let lastPid = 1;
  const reply = new Message();
  const serve = (source: Endpoint, type: number) => {
    reply.clear();
    try {
      if (type === PM_FORK) {
        const pid = ++lastPid;
        kernel.fork(source, { endpoint: endpointOf(pid), pid });
        reply.type = pid;
      } else {
        const { hash } = build(program);
        kernel.exec(
          { endpoint: source, pid: source - endpointOf(0), args: ['new'], env: [], programHash: hash },
          kernel.modules.get(hash)!,
        );
      }
    } catch {
      reply.type = -11;
    }
    kernel.ipc.reply(PM, source, reply);
  };
  kernel.ipc.bind(
    PM,
    'server',
    {
      onMessage: (_self, { source, type }) => {
        expect([PM_FORK, PM_EXEC]).toContain(type);
        setImmediate(() => serve(source, type));
      },
    },
    SERVER_PRIVILEGES,
  );
}

const FORK = '(import "dvos" "fork" (func $fork (result i32)))';

describe('fork', () => {
  test('gives the child all that its parent has, and from then on each has its own', async () => {
    const machine = makeMachine();
    bindPm(machine);
    await start(
      machine,
      `(module ${IMPORTS} ${FORK} (memory (export "memory") 1)
        (global $global (mut i32) (i32.const 0))
        (func $deep (param $left i32) (result i32)
          (if (result i32) (local.get $left)
            (then (i32.add (call $deep (i32.sub (local.get $left) (i32.const 1))) (i32.const 1)))
            (else (call $fork))))
        (func (export "_start") (local $child i32) (local $local i32)
          (i32.store (i32.const 40000) (i32.const 7))
          (global.set $global (i32.const 8))
          (local.set $local (i32.const 9))
          (drop (memory.grow (i32.const 1)))
          (i32.store (i32.const 100000) (i32.const 6))
          (local.set $child (i32.sub (call $deep (i32.const 10)) (i32.const 10)))
          (i32.store (i32.const 40000) (i32.add (i32.load (i32.const 40000)) (local.get $child)))
          (global.set $global (i32.add (global.get $global) (local.get $child)))
          (drop (call $yield))
          (call $exit (i32.add (i32.add (i32.load (i32.const 40000)) (i32.load (i32.const 100000)))
            (i32.add (global.get $global) (i32.add (local.get $local) (call $getpid)))))))`,
    );
    expect((await machine.ended(1)).exitCode).toBe(30 + 2 * 2 + 1);
    expect((await machine.ended(2)).exitCode).toBe(30 + 2);
    expect(machine.kernel.memory.usedBytes).toBe(0);
  });

  test('a fork bomb ends where the memory of the container does, and the rest goes on', async () => {
    const machine = makeMachine(2, [], 8);
    bindPm(machine);
    await start(
      machine,
      `(module ${IMPORTS} ${FORK} (memory (export "memory") 1)
        (func (export "_start")
          (loop $again (br_if $again (i32.ge_s (call $fork) (i32.const 0))))
          (drop (call $sleep (i32.const 50)))))`,
    );
    // Each has a page of 64 KiB, and 20 KiB beside it.
    for (let pid = 1; pid <= 24; pid++) expect((await machine.ended(pid)).exitCode).toBe(0);
    // One that was slow may have forked into the room of those that had ended.
    await until(() => machine.kernel.size === 0);
    expect(machine.kernel.memory.usedBytes).toBe(0);
  });
});

describe('exec', () => {
  test('goes on as the other program, with the memory of that one alone', async () => {
    const machine = makeMachine();
    const program = `(module ${IMPORTS} (memory (export "memory") 2)
      (func (export "_start") (call $exit (i32.add (i32.load (i32.const 0)) (memory.size)))))`;
    bindPm(machine, program);
    const { hash, bytes } = build(program);
    await machine.kernel.modules.add(hash, bytes);
    await start(
      machine,
      `(module ${IMPORTS}
        (import "dvos" "exec" (func $exec (param i32 i32 i32 i32 i32 i32 i32) (result i32)))
        (memory (export "memory") 5)
        (func (export "_start")
          (i32.store (i32.const 0) (i32.const 50))
          (call $exit (call $exec (i32.const 3) (i32.const 0) (i32.const 1) (i32.const 0) (i32.const 0)
            (i32.const 0) (i32.const 0)))))`,
    );
    expect(await machine.ended(1)).toEqual({ exitCode: 2, signal: null, reason: null });
    expect(machine.kernel.memory.usedBytes).toBe(0);
  });
});
