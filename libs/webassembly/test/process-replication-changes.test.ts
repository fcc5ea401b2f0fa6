/** A DRVM with replicas changes under its replicated processes: they outgrow their slices, it is drained, suspended or copied. */
import { createHash } from 'node:crypto';
import { DVOS_MEMORY_MIB, type ProcessRow } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { BackupStore } from '../src/mol/process-replication/backup-store.js';
import { assemble } from './programs.js';

const MIB = 1_048_576;
const NODES = [0, 1, 2, 3];
const ROOT = [{ path: '/', as: '/' }];

/** For each size: asks for so many MiB more, writes to them, prints `+` (or `-` if refused), and waits for SIGUSR1. */
const grower = (...mibs: number[]): Uint8Array =>
  assemble(`(module
    (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
    (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
    (memory (export "memory") 1) (data (i32.const 0) "\\10\\00\\00\\00\\01")
    (table 3 funcref) (elem (i32.const 2) $release)
    (global $isReleased (mut i32) (i32.const 0))
    (func $release (param i32) (global.set $isReleased (i32.const 1)))
    (func $step (param $pages i32) (local $at i32)
      ;; The checkpoint that follows a signal is taken here, so the growth is in the log.
      (drop (call $write (i32.const 2) (i32.const 0) (i32.const 1) (i32.const 8)))
      (local.set $at (i32.shl (memory.grow (local.get $pages)) (i32.const 16)))
      (i32.store8 (i32.const 16) (select (i32.const 45) (i32.const 43) (i32.lt_s (local.get $at) (i32.const 0))))
      (loop $fill
        (if (i32.lt_u (local.get $at) (i32.shl (memory.size) (i32.const 16))) (then
          (i32.store (local.get $at) (i32.const 1))
          (local.set $at (i32.add (local.get $at) (i32.const 65536)))
          (br $fill))))
      (global.set $isReleased (i32.const 0))
      (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
      (i64.store (i32.const 1024) (i64.const 100000000))
      (loop $held
        (drop (call $poll (i32.const 1000) (i32.const 1100) (i32.const 1) (i32.const 1200)))
        (br_if $held (i32.eqz (global.get $isReleased)))))
    (func (export "_start")
      (drop (call $sigaction (i32.const 10) (i32.const 2)))
      ${mibs.map((mib) => `(call $step (i32.const ${mib * 16}))`).join(' ')}))`);

let drvm: Drvm;
/** A container that stays up. */
const at = 0;
const call: Drvm['call'] = (method, params, options) => drvm.call(method, params, { at, ...options });
const nameOf = (index: number): string => `node${index + 1}`;
const indexOf = (name: string): number => Number(name.slice(4)) - 1;
const primary = (): number => drvm.containers[at]!.status().home!.index;
const rowOf = async (pid: number): Promise<ProcessRow> =>
  (await call('process.list', {})).find((row) => row.pid === pid)!;
const eventsOf = (pid: number): string[] =>
  drvm.events.filter((event) => event.pid === pid).map(({ kind }) => kind);

/** Gives each node so many MiB for programs. */
async function setRoom(...mibs: number[]): Promise<void> {
  for (const index of NODES) await drvm.limit(index, { memoryMiB: DVOS_MEMORY_MIB + (mibs[index] ?? 256) });
}

/** The control plane shifts no memory meanwhile. */
async function until(isTrue: () => boolean | Promise<boolean>): Promise<void> {
  await drvm.until(async () => {
    const wanted = drvm.events.findLast(({ kind }) => kind === 'memory.wanted');
    if (wanted) await call('memory.answer', { id: String(wanted.data!.id), state: 'refused' });
    return isTrue();
  });
}

async function untilProtected(pid: number, isRight = (_row: ProcessRow) => true): Promise<ProcessRow> {
  let row!: ProcessRow;
  await until(async () => {
    row = await rowOf(pid);
    return row.replication?.state === 'protected' && isRight(row);
  });
  return row;
}

async function printed(pid: number): Promise<string> {
  let text = '';
  const onChunk = (params: unknown, body: Uint8Array) => {
    if ((params as { stream: string }).stream === 'stdout') text += Buffer.from(body);
  };
  await call('process.output', { pid }, { onChunk });
  return text;
}

