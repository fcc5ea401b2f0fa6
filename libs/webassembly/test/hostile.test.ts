import { DS, ECALLDENIED, PM, RS, SYSTASK, TTY, VFS, World } from '@drvs/drvmm-core';
import { KNOWN_IMPORTS } from '@drvs/webassembly/loader';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { assemble } from './programs.js';

const program = (pages: number, body: string) =>
  assemble(`(module
    (import "dvos" "fork" (func $fork (result i32)))
    (import "dvos" "fork_on" (func $fork_on (param i32) (result i32)))
    (import "dvos" "send" (func $send (param i32 i32) (result i32)))
    (import "dvos" "sendrec" (func $sendrec (param i32 i32) (result i32)))
    (import "dvos" "pause" (func $pause (result i32)))
    (import "dvos" "dup" (func $dup (param i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
    (memory (export "memory") ${pages})
    (func (export "_start") ${body}))`);

const PROGRAMS = {
  bomb: program(2, '(loop $ever (drop (call $fork)) (br $ever))'),
  /** Has another pid by the time that anybody has learnt it. */
  hopper: program(1, '(loop $ever (br_if $ever (i32.le_s (call $fork) (i32.const 0))))'),
  hog: program(
    1,
    '(loop $more (br_if $more (i32.ge_s (memory.grow (i32.const 1)) (i32.const 0)))) (drop (call $pause))',
  ),
  leak: program(
    1,
    '(loop $more (br_if $more (i32.ge_s (call $dup (i32.const 1) (i32.const 0)) (i32.const 0)))) (drop (call $pause))',
  ),
  emigrant: program(1, '(call $exit (i32.sub (i32.const 0) (call $fork_on (i32.const 1))))'),
  spawner: Buffer.from('#!/bin/sh\nwhile true; do spawner 2> /dev/null & sleep 0.05; done\n'),
};

