// What every kind of DVOS must do, and that it does exactly what its capabilities declare.
import { randomUUID } from 'node:crypto';
import { capabilitiesOf, DvosKind } from '@drvs/contracts';
import { DVOS_DRIVERS, fingerprintHost } from '@drvs/dvos';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from './drvm.js';
import { assemble } from './programs.js';

/** By program format: `echo` copies four bytes from its input to its output and exits with 7; `spin` never ends. */
const PROGRAMS = {
  '.wasm': () => ({
    echo: assemble(`(module
      (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
      (memory (export "memory") 1)
      (data (i32.const 0) "\\40\\00\\00\\00\\04\\00\\00\\00")
      (func (export "_start")
        (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 32)))
        (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 32)))
        (call $exit (i32.const 7))))`),
    spin: assemble('(module (memory (export "memory") 1) (func (export "_start") (loop $on (br $on))))'),
  }),
};

/** `linux` needs an agent that runs as root: see test/e2e/linux-cluster.test.ts. */
const IN_PROCESS_KINDS = DvosKind.options.filter((kind) => kind !== 'linux');

describe.each(IN_PROCESS_KINDS)('the %s DVOS', (dvos) => {
  const capabilities = capabilitiesOf(dvos);
  const programs = PROGRAMS[capabilities.programFormat.extension]();
  const unsupported = { code: 'StateConflict', hint: expect.stringContaining('--dvos') };
  let drvm: Drvm;

  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 2, dvos, lostAfterMs: 60_000 });
    await drvm.upload('/echo', programs.echo);
    await drvm.upload('/spin', programs.spin);
    await drvm.upload('/input', Buffer.from('ping'));
  }, 60_000);
  afterAll(async () => drvm?.stop());

  async function spin(): Promise<number> {
    const { pid } = await drvm.call('process.start', { program: '/spin', node: 'node2' });
    await drvm.until(() => drvm.containers[1].status().processes === 1);
    return pid;
  }

  async function kill(pid: number): Promise<void> {
    await drvm.call('process.kill', { pid, signal: 'KILL' });
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 137, signal: 'SIGKILL' });
    await drvm.until(() => drvm.containers.every((container) => container.status().processes === 0));
  }

  test('finds this host usable, and is launched with a heap within its slice', () => {
    expect(fingerprintHost()).toContain(`dvos:${dvos}`);
    const { nodeFlags } = DVOS_DRIVERS[dvos].launch({
      cpuMilli: 1000,
      memoryMiB: 300,
      diskGiB: 1,
      networkMbps: 0,
    });
    expect(Number(/--max-old-space-size=(\d+)/.exec(nodeFlags.join(' '))[1])).toBeLessThan(300);
  });

  test('reports its links and its primary, and rejects invalid parameters', async () => {
    expect(await drvm.call('container.status', {}, { at: 1 })).toMatchObject({
      state: 'running',
      isReady: true,
      links: [{ index: 0, state: 'up' }],
      home: { index: 0 },
    });
    await expect(drvm.call('process.wait', { pid: 'x' })).rejects.toMatchObject({ code: 'InvalidInput' });
  });

  test('has the same files through every container', async () => {
    await drvm.call('file.write', { path: '/a/one', parents: true }, { at: 1, body: Buffer.from('text') });
    await drvm.call('file.rename', { from: '/a/one', to: '/a/two' });
    expect(String(await drvm.read('/a/two', 1))).toBe('text');
    await drvm.call('file.remove', { path: '/a', recursive: true }, { at: 1 });
    await expect(drvm.call('file.stat', { path: '/a' })).rejects.toMatchObject({ code: 'NotFound' });
  });

  test('exports its files', async () => {
    const session = randomUUID();
    const { files } = await drvm.call('archive.beginExport', { session }, { at: 1 });
    expect(files).toBeGreaterThanOrEqual(3);
    await drvm.call('archive.endExport', { session });
  });

  test('runs a program of its format once per request key, and keeps its output and exit code', async () => {
    expect(Buffer.from(programs.echo).toString('latin1').startsWith(capabilities.programFormat.magic)).toBe(
      true,
    );
    const start = { program: '/echo', stdinPath: '/input', node: 'node2', requestKey: 'once' };
    const { pid } = await drvm.call('process.start', start);
    expect(await drvm.call('process.start', start, { at: 1 })).toMatchObject({ pid });
    expect(await drvm.outputOf(pid, 1)).toMatchObject({ stdout: 'ping', exit: { exitCode: 7 } });
    expect(await drvm.call('process.listEnded', { limit: 1 })).toMatchObject([{ pid, exitCode: 7 }]);
  });

  test('lists and kills a program, and migrates it if it declares migration', async () => {
    const pid = await spin();
    expect(await drvm.call('process.list', {})).toMatchObject([{ pid, node: 'node2' }]);
    const moving = drvm.call('process.migrate', { pid, to: 'node1', requestKey: 'move' });
    if (capabilities.migration) expect(await moving).toMatchObject({ from: 'node2', to: 'node1' });
    else await expect(moving).rejects.toMatchObject(unsupported);
    await kill(pid);
  });

  test('streams input if it declares that', async () => {
    const { streamedInput } = capabilities;
    const { pid } = await drvm.call('process.start', { program: '/echo', attach: { stdin: streamedInput } });
    const sending = drvm.call('process.input', { pid, offset: 0, end: true }, { body: Buffer.from('pong') });
    if (!streamedInput) return expect(sending).rejects.toMatchObject(unsupported);
    await sending;
    expect((await drvm.outputOf(pid)).stdout).toBe('pong');
  });

  test('opens consoles if it declares them', async () => {
    const opening = drvm.call('console.open', { command: ['/spin'] });
    if (!capabilities.consoles) return expect(opening).rejects.toMatchObject(unsupported);
    const { pid } = await opening;
    expect(await drvm.call('console.list', {})).toMatchObject([{ pid }]);
    await kill(pid);
  });

  test('takes snapshots if it declares them', async () => {
    const taking = drvm.call('file.makeDirectory', { path: '/.snapshots/first', parents: true });
    if (!capabilities.snapshots) return expect(taking).rejects.toThrow();
    await taking;
    await drvm.upload('/input', Buffer.from('later'));
    expect(String(await drvm.read('/.snapshots/first/input'))).toBe('ping');
  });

  test('moves its primary while it runs if it declares switchover', async () => {
    const moving = drvm.call('home.move', { to: 1, requestKey: 'switchover' });
    if (capabilities.switchover) expect(await moving).toMatchObject({ home: 1 });
    else await expect(moving).rejects.toMatchObject({ code: 'StateConflict' });
    expect(await drvm.read('/echo', 1)).toEqual(Buffer.from(programs.echo));
  });
});