/** The container stops, and its replicated processes go on elsewhere. It comes back when `meanwhile` has ended. */
async function without(index: number, meanwhile: () => Promise<unknown>): Promise<void> {
  expect(index).not.toBe(primary());
  await drvm.containers[index]!.stop(0);
  await meanwhile();
  drvm.containers[index] = await drvm.startContainer(index);
  await drvm.untilReady();
}

beforeAll(async () => {
  drvm = await Drvm.start({
    nodes: NODES.length,
    spec: { replication: { replicas: 2, founders: [0, 1, 2] } },
  });
}, 60_000);
afterAll(() => drvm?.stop());

describe('a replicated process that outgrows its slice', () => {
  let pid: number;

  async function start(node: string | null, ...mibs: number[]): Promise<ProcessRow> {
    await drvm.upload('/bin/grower', grower(...mibs));
    ({ pid } = await call('process.start', { program: '/bin/grower', node, replicate: true }));
    await until(async () => (await printed(pid)) !== '');
    return untilProtected(pid);
  }

  /** @returns all that it has printed after its next step */
  async function step(): Promise<string> {
    const before = await printed(pid);
    await call('process.kill', { pid, signal: 'USR1' });
    await until(async () => (await printed(pid)) !== before);
    return printed(pid);
  }

  afterEach(async () => {
    await call('process.kill', { pid, signal: 'KILL' });
    await call('process.wait', { pid });
    await drvm.until(() => drvm.containers.every((each) => each.status().guestMemoryBytes < MIB));
    await setRoom();
  });

  test('moves to the node of its backup, and stays protected', async () => {
    await setRoom(1, 1, 200, 100);
    const { node, replication } = await start(null, 20, 20);
    expect([node, replication!.backupNode]).toEqual(['node3', 'node4']);
    await setRoom(1, 60, 45, 90);
    expect(await step()).toBe('++');
    await untilProtected(pid, (row) => row.node === 'node4');
    expect(eventsOf(pid)).not.toContain('process.unprotected');
  });

  test('gives up its backup rather than be refused memory', async () => {
    await setRoom(256, 50);
    await start('node2', 20, 20);
    expect(await step()).toBe('++');
    await until(() => eventsOf(pid).includes('process.unprotected'));
    expect(eventsOf(pid)).not.toContain('process.limited');
    await setRoom();
    await untilProtected(pid);
  });

  test('is refused the same memory again, at once, when it is recovered', async () => {
    await start('node4', 1, 2_000, 1);
    expect(await step()).toBe('+-');
    await without(3, () => untilProtected(pid, ({ node }) => node !== 'node4'));
    expect(await step()).toBe('+-+');
  });
});

describe('a replicated pipeline', () => {
  const LINES = 20_000;
  const half = Array.from({ length: LINES }, (_, line) => `${line + 1}\n`).join('');
  const SUM = `${createHash('sha256').update(half).update(half).digest('hex')}  -\n`;

  /** Its pipes are in use until `finish`. @returns the shell, and the process that adds up */
  async function start(): Promise<{ pid: number; summer: number }> {
    const script = `(seq ${LINES}; touch /half; until [ -e /go ]; do sleep 0.2; done; seq ${LINES}) | cat | on node4 sha256sum`;
    const { pid } = await call('process.start', {
      program: '/bin/sh',
      args: ['-c', script],
      env: { PATH: '/bin' },
      directories: ROOT,
      node: 'node4',
      replicate: true,
    });
    const findSummer = async () =>
      (await call('process.list', {})).find(({ command }) => command === 'sha256sum');
    await until(async () => (await call('file.list', { path: '/' })).some(({ path }) => path === '/half'));
    await until(async () => (await findSummer()) !== undefined);
    return { pid, summer: (await findSummer())!.pid };
  }

  const untilAll = (isRight: (row: ProcessRow) => boolean) =>
    until(async () =>
      (await call('process.list', {})).every(
        (row) => row.state === 'zombie' || (row.replication?.state === 'protected' && isRight(row)),
      ),
    );

  async function finish(pid: number): Promise<void> {
    await call('file.write', { path: '/go' });
    expect(await drvm.outputOf(pid, at)).toMatchObject({ stdout: SUM, stderr: '', exit: { exitCode: 0 } });
    for (const path of ['/go', '/half']) await call('file.remove', { path });
  }

  async function setClosed(index: number, isClosed: boolean): Promise<void> {
    drvm.peers[index]!.isClosed = isClosed;
    await setRoom();
  }

  test('leaves nothing on nodes that are drained, and survives a loss afterwards', async () => {
    const { pid, summer } = await start();
    for (const drained of [3, 2]) {
      await setClosed(drained, true);
      await until(async () => {
        const left = (await call('process.list', {})).filter(({ node }) => node === nameOf(drained));
        for (const { pid } of left)
          await call('process.migrate', {
            pid,
            to: 'node2',
            requestKey: `${pid} ${performance.now()}`,
          }).catch(() => undefined);
        return left.length === 0;
      });
      await drvm.until(() => drvm.containers[drained]!.status().guestMemoryBytes === 0);
    }
    for (const drained of [3, 2]) await setClosed(drained, false);
    await untilAll(() => true);
    const { node } = await rowOf(summer);
    await without(indexOf(node), () => untilProtected(summer, (row) => row.node !== node));
    await finish(pid);
  }, 120_000);

  test('is protected again after a resume, and survives a loss afterwards', async () => {
    const { pid, summer } = await start();
    await untilAll(() => true);
    await call('system.suspend', { timeoutMs: 60_000 }, { at: primary() });
    await drvm.powerOff();
    await drvm.powerOn();
    await drvm.untilReady();
    await untilAll(() => true);
    const { node } = await rowOf(summer);
    await without(indexOf(node), () => untilProtected(summer, (row) => row.node !== node));
    await finish(pid);
  }, 120_000);
});

