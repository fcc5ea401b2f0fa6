import { afterEach, describe, expect, test } from '@jest/globals';
import { closeMachines, IMPORTS, makeMachine, start } from './testing/machine.js';

afterEach(closeMachines);

describe('a machine that is used again', () => {
  test('has nothing of the process before, however that ended', async () => {
    const machine = makeMachine();
    // Says what it finds and leaves other values everywhere; ends normally, by a trap, or by a signal as it sleeps.
    const program = `(module ${IMPORTS} (memory (export "memory") 2)
      (data (i32.const 60000) "\\05")
      (global $global (mut i32) (i32.const 6))
      (func $say (param $value i32) (drop (call $number (local.get $value) (i32.const 0))))
      (func (export "_start")
        (call $say (i32.add (i32.load (i32.const 60000)) (i32.mul (global.get $global) (i32.const 10))))
        (call $say (i32.add (i32.load (i32.const 40000)) (i32.load (i32.const 100000))))
        (memory.fill (i32.const 0) (i32.const 9) (i32.const 131072))
        (global.set $global (i32.const 77))
        (if (i32.eq (i32.rem_u (call $getpid) (i32.const 3)) (i32.const 1)) (then (unreachable)))
        (if (i32.eq (i32.rem_u (call $getpid) (i32.const 3)) (i32.const 2))
          (then (drop (call $sleep (i32.const 100000)))))))`;
    for (let pid = 1; pid <= 9; pid++) {
      await start(machine, program, pid);
      if (pid % 3 === 2) {
        while (machine.lines.length < 2 * pid) await new Promise((resolve) => setImmediate(resolve));
        machine.kernel.signal((0x2_0000 + 29 + pid) as never, 15);
      }
      await machine.ended(pid);
      expect(machine.lines.slice(-2)).toEqual(['65', '0']);
    }
  });
});
