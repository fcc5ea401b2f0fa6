/**
 * Replicated processes run while nodes are killed, frozen and cut off. REPLICATION_ROUNDS=50 runs that many faults, prints each
 * round, and adds CPython and SQLite (`-t CPython` runs only those). REPLICATION_REST_MS spaces the rounds out.
 */

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { ProcessRow } from '@drvs/contracts';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { cCompiler, moduleOfC } from '../../../test/support/c-program.js';
import { scaled } from '../../../test/support/lab.js';
import { describeWith } from '../../../test/support/requirements.js';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';
import { assemble, walker } from './programs.js';

const NODES = [0, 1, 2];
const FAULTS = ['kill', 'freeze', 'cut off'] as const;
type Fault = (typeof FAULTS)[number];
/** The node that the process runs on, as the primary or not; or that of its backup. */
type Victim = 'own node' | 'own node, the primary' | 'backup';
const VICTIMS: readonly Victim[] = ['own node', 'own node, the primary', 'backup'];
const ROUNDS = Number(process.env.REPLICATION_ROUNDS ?? scaled({ ci: 0, lab: 18 }));
const REST_MS = Number(process.env.REPLICATION_REST_MS ?? 0);
const SHORT_FORM: readonly [Fault, Victim][] = [
  ['kill', 'own node'],
  ['cut off', 'own node, the primary'],
  ['freeze', 'backup'],
  ['cut off', 'own node'],
  ['kill', 'own node, the primary'],
];
/** Each fault meets each victim in turn. */
const planOf = (victims: readonly Victim[]): [Fault, Victim][] =>
  Array.from({ length: ROUNDS }, (_, round) => [
    FAULTS[round % FAULTS.length]!,
    victims[Math.floor(round / FAULTS.length) % victims.length]!,
  ]);
const PLAN = ROUNDS === 0 ? SHORT_FORM : planOf(VICTIMS);
const LONG_MS = 120_000 + PLAN.length * (60_000 + REST_MS);
const UPLOAD_BYTES = 1024 * 1024;
const ROOT = [{ path: '/', as: '/' }];

/** Exits with the negated result of `receive`. */
const RECEIVER = `(module
  (import "dvos" "receive" (func $receive (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 1)
  (func (export "_start") (call $exit (i32.sub (i32.const 0) (call $receive (i32.const 0) (i32.const 0))))))`;

/** Reads the clock three million times, 27 MB of log, and then writes a line. */
const CLOCK_WATCHER = `(module
  (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1) (data (i32.const 0) "\\10\\00\\00\\00\\05") (data (i32.const 16) "done\\n")
  (func (export "_start") (local $i i32)
    (loop $again
      (drop (call $clock (i32.const 1) (i64.const 0) (i32.const 32)))
      (br_if $again (i32.lt_u (local.tee $i (i32.add (local.get $i) (i32.const 1))) (i32.const 3000000))))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))`;

async function compile(name: string): Promise<Buffer> {
  const layer = join(import.meta.dirname, '../sdk/posix');
  const sources = [join(import.meta.dirname, `dvos/${name}.c`), join(layer, 'posix.c')];
  return moduleOfC((await cCompiler())!, ['-O1', '-isystem', layer, ...sources]);
}

const nameOf = (index: number): string => `node${index + 1}`;
const indexOf = (name: string): number => Number(name.slice(4)) - 1;

