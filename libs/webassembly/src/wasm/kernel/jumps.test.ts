import type { Endpoint } from '@drvs/drvmm-core';
import { afterEach, describe, expect, test } from '@jest/globals';
import { closeMachines, IMPORTS, makeMachine, start } from './testing/machine.js';

afterEach(closeMachines);

const ENDPOINT = (0x2_0000 + 30) as Endpoint;

const program = (functions: string, main: string) => `(module ${IMPORTS}
  (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
  (import "dvos" "setjmp" (func $setjmp (param i32 i32) (result i32)))
  (import "dvos" "longjmp" (func $longjmp (param i32 i32) (result i32)))
  (memory (export "memory") 1)
  (global $stack (mut i32) (i32.const 65536))
  (func $say (param $value i32) (drop (call $number (local.get $value) (i32.const 0))))
  (func $deep (param $left i32) (param $value i32)
    (global.set $stack (i32.sub (global.get $stack) (i32.const 16)))
    (if (local.get $left)
      (then (call $deep (i32.sub (local.get $left) (i32.const 1)) (local.get $value)))
      (else (drop (call $longjmp (i32.const 1024) (local.get $value)))))
    (call $say (i32.const -1)))
  ${functions}
  (func (export "_start") ${main}))`;

describe('longjmp', () => {
  test('goes back to where setjmp was called, from any depth and again and again, with that function’s variables', async () => {
    const machine = makeMachine();
    await start(
      machine,
      program(
        `(func $tries (param $mine i32) (local $came i32)
          (local.set $came (call $setjmp (i32.const 1024) (i32.const 256)))
          (call $say (i32.add (local.get $mine) (local.get $came)))
          (call $say (global.get $stack))
          (if (i32.lt_u (local.get $came) (i32.const 3))
            (then (call $deep (i32.mul (local.get $came) (i32.const 100)) (i32.add (local.get $came) (i32.const 1))))))`,
        '(call $tries (i32.const 40)) (call $say (i32.const 99))',
      ),
    );
    expect((await machine.ended(1)).exitCode).toBe(0);
    expect(machine.lines).toEqual(['40', '65536', '41', '65536', '42', '65536', '43', '65536', '99']);
  });

  test('leaves the handler of a signal, which may come again', async () => {
    const machine = makeMachine();
    await start(
      machine,
      program(
        `(table 4 funcref)
        (elem (i32.const 3) $caught)
        (func $caught (param $signal i32) (drop (call $longjmp (i32.const 1024) (local.get $signal))))`,
        `(local $left i32)
        (drop (call $sigaction (i32.const 10) (i32.const 3)))
        (i32.store (i32.const 8) (i32.const 3))
        (call $say (call $setjmp (i32.const 1024) (i32.const 256)))
        (i32.store (i32.const 8) (i32.sub (i32.load (i32.const 8)) (i32.const 1)))
        (loop $for_ever (br_if $for_ever (i32.load (i32.const 8))))`,
      ),
    );
    for (const lines of [1, 2]) {
      while (machine.lines.length < lines) await new Promise((resolve) => setImmediate(resolve));
      machine.kernel.signal(ENDPOINT, 10);
    }
    expect((await machine.ended(1)).exitCode).toBe(0);
    expect(machine.lines).toEqual(['0', '10', '10']);
  });

  test('ends the process when there is nowhere to go', async () => {
    const machine = makeMachine();
    await start(
      machine,
      program(
        '(func $gone (drop (call $setjmp (i32.const 1024) (i32.const 24))))',
        '(call $gone) (drop (call $longjmp (i32.const 2048) (i32.const 1)))',
      ),
    );
    expect(await machine.ended(1)).toMatchObject({ exitCode: 139, signal: 'SIGSEGV' });
  });
});
