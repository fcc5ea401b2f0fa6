import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm, guestPath } from '../../../test/conformance/drvm.js';
import { cCompiler, compileC } from '../../../test/support/c-program.js';
import { labTest } from '../../../test/support/lab.js';
import { testWith } from '../../../test/support/requirements.js';
import { assemble, underNode, unlessGone, walker } from './programs.js';

const IMPORTS = `
  (import "dvos" "migrate" (func $migrate (param i32) (result i32)))
  (import "dvos" "node_index" (func $node_index (result i32)))
  (import "dvos" "kill" (func $kill (param i32 i32) (result i32)))
  (import "dvos" "getppid" (func $getppid (result i32)))
  (import "dvos" "getpid" (func $getpid (result i32)))
  (import "dvos" "receive" (func $receive (param i32 i32) (result i32)))
  (import "dvos" "send" (func $send (param i32 i32) (result i32)))
  (import "dvos" "sendrec" (func $sendrec (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))`;

describe('processes of a DRVM over three nodes', () => {
  let drvm: Drvm;

  beforeAll(async () => {
    drvm = await Drvm.start();
    await drvm.uploadGuest('primes');
  }, 60_000);

  afterAll(async () => drvm?.stop());

  afterEach(async () => {
    for (const { pid } of await drvm.call('process.list', {})) {
      await drvm.call('process.kill', { pid, signal: 'KILL' }).catch(unlessGone);
      await drvm.call('process.wait', { pid });
    }
  });

  const startText = async (name: string, text: string, node: string) => {
    await drvm.upload(`/bin/${name}`, assemble(text));
    return drvm.call('process.start', { program: `/bin/${name}`, node });
  };

  test('a program runs on each node and prints what it prints under node:wasi', async () => {
    const args = ['2000000', '500000'];
    const expected = await underNode(await readFile(guestPath('primes')), args);
    for (const node of ['node1', 'node2', 'node3']) {
      const started = await drvm.call('process.start', { program: '/bin/primes.wasm', args, node });
      expect(started.node).toBe(node);
      const { stdout, exit } = await drvm.outputOf(started.pid);
      expect(stdout).toBe(expected);
      expect(exit).toEqual({ exitCode: 0, signal: null, reason: null });
    }
  });

  labTest(
    'a program that moves five times prints the same, under one pid, and ends as if nothing had been',
    async () => {
      const walk = { mib: 1, lines: 400, rounds: 20_000 };
      const expected = await underNode(walker(walk));
      await drvm.upload('/bin/walker', walker({ ...walk, sleepMs: 2 }));
      const { pid } = await drvm.call('process.start', { program: '/bin/walker', node: 'node1' });
      const output = drvm.outputOf(pid, 2);
      // It has filled its memory.
      await drvm.until(async () => (await drvm.call('process.output', { pid })).nextOffset > 0);
      for (const [round, to] of ['node2', 'node3', 'node1', 'node3', 'node2'].entries()) {
        await new Promise((resolve) => setTimeout(resolve, 30));
        const moved = await drvm.call('process.migrate', { pid, to, requestKey: `move-${pid}-${round}` });
        expect(moved).toMatchObject({ pid, to });
        // All of it while it ran, perhaps again what it wrote meanwhile, and the rest while it stood still.
        expect(moved.rounds).toBeGreaterThanOrEqual(2);
        expect(moved.bytes).toBeGreaterThan(1_048_576);
        const rows = await drvm.call('process.list', {});
        expect(rows.find((row) => row.pid === pid)?.node).toBe(to);
      }
      const again = await drvm.call('process.migrate', { pid, to: 'node2', requestKey: `move-${pid}-4` });
      expect(again).toMatchObject({ pid, from: 'node3', to: 'node2' });
      await drvm.call('process.kill', { pid, signal: 'USR1' });
      const { stdout, exit } = await output;
      expect(stdout).toBe(expected);
      expect(exit).toEqual({ exitCode: 0, signal: null, reason: null });
      expect(
        drvm.events.filter(({ kind, pid: of }) => kind === 'process.migrated' && of === pid).length,
      ).toBe(5);
    },
    60_000,
  );

  test('a program moves itself from node to node', async () => {
    const { pid } = await startText(
      'wanderer',
      `(module ${IMPORTS} (memory (export "memory") 1)
        (func (export "_start")
          (if (call $migrate (i32.const 1)) (then (call $exit (i32.const 91))))
          (if (i32.ne (call $node_index) (i32.const 1)) (then (call $exit (i32.const 92))))
          (if (call $migrate (i32.const 2)) (then (call $exit (i32.const 93))))
          (if (i32.ne (call $node_index) (i32.const 2)) (then (call $exit (i32.const 94))))
          (if (i32.ne (call $migrate (i32.const 9)) (i32.const -22)) (then (call $exit (i32.const 95))))
          (call $exit (i32.const 7))))`,
      'node1',
    );
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 7 });
  });

  test('ps shows the processes of all nodes, and kill reaches them from any node', async () => {
    const pids: number[] = [];
    for (const node of ['node1', 'node2', 'node3']) {
      pids.push((await drvm.call('process.start', { program: '/bin/primes.wasm', node }, { at: 1 })).pid);
    }
    await drvm.until(async () =>
      (await drvm.call('process.list', {}, { at: 2 })).every(({ cpuMs }) => cpuMs > 0),
    );
    const rows = await drvm.call('process.list', {}, { at: 2 });
    expect(rows.map(({ pid, node }) => [pid, node])).toEqual(
      pids.map((pid, index) => [pid, `node${index + 1}`]),
    );
    for (const { state, memoryBytes } of rows) {
      // (It waits for a moment whenever it prints.)
      expect(['running', 'waiting']).toContain(state);
      expect(memoryBytes).toBeGreaterThan(0);
    }
    expect(await drvm.call('process.kill', { pid: pids[1]!, signal: 'STOP' })).toEqual({
      pid: pids[1],
      signal: 'SIGSTOP',
    });
    await drvm.until(async () => (await drvm.call('process.list', {}))[1]?.state === 'stopped');
    for (const pid of pids) await drvm.call('process.kill', { pid, signal: '9' }, { at: 1 });
    for (const pid of pids) {
      expect(await drvm.call('process.wait', { pid }, { at: 2 })).toEqual({
        exitCode: 137,
        signal: 'SIGKILL',
        reason: null,
      });
    }
    expect(await drvm.call('process.list', {})).toEqual([]);
  });

  test('messages between guests on two nodes arrive, also when the receiver has moved meanwhile', async () => {
    // Adds one to the number in each message and answers; after 500 it exits.
    const { pid: server } = await startText(
      'server',
      `(module ${IMPORTS} (memory (export "memory") 1)
        (func (export "_start") (local $count i32)
          (loop $next
            (if (call $receive (i32.const 0x1face) (i32.const 64)) (then (call $exit (i32.const 81))))
            (i32.store (i32.const 72) (i32.add (i32.load (i32.const 72)) (i32.const 1)))
            (if (call $send (i32.load (i32.const 64)) (i32.const 64)) (then (call $exit (i32.const 82))))
            (local.set $count (i32.add (local.get $count) (i32.const 1)))
            (br_if $next (i32.lt_u (local.get $count) (i32.const 500))))))`,
      'node2',
    );
    const endpoint = (await drvm.call('process.list', {})).find(({ pid }) => pid === server)!.endpoint;
    const { pid: client } = await startText(
      'client',
      `(module ${IMPORTS} (memory (export "memory") 1)
        (func (export "_start") (local $count i32)
          (loop $next
            (i32.store (i32.const 68) (i32.const 5))
            (i32.store (i32.const 72) (local.get $count))
            (if (call $sendrec (i32.const ${endpoint}) (i32.const 64)) (then (call $exit (i32.const 71))))
            (local.set $count (i32.add (local.get $count) (i32.const 1)))
            (if (i32.ne (i32.load (i32.const 72)) (local.get $count)) (then (call $exit (i32.const 72))))
            (br_if $next (i32.lt_u (local.get $count) (i32.const 500))))))`,
      'node3',
    );
    for (const [round, [pid, to]] of [
      [server, 'node1'],
      [client, 'node2'],
      [server, 'node3'],
    ].entries() as IterableIterator<[number, [number, string]]>) {
      await drvm.call('process.migrate', { pid, to, requestKey: `pair-${round}` }).catch((error: Error) => {
        // On a fast machine the two may be done by then.
        expect(error.message).toMatch(/has ended|already exited/);
      });
    }
    expect(await drvm.call('process.wait', { pid: client })).toMatchObject({ exitCode: 0 });
    expect(await drvm.call('process.wait', { pid: server })).toMatchObject({ exitCode: 0 });
  }, 60_000);

  test('a program spawns others on other nodes, moves, and hears how they end', async () => {
    // Exits with its number of arguments plus 40; with 3 of them it never ends.
    await drvm.upload(
      '/bin/child',
      assemble(`(module ${IMPORTS}
        (import "wasi_snapshot_preview1" "args_sizes_get" (func $sizes (param i32 i32) (result i32)))
        (memory (export "memory") 1)
        (func (export "_start")
          (drop (call $sizes (i32.const 0) (i32.const 4)))
          (loop $ever (br_if $ever (i32.eq (i32.load (i32.const 0)) (i32.const 3))))
          (call $exit (i32.add (i32.load (i32.const 0)) (i32.const 40)))))`),
    );
    const { pid } = await startText(
      'parent',
      `(module ${IMPORTS}
        (import "dvos" "spawn"
          (func $spawn (param i32 i32 i32 i32 i32 i32 i32 i32 i32 i32) (result i32)))
        (import "dvos" "wait" (func $wait (param i32 i32 i32) (result i32)))
        (memory (export "memory") 1)
        (data (i32.const 0) "bin/child")
        (data (i32.const 16) "a\\00b\\00c\\00")
        (func $must (param $is i32) (param $wanted i32) (param $code i32)
          (if (i32.ne (local.get $is) (local.get $wanted)) (then (call $exit (local.get $code)))))
        (func $run (param $path i32) (param $length i32) (param $args i32) (param $node i32) (result i32)
          (call $spawn (i32.const 3) (local.get $path) (local.get $length) (i32.const 16) (local.get $args)
            (i32.const 0) (i32.const -1) (i32.const 0) (i32.const -1)
            (i32.shl (local.get $node) (i32.const 8))))
        (func $waited (param $child i32) (result i32)
          (call $must (call $wait (local.get $child) (i32.const 0) (i32.const 32)) (local.get $child) (i32.const 91))
          (i32.load (i32.const 32)))
        (func (export "_start") (local $first i32) (local $endless i32)
          (call $must (call $run (i32.const 4) (i32.const 5) (i32.const 2) (i32.const 0)) (i32.const -2) (i32.const 81))
          (local.set $first (call $run (i32.const 0) (i32.const 9) (i32.const 2) (i32.const 2)))
          (local.set $endless (call $run (i32.const 0) (i32.const 9) (i32.const 6) (i32.const 3)))
          (call $must (call $migrate (i32.const 2)) (i32.const 0) (i32.const 82))
          (call $must (call $waited (local.get $first)) (i32.const ${41 << 8}) (i32.const 83))
          (call $must (call $wait (i32.const -1) (i32.const 1) (i32.const 0)) (i32.const 0) (i32.const 84))
          (call $must (call $kill (local.get $endless) (i32.const 15)) (i32.const 0) (i32.const 85))
          (call $must (call $waited (local.get $endless)) (i32.const 15) (i32.const 86))
          (call $must (call $wait (i32.const -1) (i32.const 0) (i32.const 0)) (i32.const -10) (i32.const 87))
          ;; It lives on as a child of the DRVM.
          (call $exit (i32.and (call $run (i32.const 0) (i32.const 9) (i32.const 6) (i32.const 1)) (i32.const 0)))))`,
      'node1',
    );
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 0 });
    expect(await drvm.call('process.list', {})).toMatchObject([{ ppid: 0, node: 'node1', command: 'a b c' }]);
  });

  test('a program forks on each node, and its child goes on as another program', async () => {
    const { pid } = await startText(
      'forker',
      `(module ${IMPORTS}
        (import "dvos" "fork" (func $fork (result i32)))
        (import "dvos" "exec" (func $exec (param i32 i32 i32 i32 i32 i32 i32) (result i32)))
        (import "dvos" "wait" (func $wait (param i32 i32 i32) (result i32)))
        (memory (export "memory") 1)
        (data (i32.const 0) "bin/child")
        (data (i32.const 16) "a\\00b\\00")
        (func (export "_start") (local $child i32) (local $node i32)
          (i32.store (i32.const 100) (call $getpid))
          (loop $nodes
            (if (call $migrate (local.get $node)) (then (call $exit (i32.const 81))))
            (local.set $child (call $fork))
            (if (i32.eqz (local.get $child)) (then
              (if (i32.ne (call $getppid) (i32.load (i32.const 100))) (then (call $exit (i32.const 82))))
              (if (i32.ne (call $node_index) (local.get $node)) (then (call $exit (i32.const 83))))
              (call $exit (call $exec (i32.const 3) (i32.const 0) (i32.const 9) (i32.const 16) (i32.const 4)
                (i32.const 0) (i32.const -1)))))
            (if (i32.ne (call $wait (i32.const -1) (i32.const 0) (i32.const 32)) (local.get $child))
              (then (call $exit (i32.const 84))))
            (if (i32.ne (i32.load (i32.const 32)) (i32.const ${42 << 8})) (then (call $exit (i32.const 85))))
            (local.set $node (i32.add (local.get $node) (i32.const 1)))
            (br_if $nodes (i32.lt_u (local.get $node) (i32.const 3))))))`,
      'node1',
    );
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 0 });
  });

  testWith('clang').each([
    ['what a shell does', 'processes'],
    ['what clients and servers do, moving in the middle of it', 'sockets'],
  ])('a C program does on every node %s, with dvos.h', async (_what, name) => {
    const compiler = await cCompiler();
    const folder = await mkdtemp(join(tmpdir(), 'drvs-dvos-'));
    const target = join(folder, `${name}.wasm`);
    await compileC(compiler, join(import.meta.dirname, 'dvos', `${name}.c`), target);
    await drvm.upload(`/bin/${name}`, await readFile(target));
    await rm(folder, { recursive: true });
    const { pid } = await drvm.call('process.start', { program: `/bin/${name}`, node: 'node1' });
    const { stdout, exit } = await drvm.outputOf(pid);
    expect(stdout).toMatch(/^\d+ checks\n$/);
    expect(exit?.exitCode).toBe(0);
  });

  labTest(
    'a shell forks away from home without a pause, while it moves, home moves, and PM begins anew',
    async () => {
      const script = 'i=0; until [ -e /tmp/enough ]; do i=$( (echo $((i+1))) ); (echo $i) || exit; done';
      const pid = await drvm.startScript(script, 'node2');
      const printed = async () => (await drvm.call('process.output', { pid })).nextOffset;
      for (const disturb of [
        () => drvm.call('process.migrate', { pid, to: 'node3', requestKey: 'forking' }),
        () => drvm.runScript('service restart pm'),
        ...[1, 2, 0].map((to) => () => drvm.call('home.move', { to, requestKey: `forking-${to}` })),
        () => drvm.call('file.write', { path: '/tmp/enough' }),
      ]) {
        const before = await printed();
        await drvm.until(async () => (await printed()) > before + 20);
        await disturb();
      }
      const lines = (await drvm.outputOf(pid)).stdout.trim().split('\n');
      expect(lines).toEqual(lines.map((_line, at) => String(at + 1)));
      expect(await drvm.call('process.list', {})).toEqual([]);
    },
    120_000,
  );

  test('the same request key starts once', async () => {
    const start = () =>
      drvm.call('process.start', { program: '/bin/primes.wasm', args: ['1000'], requestKey: 'one' });
    const [first, second] = await Promise.all([start(), start()]);
    expect(second).toEqual(first);
    expect(await start()).toEqual(first);
  });

  test('processes without a wished node are spread over the nodes', async () => {
    const started = await Promise.all(
      [1, 2, 3, 4, 5, 6].map(() => drvm.call('process.start', { program: '/bin/primes.wasm' })),
    );
    const counts = new Map<string, number>();
    for (const { node } of started) counts.set(node, (counts.get(node) ?? 0) + 1);
    expect([...counts.values()].sort()).toEqual([2, 2, 2]);
  });

  test('a second migration of a process under way is refused, and a signal meanwhile is not lost', async () => {
    const program = walker({ mib: 32, lines: 100_000, rounds: 100_000 });
    await drvm.upload('/bin/large', program);
    const { pid } = await drvm.call('process.start', { program: '/bin/large', node: 'node1' });
    await drvm.until(async () => {
      let has = false;
      await drvm.call('process.output', { pid }, { onChunk: () => (has = true) });
      return has;
    });
    const moving = drvm.call('process.migrate', { pid, to: 'node2', requestKey: 'first' });
    await expect(
      drvm.call('process.migrate', { pid, to: 'node3', requestKey: 'second' }),
    ).rejects.toMatchObject({
      code: 'MigrationUnderWay',
    });
    await drvm.call('process.kill', { pid, signal: 'TERM' });
    expect(await moving).toMatchObject({ from: 'node1', to: 'node2' });
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 143, signal: 'SIGTERM' });
  }, 60_000);

  test.each([
    ['an unknown node', { program: '/bin/primes.wasm', node: 'node9' }, 'NotFound', /node1, node2, node3/],
    ['a program that is not there', { program: '/bin/nothing' }, 'NotFound', /\/bin\/nothing/],
    ['a directory', { program: '/bin' }, 'InvalidInput', /directory/],
    ['a file that is not WebAssembly', { program: '/text' }, 'NotWebAssembly', /./],
    ['an unknown import', { program: '/bin/foreign' }, 'UnsupportedModule', /env/],
    ['more memory than the DRVM has', { program: '/bin/huge' }, 'ProgramTooLarge', /625 MiB.*352 MiB/],
    ['an argument with a NUL', { program: '/bin/primes.wasm', args: ['a\0b'] }, 'InvalidInput', /NUL/],
    ['no program at all', { program: '' }, 'InvalidInput', /program/],
  ])('%s is refused with its cause, and nothing is left behind', async (_what, params, code, message) => {
    await drvm.upload('/text', new TextEncoder().encode('echo hello\n'));
    await drvm.upload(
      '/bin/foreign',
      assemble('(module (import "env" "f" (func)) (memory (export "memory") 1) (func (export "_start")))'),
    );
    await drvm.upload(
      '/bin/huge',
      assemble('(module (memory (export "memory") 10000) (func (export "_start")))'),
    );
    const before = await drvm.call('process.list', {});
    const failure = await drvm.call('process.start', params).then(
      () => null,
      (error: { code: string; message: string; hint?: string }) => error,
    );
    expect(failure).toMatchObject({ code });
    expect(`${failure?.message} ${failure?.hint ?? ''}`).toMatch(message);
    expect((await drvm.call('process.list', {})).length).toBe(before.length);
  });

  test('unknown pids, signals and methods are refused with what would be right', async () => {
    await expect(drvm.call('process.kill', { pid: 999_999 })).rejects.toMatchObject({ code: 'NotFound' });
    const { pid } = await drvm.call('process.start', { program: '/bin/primes.wasm' });
    await expect(drvm.call('process.kill', { pid, signal: 'SIGFOO' })).rejects.toMatchObject({
      code: 'InvalidInput',
    });
    await expect(
      drvm.call('process.migrate', { pid, to: 'node9', requestKey: 'nowhere' }),
    ).rejects.toMatchObject({ code: 'NotFound' });
    await drvm.call('process.kill', { pid, signal: 'kill' });
    await drvm.call('process.wait', { pid });
    await expect(
      drvm.call('process.migrate', { pid, to: 'node2', requestKey: 'late' }),
    ).rejects.toMatchObject({
      code: 'NotFound',
    });
  });

  test('a trap tells its reason to whoever waits', async () => {
    const { pid } = await startText(
      'trap',
      '(module (memory (export "memory") 1) (func (export "_start") (unreachable)))',
      'node2',
    );
    expect(await drvm.call('process.wait', { pid })).toEqual({
      exitCode: 132,
      signal: 'SIGILL',
      reason: expect.stringMatching(/unreachable/),
    });
  });
});