test('on the primary, a write after a reading of the clock seldom needs a chunk for the backup', async () => {
  const WRITES = 170;
  const program = `(module
    (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
    (memory (export "memory") 1) (data (i32.const 0) "\\10\\00\\00\\00\\01")
    (func (export "_start") (local $i i32)
      (loop $again
        (drop (call $clock (i32.const 1) (i64.const 0) (i32.const 32)))
        (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
        (br_if $again (i32.lt_u (local.tee $i (i32.add (local.get $i) (i32.const 1))) (i32.const ${WRITES}))))))`;
  await drvm.upload('/bin/stamps', assemble(program));
  await until(() => drvm.containers[primary()]!.status().followers!.indexes.length === 1);
  const chunks = jest.spyOn(BackupStore.prototype, 'chunk');
  try {
    const { pid } = await call('process.start', {
      program: '/bin/stamps',
      node: nameOf(primary()),
      replicate: true,
    });
    expect((await drvm.outputOf(pid)).stdout).toHaveLength(WRITES);
    expect(chunks.mock.calls.length).toBeLessThan(WRITES / 4);
  } finally {
    chunks.mockRestore();
  }
}, 120_000);

test('a new replica stays in sync when a device of a host is opened', async () => {
  const followers = () => drvm.containers[primary()]!.status().followers!.indexes;
  await drvm.give(0, [{ key: 'character:zero', name: 'zero', path: '/dev/zero' }]);
  await until(() => drvm.events.some(({ kind }) => kind === 'device.plugged') && followers().length === 1);
  const [former] = followers();
  await without(former!, () => until(() => followers().some((index) => index !== former)));
  const errors = jest.spyOn(console, 'error');
  try {
    expect(await drvm.runScript('head -c 3 /dev/host/node1/zero | wc -c')).toBe('3');
    expect(errors.mock.calls.join()).not.toContain('out of sync');
  } finally {
    errors.mockRestore();
  }
}, 120_000);

test('the primary can be copied or moved while replicated scripts start commands without a pause', async () => {
  const script =
    'for i in 1 2 3 4 5 6; do until [ -e /enough ]; do /bin/true; done & done; touch /began; wait';
  const { pid } = await call('process.start', {
    program: '/bin/sh',
    args: ['-c', script],
    directories: ROOT,
    replicate: true,
  });
  await until(async () => (await call('file.list', { path: '/' })).some(({ path }) => path === '/began'));
  const to = (primary() + 1) % NODES.length;
  expect(await call('home.move', { to, requestKey: 'busy' }, { at: primary() })).toMatchObject({ home: to });
  await call('file.write', { path: '/enough' }, { at: to });
  expect(await drvm.outputOf(pid, to)).toMatchObject({ stderr: '', exit: { exitCode: 0 } });
}, 120_000);