describeWith('clang')('replicated processes', () => {
  let drvm: ProcessDrvm;
  /** The container that is asked: never the one that fails. */
  let at = 0;
  let keys = 0;

  beforeAll(async () => {
    const survivor = compile('survivor');
    const devices = [{ key: 'character:zero', name: 'zero', path: '/dev/zero' }];
    drvm = await startDrvm({
      nodes: 3,
      replicas: 2,
      memoryMiB: 512,
      lostAfterMs: 30_000,
      devices,
      isRelayed: true,
    });
    await upload('/bin/survivor', await survivor);
  }, 120_000);

  afterAll(() => drvm?.stop());

  async function upload(path: string, content: Uint8Array = new Uint8Array(0)): Promise<void> {
    for (let offset = 0; offset === 0 || offset < content.length; offset += UPLOAD_BYTES) {
      const params = { path, offset, parents: true, truncate: offset === 0, mode: 0o755 };
      await drvm.call('file.write', params, { at, body: content.subarray(offset, offset + UPLOAD_BYTES) });
    }
  }

  async function until<T>(what: string, look: () => Promise<T | false | undefined>): Promise<T> {
    for (const deadline = performance.now() + 90_000; performance.now() < deadline;) {
      // A former primary exits when it hears of its successor, and its agent would start it again.
      for (const index of NODES)
        if (!drvm.isAlive(index) && !stayDown.has(index)) await drvm.startContainer(index);
      const found = await look().catch((error: { code?: string }) => {
        if (error.code === undefined) throw error;
      });
      if (found) return found;
      await sleep(20);
    }
    throw new Error(
      `not in time: ${what}\n${drvm.events
        .map(({ text }) => text)
        .slice(-20)
        .join('\n')}`,
    );
  }
  const stayDown = new Set<number>();

  /** The primary, once all containers are linked and it has an in-sync replica. */
  const steadyPrimary = async (): Promise<number> => {
    const { index } = await until('the DRVM is protected', async () => {
      const all = await Promise.all(NODES.map((each) => drvm.call('container.status', {}, { at: each })));
      const { home } = all[0]!;
      const agree = all.every((each) => each.state === 'running' && each.home.epoch === home.epoch);
      const { indexes, quorum } = all[home.index]!.followers ?? {};
      return agree && indexes?.length === 1 && quorum?.reachable.length === 3 && home;
    });
    return index;
  };

  const start = async (
    program: string,
    args: string[],
    more: object = { replicate: true },
  ): Promise<number> =>
    (
      await drvm.call(
        'process.start',
        { program, args, directories: ROOT, env: { PATH: '/bin' }, ...more },
        { at },
      )
    ).pid;

  async function outputOf(pid: number, follow = true) {
    const chunks: Buffer[] = [];
    const onChunk = (_: unknown, body: Buffer) => chunks.push(body);
    const { exit } = await drvm.call('process.output', { pid, follow }, { at, onChunk });
    return { text: Buffer.concat(chunks).toString(), exit };
  }

  const shell = async (script: string, more?: object) =>
    (await outputOf(await start('/bin/sh', ['-c', `exec 2>&1; ${script}`], more))).text;

  /** The row of the process, when it and all other replicated ones are protected. */
  const protectedRow = (pid: number): Promise<ProcessRow> =>
    until('all processes are protected', async () => {
      const processes = await drvm.call('process.list', {}, { at });
      const row = processes.find((each) => each.pid === pid);
      if (row === undefined)
        throw new Error(`it has ended: ${JSON.stringify(await outputOf(pid)).slice(-400)}`);
      const others = processes.filter(({ state }) => state !== 'starting');
      return others.every(({ replication }) => (replication?.state ?? 'protected') === 'protected') && row;
    });

  async function progress(pid: number): Promise<void> {
    const before = (await outputOf(pid, false)).text.length;
    await until('the process prints more', async () => {
      const { text, exit } = await outputOf(pid, false);
      if (exit !== null) throw new Error(`it has ended: ${JSON.stringify(exit)} ${text.slice(-400)}`);
      return text.length > before + 200;
    });
  }

  const moveTo = (pid: number, index: number) =>
    until('the process has moved', async () => {
      if ((await protectedRow(pid)).node === nameOf(index)) return true;
      await drvm.call('process.migrate', { pid, to: nameOf(index), requestKey: `move ${keys++}` }, { at });
    });

  /** One fault, which hits the node of all `targets`. @returns how long its phases took */
  async function suffer(pid: number, targets: number[], fault: Fault, victim: Victim): Promise<string> {
    const phases: string[] = [];
    let since = performance.now();
    const ended = (phase: string) => {
      phases.push(`${phase} ${((performance.now() - since) / 1000).toFixed(1)} s`);
      since = performance.now();
    };
    const primary = await steadyPrimary();
    const own = indexOf((await protectedRow(targets[0]!)).node);
    const place = victim === 'own node, the primary' ? primary : own === primary ? (primary + 1) % 3 : own;
    for (const target of targets) await moveTo(target, place);
    await progress(pid);
    await steadyPrimary();
    const row = await protectedRow(targets[0]!);
    const lost = indexOf(victim === 'backup' ? row.replication!.backupNode! : row.node);
    at = (lost + 1) % 3;
    stayDown.add(lost);
    ended('prepared in');
    if (fault === 'kill') await drvm.kill(lost);
    else if (fault === 'freeze') drvm.signal(lost, 'SIGSTOP');
    else drvm.cutOff(lost);
    await until('the processes do without the node', async () =>
      (await drvm.call('process.list', {}, { at }))
        .filter((each) => targets.includes(each.pid))
        .every(({ node, replication }) => ![node, replication?.backupNode].includes(nameOf(lost))),
    );
    ended('moved in');
    await progress(pid);
    ended('printing after');
    // The copy that was given up comes back to life, and must have no effect.
    if (fault === 'freeze') drvm.signal(lost, 'SIGCONT');
    drvm.cutOff(null);
    stayDown.clear();
    await steadyPrimary();
    ended('node back in');
    await protectedRow(pid);
    ended('protected after');
    return `${fault} ${nameOf(lost)} (${victim}): ${phases.join(', ')}`;
  }

  /** Runs it through all faults of the plan. @returns what it has printed */
  async function disturbed(pid: number, stop: string, targets = [pid], plan = PLAN): Promise<string> {
    await progress(pid);
    for (const [round, [fault, victim]] of plan.entries()) {
      const report = await suffer(pid, targets, fault, victim);
      if (ROUNDS > 0) process.stderr.write(`round ${round + 1}: ${report}\n`);
      await sleep(REST_MS);
    }
    await upload(stop);
    const { text, exit } = await outputOf(pid);
    expect({ exit, end: text.slice(-200) }).toMatchObject({ exit: { exitCode: 0 } });
    return text;
  }

  const guestMemory = async (): Promise<number[]> => {
    const all = await Promise.all(NODES.map((each) => drvm.call('container.status', {}, { at: each })));
    return all.map(({ guestMemoryBytes }) => guestMemoryBytes);
  };

  test(
    'a family with files, a pipe, a connection and signals prints what an undisturbed run prints',
    async () => {
      await steadyPrimary();
      const pid = await start('/bin/survivor', ['/tmp/journal', '/tmp/stop']);
      const text = await disturbed(pid, '/tmp/stop');
      const steps = /(\d+) steps\n$/.exec(text)![1]!;
      const node = nameOf(await steadyPrimary());
      const plain = await start('/bin/survivor', ['/tmp/other', '/tmp/never', steps], { node });
      expect(text).toBe((await outputOf(plain)).text);
      expect(drvm.events).toContainEqual(expect.objectContaining({ kind: 'process.recovered', pid }));
      await until('no backup is left', async () => (await guestMemory()).every((bytes) => bytes === 0));
    },
    LONG_MS,
  );

  if (ROUNDS > 0)
    describeWith('debian-sources')('built by others', () => {
      test(
        'CPython and SQLite leave the output, the journal and the database of an undisturbed run',
        async () => {
          const source = join(import.meta.dirname, 'upstream');
          const built = join(import.meta.dirname, '../../../.cache/upstream');
          for (const script of ['build.sh', 'fetch-python.sh'])
            await promisify(execFile)(join(source, script), [built]);
          await upload('/bin/sqlite3', await readFile(join(built, 'sqlite3.wasm')));
          await upload('/bin/python', await readFile(join(built, 'python.wasm')));
          await upload('/usr/local/lib/python311.zip', await readFile(join(built, 'python311.zip')));
          await upload('/home/transfers.py', await readFile(join(source, 'transfers.py')));
          await upload('/bin/ticks', walker({ mib: 1, lines: 1e9, rounds: 1, sleepMs: 300 }));
          const script = (name: string, end: string) =>
            `PYTHONHOME=/usr/local python /home/transfers.py /home/${name}.log ${end} | sqlite3 /home/${name}.db`;
          const pid = await start('/bin/sh', ['-c', `ticks | ${script('a', '/tmp/enough')}`]);
          await progress(pid);
          const targets = (await drvm.call('process.list', {}, { at }))
            .filter(({ command }) => /^(\S*\/)?(python|sqlite3) /.test(command))
            .map((child) => child.pid);
          expect(targets).toHaveLength(2);
          const text = await disturbed(pid, '/tmp/enough', targets, planOf(VICTIMS.slice(0, 2)));
          for (const target of targets) {
            const recoveries = drvm.events.filter(
              (event) => event.kind === 'process.recovered' && event.pid === target,
            );
            expect(recoveries.length).toBeGreaterThanOrEqual(ROUNDS);
          }
          const steps = text.trimEnd().split('\n').length;
          const plain = { node: nameOf(await steadyPrimary()) };
          expect(text).toBe(await shell(script('b', `/tmp/never ${steps}`), plain));
          const check = 'cmp a.log b.log && cmp a.db b.db && sqlite3 a.db "PRAGMA integrity_check"';
          expect(await shell(`cd /home && ${check}`, plain)).toBe('ok\n');
          process.stderr.write(`${steps} transfers: output, journal and database are equal\n`);
        },
        LONG_MS + 300_000,
      );
    });

  test('signals, sockets and mappings behave as for any process', async () => {
    await upload('/bin/posix', await compile('posix'));
    for (const part of ['signals', 'sockets', 'mappings'])
      expect(`${part}: ${(await outputOf(await start('/bin/posix', [part]))).text}`).toBe(`${part}: ok\n`);
  }, 120_000);

  test('a log that outgrows its bound is replaced by checkpoints', async () => {
    await upload('/bin/watcher', assemble(CLOCK_WATCHER));
    const before = drvm.events.length;
    expect(await outputOf(await start('/bin/watcher', []))).toMatchObject({
      text: 'done\n',
      exit: { exitCode: 0 },
    });
    expect(drvm.events.slice(before).filter(({ text }) => text.includes('its backup needs'))).toEqual([]);
  }, 120_000);

  test('what has no backup is refused, and the user is told why', async () => {
    const device = `/dev/host/${nameOf(await steadyPrimary())}/zero`;
    expect(await shell(`head -c 3 ${device} | wc -c`, {})).toMatch(/^\s*3\n$/);
    expect(await shell(`head -c 3 ${device}`)).toMatch(/not supported/i);
    await expect(start('/bin/cat', [], { replicate: true, stdinPath: device })).rejects.toThrow(
      /a device of a host/,
    );
    await upload('/bin/receiver', assemble(RECEIVER));
    expect((await outputOf(await start('/bin/receiver', []))).exit).toMatchObject({ exitCode: 95 });
    for (const text of ['cannot open a device of a host', 'cannot exchange messages'])
      await until(text, async () => drvm.events.some((event) => event.text.includes(text)));
  }, 120_000);

  test('without memory for a backup a start is refused, and a running process goes on and is protected again', async () => {
    await steadyPrimary();
    const sleeper = (pages: number) =>
      assemble(`(module (import "dvos" "pause" (func $pause (result i32))) (memory (export "memory") ${pages})
        (func (export "_start") (drop (call $pause))))`);
    await upload('/bin/ballast', sleeper(5_500));
    await upload('/bin/large', sleeper(2_000));
    const ballast = (index: number) => start('/bin/ballast', [], { node: nameOf(index) });
    const kill = async (pid: number) => {
      await drvm.call('process.kill', { pid, signal: 'KILL' }, { at });
      await drvm.call('process.wait', { pid }, { at });
    };
    const ballasts = [await ballast(1), await ballast(2)];
    await expect(start('/bin/large', [], { replicate: true, node: 'node1' })).rejects.toThrow(
      /cannot be replicated: node\d: its backup needs 126 MiB/,
    );
    const pid = await start('/bin/sh', ['-c', 'exec /bin/large'], { replicate: true, node: 'node1' });
    await until('it is unprotected', async () =>
      drvm.events.some((event) => event.kind === 'process.unprotected' && event.pid === pid),
    );
    await kill(ballasts[0]!);
    expect((await protectedRow(pid)).replication).toEqual({ state: 'protected', backupNode: 'node2' });
    expect((await guestMemory())[1]).toBeGreaterThan(125 * 2 ** 20);
    await kill(ballasts[1]!);
    await kill(pid);
  }, 120_000);

  test('a process whose two copies are lost ends, and says so', async () => {
    await upload('/bin/walker', walker({ mib: 1, lines: 3, rounds: 10, sleepMs: 10 }));
    const primary = await steadyPrimary();
    const own = (primary + 1) % 3;
    const other = (primary + 2) % 3;
    // Backups go to the nodes in turn, by pid.
    const { pid } = await until('a backup is not on the primary', async () => {
      const row = await protectedRow(await start('/bin/walker', [], { replicate: true, node: nameOf(own) }));
      return row.replication!.backupNode === nameOf(other) && row;
    });
    at = primary;
    drvm.signal(other, 'SIGSTOP');
    await drvm.kill(own);
    await drvm.kill(other);
    await steadyPrimary();
    const { reason } = await until('it has ended', () => drvm.call('process.wait', { pid }, { at }));
    expect(reason).toMatch(/node lost.*no backup/);
  }, 120_000);
});

test('a DRVM without replicas refuses to replicate', async () => {
  const drvm = await Drvm.start({ nodes: 1 });
  try {
    await expect(drvm.call('process.start', { program: '/bin/true', replicate: true })).rejects.toMatchObject(
      {
        code: 'InvalidInput',
        hint: expect.stringContaining('--replicas 2'),
      },
    );
  } finally {
    await drvm.stop();
  }
}, 60_000);
