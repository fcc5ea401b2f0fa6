import { crc32 } from 'node:zlib';
import type { Endpoint } from '@drvs/drvmm-core';
import { afterEach, describe, expect, test } from '@jest/globals';
import { build, closeMachines, IMPORTS, makeMachine, start } from './testing/machine.js';

afterEach(closeMachines);

const ENDPOINT = (0x2_0000 + 30) as Endpoint;
const EINTR = -4;

/** A program that catches SIGUSR1 (10) with function 3 of its table, and SIGUSR2 (12) with function 4. */
const catching = (handlers: string, main: string) => `(module ${IMPORTS}
  (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
  (import "dvos" "sigprocmask" (func $mask (param i32 i32) (result i32)))
  (import "dvos" "pause" (func $pause (result i32)))
  (import "dvos" "alarm" (func $alarm (param i32) (result i32)))
  (memory (export "memory") 1)
  (table 5 funcref)
  (elem (i32.const 3) $usr1 $usr2)
  (func $say (param $value i32) (drop (call $number (local.get $value) (i32.const 0))))
  ${handlers}
  (func (export "_start") (local $i i32)
    (call $say (call $sigaction (i32.const 10) (i32.const 3)))
    (call $say (call $sigaction (i32.const 12) (i32.const 4)))
    ${main}))`;

const SAYING = `
  (func $usr1 (param $signal i32) (call $say (local.get $signal)))
  (func $usr2 (param $signal i32) (call $say (local.get $signal)))`;

const turns = async (isTrue: () => boolean) => {
  while (!isTrue()) await new Promise((resolve) => setImmediate(resolve));
};

describe('signals that are caught', () => {
  test('interrupt what waits, which goes on behind the handler with EINTR', async () => {
    const machine = makeMachine();
    await start(machine, catching(SAYING, '(call $say (call $pause)) (call $say (call $pause))'));
    await turns(() => machine.lines.length === 2);
    expect(machine.kernel.signal(ENDPOINT, 10)).toEqual({ found: true, change: null });
    await turns(() => machine.lines.length === 4);
    machine.kernel.signal(ENDPOINT, 12);
    expect((await machine.ended(1)).exitCode).toBe(0);
    expect(machine.lines).toEqual(['0', '0', '10', String(EINTR), '12', String(EINTR)]);
  });

  test('end a program whose handlers interrupt each other without end', async () => {
    const machine = makeMachine();
    const handlers = `(func $usr2 (param i32))
      (func $usr1 (param i32)
        (i32.store (i32.const 0) (i32.add (i32.load (i32.const 0)) (i32.const 1)))
        (if (i32.eq (i32.load (i32.const 0)) (i32.const 10000)) (then (call $exit (i32.const 0))))
        (drop (call $mask (i32.const 2) (i32.const 0)))
        (drop (call $raise (i32.const 10))))`;
    await start(machine, catching(handlers, '(drop (call $raise (i32.const 10)))'));
    expect(await machine.ended(1)).toMatchObject({
      signal: 'SIGSEGV',
      reason: expect.stringMatching(/handlers/),
    });
  });

  test('reach a program that computes, and leave its computation as it was', async () => {
    const machine = makeMachine();
    await start(
      machine,
      catching(
        SAYING,
        `(loop $next
          (local.set $i (i32.add (local.get $i) (i32.const 1)))
          (i32.store (i32.const 8) (i32.add (i32.load (i32.const 8)) (i32.const 1)))
          (br_if $next (i32.lt_u (local.get $i) (i32.const 60000000))))
        (call $say (i32.load (i32.const 8)))`,
      ),
    );
    await turns(() => machine.lines.length === 2);
    machine.kernel.signal(ENDPOINT, 10);
    await machine.ended(1);
    expect(machine.lines).toEqual(['0', '0', '10', '60000000']);
  });

  test('a handler may itself wait, be interrupted by another signal, and move to another node meanwhile', async () => {
    const lines: string[] = [];
    const here = makeMachine(64, lines);
    const there = makeMachine(64, lines);
    const program = catching(
      `(func $usr1 (param $signal i32)
        (call $say (i32.const 100)) (call $say (call $pause)) (call $say (i32.const 101)))
      (func $usr2 (param $signal i32) (call $say (i32.const 200)) (call $say (call $sleep (i32.const 30))))`,
      '(call $say (call $pause))',
    );
    const { hash, bytes } = build(program);
    await there.kernel.modules.add(hash, bytes);
    await start(here, program);
    await turns(() => lines.length === 2);
    here.kernel.signal(ENDPOINT, 10);
    await turns(() => lines.length === 3);
    // Blocked while its own handler runs.
    here.kernel.signal(ENDPOINT, 10);
    here.kernel.signal(ENDPOINT, 12);
    await turns(() => lines.length === 4);
    here.kernel.freeze(ENDPOINT);
    const { record, parts } = here.kernel.depart(ENDPOINT);
    let sum = crc32(record);
    there.kernel.arrive(1, record);
    for (const part of parts) {
      sum = crc32(part, sum);
      there.kernel.addPart(1, part);
    }
    there.kernel.install(1, sum);
    here.kernel.departed(ENDPOINT, 0, 2);
    there.kernel.activate(1, ENDPOINT, 2);
    await turns(() => lines.length === 8);
    expect(lines.slice(2)).toEqual(['100', '200', '0', String(EINTR), '101', '100']);
    there.kernel.signal(ENDPOINT, 12);
    await there.ended(1);
    expect(lines.slice(8)).toEqual(['200', '0', String(EINTR), '101', String(EINTR)]);
  });

  test('what is blocked comes when it is blocked no more, once, before the call returns', async () => {
    const machine = makeMachine();
    await start(
      machine,
      catching(
        SAYING,
        `(call $say (call $mask (i32.const 0) (i32.const 512)))
        (call $say (call $sleep (i32.const 40)))
        (call $say (call $mask (i32.const 1) (i32.const 512)))`,
      ),
    );
    await turns(() => machine.lines.length === 3);
    machine.kernel.signal(ENDPOINT, 10);
    machine.kernel.signal(ENDPOINT, 10);
    await machine.ended(1);
    expect(machine.lines).toEqual(['0', '0', '0', '0', '10', '512']);
  });

  test('an alarm ends a program that does not catch it, and returns what was left', async () => {
    const machine = makeMachine();
    await start(
      machine,
      catching(
        SAYING,
        `(drop (call $alarm (i32.const 100000)))
        (call $say (i32.gt_u (call $alarm (i32.const 20)) (i32.const 90000)))
        (drop (call $pause))`,
      ),
    );
    expect(await machine.ended(1)).toEqual({ exitCode: 142, signal: 'SIGALRM', reason: null });
    expect(machine.lines[2]).toBe('1');
  });

  test('SIGKILL is caught by nobody, and a handler must be in the table', async () => {
    const machine = makeMachine();
    await start(
      machine,
      catching(
        SAYING,
        `(call $say (call $sigaction (i32.const 9) (i32.const 3)))
        (call $say (call $sigaction (i32.const 15) (i32.const 2)))
        (call $say (call $sigaction (i32.const 15) (i32.const 500)))
        (call $say (call $sigaction (i32.const 10) (i32.const 1)))
        (drop (call $pause))`,
      ),
    );
    await turns(() => machine.lines.length === 6);
    machine.kernel.signal(ENDPOINT, 10);
    machine.kernel.signal(ENDPOINT, 9);
    expect((await machine.ended(1)).signal).toBe('SIGKILL');
    expect(machine.lines).toEqual(['0', '0', '-22', '-22', '-22', '3']);
  });
});