describe('a DRVM of two small nodes, with hostile programs', () => {
  let drvm: Drvm;
  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 2, memoryMiB: 200, lostAfterMs: 60_000 });
    for (const [name, bytes] of Object.entries(PROGRAMS)) await drvm.upload(`/bin/${name}`, bytes);
    await drvm.runScript('useradd ana');
  }, 60_000);
  afterAll(async () => drvm?.stop());

  const isNamed = (pid: number, text: RegExp) =>
    drvm.until(() =>
      drvm.events.some(
        (event) => event.kind === 'process.limited' && event.pid === pid && text.test(event.text),
      ),
    );

  /** Neither PM nor a kernel has a process, and all memory is back. */
  const isEmpty = () =>
    drvm.until(
      async () =>
        drvm.containers.every((container) => container.status().guestMemoryBytes === 0) &&
        (await drvm.call('process.list', {})).length === 0,
    );

  /** What a console shows that root opens now. */
  const atConsole = async (line: string): Promise<string> => {
    const { console } = await drvm.call('console.open', { command: ['/bin/sh'], user: 'root' });
    let shown = '';
    const attached = drvm.call(
      'console.attach',
      { console },
      { onChunk: (_params, bytes) => (shown += Buffer.from(bytes)) },
    );
    await drvm.call('console.input', { console }, { body: Buffer.from(`${line}; exit\r`) });
    await attached;
    return shown;
  };

  test.each([
    ['its group', 'bomb', (pid: number) => `kill -TERM -${pid}`],
    ['its user', 'bomb', () => 'pkill -9 -u ana'],
    ['all', 'spawner', () => 'kill -9 -1'],
  ])(
    'one signal to %s, from a new console, ends a %s that has taken all memory',
    async (_whom, name, kill) => {
      const pid = await drvm.startScript(`su ana -c 'on node2 ${name} & on node1 ${name}'`);
      await isNamed(pid, /cannot start more processes/);
      expect(await atConsole(`echo "seen $(ps | grep -c ${name})"; ${kill(pid)}`)).toMatch(/seen \d\d+/);
      await isEmpty();
    },
    120_000,
  );

  test.each(['node1', 'node2'])(
    'one signal to their group ends processes on %s that fork and exit at once',
    async (node) => {
      const pid = await drvm.startScript(`taskset ${node} sh -c 'hopper; hopper; hopper'`);
      await drvm.until(async () => (await drvm.call('process.list', {})).some((row) => row.pid > pid + 300));
      expect(await drvm.runScript(`kill -9 -${pid}`)).toBe('');
      await isEmpty();
    },
    120_000,
  );

  test('memory hogs are named, no child is forked onto their nodes, and a console still ends them', async () => {
    await isNamed(await drvm.startScript('exec hog', 'node2'), /no more on this node/);
    expect(await drvm.runScript('emigrant; echo $?; pgrep emigrant')).toBe('5');
    await isNamed(await drvm.startScript('exec hog', 'node1'), /no more on this node/);
    await expect(drvm.startScript('true', null)).rejects.toMatchObject({ code: 'InsufficientResources' });
    await atConsole('pkill hog');
    await isEmpty();
  });

  test('recursion without end is named, also in a child of a script', async () => {
    await drvm.upload(
      '/bin/abyss',
      assemble('(module (memory (export "memory") 1) (func $f (export "_start") (call $f) (call $f)))'),
    );
    await isNamed(
      Number(await drvm.runScript('abyss & echo $!; wait 2> /dev/null')),
      /SIGSEGV: stack overflow/,
    );
  });

  test('a descriptor leak is named, and others open files as before', async () => {
    await isNamed(await drvm.startScript('exec leak', 'node2'), /files open/);
    expect(await drvm.runScript('echo fine > /tmp/note; cat /tmp/note; pkill leak')).toBe('fine');
    await isEmpty();
  });

  test.each(Object.entries({ PM, VFS, TTY, DS, RS }))(
    '%s outlives every call with words that make no sense',
    async (_name, server) => {
      const words = nonsense();
      const text = Buffer.from(words.buffer).toString('hex').replace(/../g, '\\$&');
      // By send, so that no call that waits for an event holds it up.
      const fuzzer = assemble(`(module
      (import "dvos" "send" (func $send (param i32 i32) (result i32)))
      (memory (export "memory") ${Math.ceil(words.byteLength / 65_536)}) (data (i32.const 0) "${text}")
      (func (export "_start") (local $at i32)
        (loop $next
          (if (call $send (i32.const ${server}) (local.get $at)) (then unreachable))
          (local.set $at (i32.add (local.get $at) (i32.const 64)))
          (br_if $next (i32.lt_u (local.get $at) (i32.const ${words.byteLength}))))))`);
      await drvm.upload('/bin/fuzzer', fuzzer);
      expect(await drvm.runScript("su ana -c 'exec fuzzer' > /dev/null 2>&1; echo $?")).toBe('0');
      expect(drvm.events.filter(({ kind }) => kind === 'server.restarted')).toEqual([]);
      await isEmpty();
    },
  );

  test('kernels and servers outlive every system call with arguments and data that make no sense', async () => {
    await drvm.upload('/bin/caller', wildCaller());
    const runs = ['node1', 'node2']
      .flatMap((node) => [node, node, node])
      .map((node, run) => {
        const file = `/tmp/wild${run}`;
        return drvm.runScript(
          `su ana -c 'seq 9999 > ${file}; exec caller ${'x '.repeat(run)}< ${file} 2>> ${file} > ${file}.out'; echo $?`,
          node,
        );
      });
    expect(await Promise.all(runs)).toEqual(runs.map(() => '0'));
    expect(drvm.events.filter(({ kind }) => kind === 'server.restarted')).toEqual([]);
    await isEmpty();
  }, 120_000);

  test('no program reaches a system task, which takes the batches for followers', async () => {
    const attempts = [0, 1].flatMap((index) =>
      ['send', 'sendrec'].map(
        (call) =>
          `(if (i32.ne (call $${call} (i32.const ${SYSTASK(index)}) (i32.const 0)) (i32.const ${ECALLDENIED})) (then unreachable))`,
      ),
    );
    await drvm.upload('/bin/forger', program(1, attempts.join('')));
    expect(await drvm.runScript('forger; echo $?')).toBe('0');
  });
});

