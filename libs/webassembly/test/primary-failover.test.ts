import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { labTest } from '../../../test/support/lab.js';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';
import { assemble, expectScribed, RELAY, scribe, scribed } from './programs.js';

const TEXT = 'a line of the host\n'.repeat(5_000);
/** Begin anew one after the other. */
const SERVERS = ['vfs', 'pm', 'vfs', 'ds', 'vfs'];

/**
 * Each of its children writes a byte. Two come one after the other, and then it writes one itself. A second after SIGUSR1 ten come
 * at once, and it closes the descriptor. Those ten live until DS has the name `enough`. Exits with how many of the ten have succeeded.
 */
const BREEDER = `(module
  (import "dvos" "fork" (func $fork (result i32)))
  (import "dvos" "wait" (func $wait (param i32 i32 i32) (result i32)))
  (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
  (import "dvos" "ds_retrieve" (func $retrieve (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_close" (func $close (param i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 1) (data (i32.const 4) "\\01") (data (i32.const 80) "\\01") (data (i32.const 256) "enough")
  (table 3 funcref) (elem (i32.const 2) $told)
  (global $isTold (mut i32) (i32.const 0))
  (func $told (param i32) (global.set $isTold (i32.const 1)))
  (func $sleep (param $ms i64)
    (i64.store (i32.const 88) (i64.mul (local.get $ms) (i64.const 1000000)))
    (drop (call $poll (i32.const 64) (i32.const 128) (i32.const 1) (i32.const 8))))
  (func $child (param $stays i32) (local $errno i32)
    (if (call $fork) (then return))
    (local.set $errno (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
    (if (local.get $stays) (then (loop $stay
      (call $sleep (i64.const 100))
      (br_if $stay (i32.lt_s (call $retrieve (i32.const 256) (i32.const 6) (i32.const 264) (i32.const 8)) (i32.const 0))))))
    (call $exit (local.get $errno)))
  (func $reap (result i32)
    (i32.and (i32.gt_s (call $wait (i32.const -1) (i32.const 0) (i32.const 8)) (i32.const 0)) (i32.eqz (i32.load (i32.const 8)))))
  (func (export "_start")
    (drop (call $sigaction (i32.const 10) (i32.const 2)))
    ${'(call $child (i32.const 0)) (drop (call $reap))'.repeat(2)}
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
    (loop $idle (call $sleep (i64.const 20)) (br_if $idle (i32.eqz (global.get $isTold))))
    (call $sleep (i64.const 1000))
    ${'(call $child (i32.const 1))'.repeat(10)}
    (drop (call $close (i32.const 1)))
    (i32.const 0) ${'(call $reap) (i32.add)'.repeat(10)} (call $exit)))`;

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function until(what: string, isSo: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 60_000;
  while (!(await isSo().catch(() => false))) {
    if (performance.now() > deadline) throw new Error(`not in time: ${what}`);
    await pause(20);
  }
}