/**
 * Makes system calls by chance, seeded by its number of arguments; an alarm ends those that wait. A message of its own carries no data, so
 * this is how a program gets bytes to a server.
 */
function wildCaller(): Uint8Array {
  // These would rightly end it, multiply it or take its alarm away; raw messages have their own test.
  const leftOut = /^(proc_|kill|fork|exec|longjmp|sig|alarm|setrlimit|send$|sendrec|login|passwd)/;
  const calls = KNOWN_IMPORTS.filter(({ name }) => !leftOut.test(name));
  // At 0 there is a name, and at 8 a vector.
  const values = [
    0,
    0,
    0,
    0,
    0,
    1,
    1,
    1,
    1,
    2,
    2,
    3,
    3,
    4,
    5,
    8,
    8,
    255,
    65_536,
    -1,
    2 ** 31 - 1,
    -(2 ** 31),
  ];
  const argument = (type: string) => (type === 'i64' ? '(i64.extend_i32_s (call $value))' : '(call $value)');
  const oneOf = (choices: string[]) =>
    `(local $choice i32) (local.set $choice (call $below (i32.const ${choices.length})))
    ${choices.map((choice, at) => `(if (i32.eq (local.get $choice) (i32.const ${at})) (then (return ${choice})))`).join('\n')}
    unreachable`;
  return assemble(`(module
    ${calls.map(({ module, name, parameters }) => `(import "${module}" "${name}" (func $${module}.${name} (param ${parameters.join(' ')}) (result i32)))`).join('\n')}
    (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
    (import "dvos" "alarm" (func $alarm (param i32) (result i32)))
    (memory (export "memory") 2) (global $seed (mut i32) (i32.const 0))
    (table 3 funcref) (elem (i32.const 2) $wind)
    (func $wind (param i32) (drop (call $alarm (i32.const 5))))
    (func $below (param i32) (result i32)
      (global.set $seed (i32.add (i32.mul (global.get $seed) (i32.const 1103515245)) (i32.const 12345)))
      (i32.rem_u (i32.shr_u (global.get $seed) (i32.const 16)) (local.get 0)))
    (func $value (result i32) ${oneOf(values.map((value) => `(i32.const ${value})`))})
    (func $any (result i32) ${oneOf(calls.map(({ module, name, parameters }) => `(call $${module}.${name} ${parameters.map(argument).join(' ')})`))})
    (func (export "_start") (local $made i32)
      (drop (call $wasi_snapshot_preview1.args_sizes_get (i32.const 0) (i32.const 4)))
      (global.set $seed (i32.load (i32.const 0)))
      (drop (call $sigaction (i32.const 13) (i32.const 1)))
      (drop (call $sigaction (i32.const 14) (i32.const 2)))
      (call $wind (i32.const 0))
      (loop $next
        (i64.store (i32.const 0) (i64.const 0x616161612f706d74))
        (i32.store (i32.const 8) (call $value)) (i32.store (i32.const 12) (call $value))
        (drop (call $any))
        (br_if $next (i32.lt_u (local.tee $made (i32.add (local.get $made) (i32.const 1))) (i32.const 3000))))))`);
}

/** Messages of 16 words: each number that a call of some server has, and those around them, with words at the edges. */
function nonsense(): Int32Array {
  const edges = [0, 1, 3, -1, -2, 255, 65_537, 0x7ff0_0000, 2 ** 31 - 1, -(2 ** 31)];
  const range = (from: number, length: number) => Array.from({ length }, (_, at) => from + at);
  const types = [
    ...range(-2, 200),
    ...[0x400, 0x500, 0x600, 0x700, 0x800, 0x900, 0x1000].flatMap((base) => range(base, 40)),
  ];
  const { random } = new World(1, 0, 0);
  const messages = range(0, 12).flatMap(() =>
    types.map((type) => [0, type, ...range(0, 14).map(() => random.pick(edges))]),
  );
  // What would rightly end the sender: a signal to its group, and a limit of no CPU.
  const isSuicide = ([, type, first]: number[]) => (type === 37 || type === 132) && first === 0;
  return Int32Array.from(messages.filter((message) => !isSuicide(message)).flat());
}