describe('a DRVM of three nodes that keeps its home twice', () => {
  let drvm: ProcessDrvm;
  let shared: string;

  beforeAll(async () => {
    shared = await mkdtemp(join(tmpdir(), 'drvs-shared-'));
    await writeFile(join(shared, 'text'), TEXT);
    const devices = [{ key: 'folder:shared', name: 'shared', path: shared, isFolder: true }];
    drvm = await startDrvm({ nodes: 3, replicas: 2, lostAfterMs: 30_000, devices });
    // The second writes a file of its own: two writers of one file would overwrite each other.
    for (const name of ['scribe', 'other']) {
      const body = scribe({ path: `out/${name}`, sleepMs: 10 });
      await drvm.call('file.write', { path: `/bin/${name}`, parents: true, mode: 0o755 }, { body });
    }
    await drvm.call('file.write', { path: '/out/scribe', parents: true, mode: 0o644 });
    await drvm.call('file.write', { path: '/bin/relay', mode: 0o755 }, { body: assemble(RELAY) });
  }, 60_000);

  afterAll(async () => {
    await drvm?.stop();
    await rm(shared, { recursive: true, force: true });
  });

  /** Home, once all containers are linked and agree on it, and another one is in step with it. */
  const protectedHome = async (): Promise<number> => {
    let home = -1;
    await until('a follower is in step', async () => {
      const all = await Promise.all([0, 1, 2].map((at) => drvm.call('container.status', {}, { at })));
      home = all[0]!.home.index;
      const areLinked = all.every((each) => each.state === 'running' && each.home.index === home);
      return areLinked && all[home]!.followers?.indexes.length === 1;
    });
    return home;
  };

  const textOf = async (path: string, at: number): Promise<string> => {
    const parts: Buffer[] = [];
    await drvm.call('file.read', { path }, { at, onBody: (body: Buffer) => parts.push(body) });
    return Buffer.concat(parts).toString();
  };

  /** Lets /bin/scribe end, and checks what it has written. */
  const finishScribe = async (pid: number, at: number): Promise<void> => {
    await drvm.call('process.kill', { pid, signal: 'USR1' }, { at });
    expect(await drvm.call('process.wait', { pid }, { at })).toMatchObject({ exitCode: 0 });
    const output: Buffer[] = [];
    await drvm.call('process.output', { pid }, { at, onChunk: (_params, body) => output.push(body) });
    expectScribed(Buffer.concat(output).toString(), await textOf('/out/scribe', at));
  };

  labTest(
    'a console goes on when home is killed, and what runs in it, with its pipes',
    async () => {
      const home = await protectedHome();
      const at = (home + 1) % 3;
      const command = ['/bin/relay'];
      const { console, pid } = await drvm.call(
        'console.open',
        { command, user: 'ana', node: `node${at + 1}` },
        { at },
      );
      const type = (text: string) => drvm.call('console.input', { console }, { at, body: Buffer.from(text) });
      /** Each call that is answered is with the followers, and what terminals show goes along. */
      const isShown = (text: string) =>
        until(`it shows ${text}`, async () => {
          await drvm.call('process.list', {}, { at });
          return shown.includes(text);
        });
      let shown = '';
      const attached = drvm.call(
        'console.attach',
        { console },
        { at, onChunk: (_params, bytes) => (shown += bytes.toString()) },
      );
      await type('one\r');
      await isShown('one\r\none\r\n');
      await drvm.kill(home);
      // What is typed in the moment of the loss is refused, as nobody knows whether it has arrived.
      await drvm.call('process.list', {}, { at });
      await type('two\r');
      await isShown('two\r\ntwo\r\n');
      await type('\x04');
      expect((await attached).exit).toMatchObject({ exitCode: 0 });
      await drvm.call('process.wait', { pid }, { at });
      await drvm.startContainer(home);
    },
    90_000,
  );

  labTest(
    'a program of a user reads a folder of another node, with every byte, while home is killed',
    async () => {
      const home = await protectedHome();
      const at = { at: (home + 1) % 3 };
      const folder = `/dev/host/node${((home + 2) % 3) + 1}/shared`;
      const script = `cd ${folder}; i=0; while [ ! -e /tmp/enough ]; do cat text | cmp - /tmp/text || exit 1; i=$((i+1)); echo $i; done; id -u; test -w /tmp/text || echo refused`;
      await drvm.call('file.write', { path: '/tmp/text', parents: true }, { ...at, body: Buffer.from(TEXT) });
      await until('the folder is there', async () =>
        Boolean(await drvm.call('file.stat', { path: folder }, at)),
      );
      // Its children must not go to the home that is to be killed.
      const args = ['-c', `useradd ana; taskset node${at.at + 1} su ana -c '${script}'`];
      const { pid } = await drvm.call(
        'process.start',
        { program: '/bin/sh', args, node: `node${at.at + 1}` },
        at,
      );
      const readMore = async () => {
        const { nextOffset } = await drvm.call('process.output', { pid }, at);
        await until(
          'it reads on',
          async () => (await drvm.call('process.output', { pid }, at)).nextOffset > nextOffset + 10,
        );
      };
      await readMore();
      await drvm.kill(home);
      await readMore();
      await drvm.call('file.write', { path: '/tmp/enough' }, at);
      expect(await drvm.call('process.wait', { pid }, at)).toMatchObject({ exitCode: 0 });
      const output: Buffer[] = [];
      await drvm.call('process.output', { pid }, { ...at, onChunk: (_params, body) => output.push(body) });
      expect(Buffer.concat(output).toString()).toMatch(/\n1000\nrefused\n$/);
      await drvm.startContainer(home);
    },
    90_000,
  );

  labTest(
    'nodes fork while home stands still; when it is killed, the next home has the children, with their files',
    async () => {
      const home = await protectedHome();
      const others = [0, 1, 2].filter((index) => index !== home);
      const at = { at: others[0]! };
      await drvm.call(
        'file.write',
        { path: '/bin/breeder', mode: 0o755 },
        { ...at, body: assemble(BREEDER) },
      );
      const pids: number[] = [];
      for (const index of others) {
        const { pid } = await drvm.call(
          'process.start',
          { program: '/bin/breeder', node: `node${index + 1}` },
          at,
        );
        await until(
          'it has slots',
          async () => (await drvm.call('process.output', { pid }, at)).nextOffset >= 3,
        );
        pids.push(pid);
      }
      const counts = () =>
        Promise.all(
          others.map(async (index) => (await drvm.call('container.status', {}, { at: index })).processes),
        );
      for (const pid of pids) await drvm.call('process.kill', { pid, signal: 'USR1' }, at);
      drvm.signal(home, 'SIGSTOP');
      await until('all children are there', async () => (await counts()).every((count) => count === 11));
      await drvm.kill(home);
      const enough = { program: '/bin/ds', args: ['put', 'enough', 'yes'], requestKey: 'enough' };
      await drvm.call('process.wait', { pid: (await drvm.call('process.start', enough, at)).pid }, at);
      for (const pid of pids) {
        expect(await drvm.call('process.wait', { pid }, at)).toMatchObject({ exitCode: 10 });
        expect((await drvm.call('process.output', { pid }, at)).nextOffset).toBe(13);
      }
      await drvm.startContainer(home);
    },
    90_000,
  );

  test('home is killed, and the next one after it: programs elsewhere go on, with every byte that they wrote', async () => {
    for (let kills = 0; kills < 2; kills++) {
      const home = await protectedHome();
      const bystander = [0, 1, 2].find((index) => index !== home)!;
      const { followers } = await drvm.call('container.status', {}, { at: home });
      expect(followers).toMatchObject({ wanted: 1 });
      const doomed = await drvm.call(
        'process.start',
        { program: '/bin/other', node: `node${home + 1}` },
        { at: bystander },
      );
      const { pid } = await drvm.call('process.start', {
        program: '/bin/scribe',
        node: `node${bystander + 1}`,
      });
      await until(
        'it writes',
        async () => (await drvm.call('process.output', { pid }, { at: bystander })).nextOffset > 70,
      );
      await drvm.kill(home);
      const rows = await drvm.call('process.list', {}, { at: bystander });
      expect(rows.map((row) => row.pid)).toContain(pid);
      const other = await drvm.call('process.start', { program: '/bin/other' }, { at: bystander });
      await drvm.call('process.kill', { pid: other.pid, signal: 'KILL' }, { at: bystander });
      expect(await drvm.call('process.wait', { pid: other.pid }, { at: bystander })).toMatchObject({
        signal: 'SIGKILL',
      });
      expect(await drvm.call('process.wait', { pid: doomed.pid }, { at: bystander })).toMatchObject({
        exitCode: 137,
        reason: expect.stringMatching(/node lost/),
      });
      await drvm.startContainer(home);
      await protectedHome();
      await finishScribe(pid, home);
    }
    // Who follows now has been home or has followed before: it needed only what is new.
    const { followers } = await drvm.call('container.status', {}, { at: await protectedHome() });
    const { sentBytes, usedBytes } = followers!.copied!;
    expect(sentBytes).toBeLessThan(usedBytes / 4);
  }, 90_000);

  test('servers begin anew while a program writes, and then home is killed: nothing is lost, and nothing comes twice', async () => {
    const home = await protectedHome();
    const bystander = (home + 1) % 3;
    const at = { at: bystander };
    const lines = 3_000;
    const body = scribe({ path: 'out/hasty', lines, sleepMs: 0 });
    await drvm.call('file.write', { path: '/bin/hasty', mode: 0o755 }, { ...at, body });
    const { pid } = await drvm.call(
      'process.start',
      { program: '/bin/hasty', node: `node${bystander + 1}` },
      at,
    );
    for (const server of SERVERS) {
      const args = ['restart', server];
      const restart = await drvm.call('process.start', { program: '/bin/service', args }, at);
      expect(await drvm.call('process.wait', { pid: restart.pid }, at)).toMatchObject({ exitCode: 0 });
    }
    await until(
      'all have begun anew',
      async () => drvm.events.filter(({ kind }) => kind === 'server.restarted').length === SERVERS.length,
    );
    expect(await protectedHome()).toBe(home);
    await drvm.kill(home);
    expect(await drvm.call('process.wait', { pid }, at)).toMatchObject({ exitCode: 0, reason: null });
    const output: Buffer[] = [];
    await drvm.call('process.output', { pid }, { ...at, onChunk: (_params, body) => output.push(body) });
    expect(Buffer.concat(output).toString()).toBe(scribed(lines).repeat(2));
    expect(await textOf('/out/hasty', bystander)).toBe(scribed(lines));
    await drvm.startContainer(home);
  }, 90_000);

  labTest(
    'a follower that falls silent is struck off, and its programs go on when it is heard again',
    async () => {
      const at = await protectedHome();
      const followersOf = async () => (await drvm.call('container.status', {}, { at })).followers!.indexes;
      const [silent] = (await followersOf()) as [number];
      const { pid } = await drvm.call(
        'process.start',
        { program: '/bin/scribe', node: `node${silent + 1}` },
        { at },
      );
      await until(
        'it writes',
        async () => (await drvm.call('process.output', { pid }, { at })).nextOffset > 200,
      );
      drvm.signal(silent, 'SIGSTOP');
      await drvm.call('file.write', { path: '/out/meanwhile' }, { at });
      expect(await followersOf()).not.toContain(silent);
      drvm.signal(silent, 'SIGCONT');
      await finishScribe(pid, at);
    },
    90_000,
  );

  test('a home that falls silent is replaced before its links time out', async () => {
    const home = await protectedHome();
    const at = (home + 1) % 3;
    await drvm.call('file.write', { path: '/tmp/text' }, { at, body: Buffer.from(TEXT) });
    drvm.signal(home, 'SIGSTOP');
    expect(await textOf('/tmp/text', at)).toBe(TEXT);
    expect(drvm.events.findLast(({ kind }) => kind === 'peer.lost')!.text).toMatch(/no node can reach it/);
    await drvm.kill(home);
    await drvm.startContainer(home);
  }, 90_000);

  labTest(
    'a connection between programs on the other nodes outlives home',
    async () => {
      const home = await protectedHome();
      const [at, third] = [0, 1, 2].filter((index) => index !== home) as [number, number];
      const sh = (script: string, index: number) =>
        drvm.call(
          'process.start',
          { program: '/bin/sh', args: ['-c', script], env: { PATH: '/bin' }, node: `node${index + 1}` },
          { at },
        );
      // (Children go where there is room, which may be the home that is to be killed.)
      const speaking = await sh(
        `(echo ready; until [ -e /out/go ]; do sleep 0.05; done; echo alive) | on node${third + 1} nc -l 7000`,
        third,
      );
      const hearing = await sh(
        `until on node${at + 1} nc localhost 7000 2> /dev/null; do sleep 0.05; done`,
        at,
      );
      const heard = async () => {
        const text: Buffer[] = [];
        const onChunk = (_params: unknown, body: Buffer) => text.push(body);
        await drvm.call('process.output', { pid: hearing.pid }, { at, onChunk });
        return Buffer.concat(text).toString();
      };
      await until('they are connected', async () => (await heard()) === 'ready\n');
      await drvm.kill(home);
      await drvm.call('file.write', { path: '/out/go' }, { at });
      for (const { pid } of [speaking, hearing])
        expect(await drvm.call('process.wait', { pid }, { at })).toMatchObject({ exitCode: 0 });
      expect(await heard()).toBe('ready\nalive\n');
    },
    90_000,
  );
});
