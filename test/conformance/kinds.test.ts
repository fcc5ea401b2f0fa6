// What every kind of DVOS must do, and that it does exactly what its capabilities declare.

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { capabilitiesOf, DvosKind } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { DVOS_DRIVERS, fingerprintHost } from '../../apps/node-agent/src/kinds.js';
import { assemble } from '../../libs/webassembly/test/programs.js';
import { labDescribe } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { AgentDrvm, SLOW_MS } from './agent-drvm.js';
import { Drvm } from './drvm.js';

jest.setTimeout(SLOW_MS);

const WASM = {
  describeKind: describe,
  start: (dvos) => Drvm.start({ nodes: 2, dvos, lostAfterMs: 60_000 }),
  programs: () => ({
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

const NATIVE = {
  programs: () => ({ echo: readFileSync('/bin/sh'), spin: Buffer.from('#!/bin/sh\nexec sleep 3000\n') }),
  args: ['-c', 'head -c 4; exit 7'],
};

/** An emulated guest's boot and the export of its disk take too long for CI. */
const describeGuests = (title, define) =>
  labDescribe(title, () => describeWith('qemu')('with QEMU', () => describeAsRoot('as root', define)));

/**
 * How each kind gets a DRVM of two nodes, and its two programs: `echo` copies four bytes from its input to its output and exits
 * with 7; `spin` never ends. `echo` is run with `args`.
 */
const KINDS = {
  mol: WASM,
  batch: WASM,
  linux: { ...NATIVE, describeKind: describeAsRoot, start: () => AgentDrvm.linux(2) },
  vm: { ...NATIVE, describeKind: describeGuests, start: () => AgentDrvm.vm(2) },
};

test('every kind is tested here', () => {
  expect(Object.keys(KINDS).sort()).toEqual(DvosKind.options.toSorted());
});

for (const [dvos, kind] of Object.entries(KINDS))
  kind.describeKind(`the ${dvos} DVOS`, () => conformanceTests(dvos, kind));

function conformanceTests(dvos, { start: startDrvm, programs: programsOf, args }) {
  const capabilities = capabilitiesOf(dvos);
  const { guests } = capabilities;
  /** Where programs start. With guests, they are on no node of their own. */
  const place = guests ? 'guest1' : 'node2';
  const pathOf = (path) => posix.join(capabilities.filesRoot, path);
  const programs = programsOf();
  const unsupported = { code: 'StateConflict', hint: expect.stringContaining('--dvos') };
  let drvm: Drvm;

  beforeAll(async () => {
    drvm = await startDrvm(dvos);
    await drvm.upload(pathOf('echo'), programs.echo);
    await drvm.upload(pathOf('spin'), programs.spin);
    await drvm.upload(pathOf('input'), Buffer.from('ping'));
  });
  afterAll(async () => drvm?.stop());

  const processesOn = async (index) => (await drvm.call('container.status', {}, { at: index })).processes;
  /** Slices count a guest and its remote memory instead of its programs, and `ps` lists these two first. */
  const guestParts = guests ? 2 : 0;
  const listPrograms = async () => (await drvm.call('process.list', {})).slice(guestParts);

  async function spin(): Promise<number> {
    const { pid } = await drvm.call('process.start', { program: pathOf('spin'), node: place });
    if (!guests) await drvm.until(async () => (await processesOn(1)) === 1);
    return pid;
  }

  async function kill(pid: number): Promise<void> {
    await drvm.call('process.kill', { pid, signal: 'KILL' });
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 137, signal: 'SIGKILL' });
    await drvm.until(async () => (await processesOn(0)) + (await processesOn(1)) === guestParts);
    expect(await listPrograms()).toEqual([]);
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
    await drvm.call(
      'file.write',
      { path: pathOf('a/one'), parents: true },
      { at: 1, body: Buffer.from('text') },
    );
    await drvm.call('file.write', { path: pathOf('a/other') }, { body: Buffer.from('other') });
    await drvm.call('file.rename', { from: pathOf('a/one'), to: pathOf('a/two'), noReplace: true });
    await expect(
      drvm.call('file.rename', { from: pathOf('a/other'), to: pathOf('a/two'), noReplace: true }),
    ).rejects.toMatchObject({ code: 'AlreadyExists' });
    expect(String(await drvm.read(pathOf('a/two'), 1))).toBe('text');
    await drvm.call('file.remove', { path: pathOf('a'), recursive: true }, { at: 1 });
    await expect(drvm.call('file.stat', { path: pathOf('a') })).rejects.toMatchObject({ code: 'NotFound' });
  });

  test('exports its files, or the disks of its guests', async () => {
    const session = randomUUID();
    const begin = () => drvm.call('archive.beginExport', { session }, { at: 1 });
    let begun = await begin();
    while (begun.isPreparing) begun = await begin();
    const { files, isEstimate } = begun;
    if (!isEstimate) expect(files).toBeGreaterThanOrEqual(3);
    const batches = [];
    for (let sequence = 0; batches.at(-1)?.length !== 0; sequence++) {
      const reply = await drvm.call('archive.read', { session, sequence });
      batches.push((reply.result ?? reply).pieces);
    }
    for (const name of guests ? ['guest1.qcow2'] : ['echo', 'spin', 'input'])
      expect(JSON.stringify(batches)).toContain(`${name}"`);
    await drvm.call('archive.endExport', { session });
  });

  test('runs a program of its format once per request key, and keeps its output and exit code', async () => {
    expect(Buffer.from(programs.echo).toString('latin1').startsWith(capabilities.programFormat.magic)).toBe(
      true,
    );
    const start = {
      program: pathOf('echo'),
      args,
      stdinPath: pathOf('input'),
      node: place,
      requestKey: 'once',
    };
    const { pid } = await drvm.call('process.start', start);
    expect(await drvm.call('process.start', start, { at: 1 })).toMatchObject({ pid });
    expect(await drvm.outputOf(pid, 1)).toMatchObject({ stdout: 'ping', exit: { exitCode: 7 } });
    expect(await drvm.call('process.listEnded', { limit: 1 })).toMatchObject([{ pid, exitCode: 7 }]);
  });

  if (guests)
    test('lists and kills a program, and migrates it only with its guest', async () => {
      const pid = await spin();
      expect(await listPrograms()).toMatchObject([{ pid, node: 'node1/guest1' }]);
      const move = (pid) => drvm.call('process.migrate', { pid, to: 'node2', requestKey: `move ${pid}` });
      await expect(move(pid)).rejects.toMatchObject({ code: 'InvalidInput' });
      const [guest] = await drvm.call('process.list', {});
      // The guest and its remote memory fill both slices.
      await expect(move(guest.pid)).rejects.toMatchObject({ code: 'MigrationFailed' });
      await drvm.resize(1024);
      expect(await move(guest.pid)).toMatchObject({ from: 'node1', to: 'node2' });
      expect(await listPrograms()).toMatchObject([{ pid, node: 'node2/guest1' }]);
      await kill(pid);
    });
  else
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
    const { pid } = await drvm.call('process.start', {
      program: pathOf('echo'),
      args,
      attach: { stdin: streamedInput },
    });
    const sending = drvm.call('process.input', { pid, offset: 0, end: true }, { body: Buffer.from('pong') });
    if (!streamedInput) return expect(sending).rejects.toMatchObject(unsupported);
    await sending;
    expect((await drvm.outputOf(pid)).stdout).toBe('pong');
  });

  test('opens consoles if it declares them', async () => {
    const opening = drvm.call('console.open', { command: [pathOf('spin')] });
    if (!capabilities.consoles) return expect(opening).rejects.toMatchObject(unsupported);
    const { pid } = await opening;
    const serial = guests ? [{ command: 'serial console (guest1)' }] : [];
    expect(await drvm.call('console.list', {})).toMatchObject([{ pid }, ...serial]);
    await kill(pid);
  });

  if (capabilities.consoles)
    test('keeps an ended console for its first viewer, and then frees its number', async () => {
      const open = () =>
        drvm.call('console.open', { command: [pathOf('echo'), ...(args ?? [])], echo: false });
      const { console, pid } = await open();
      await drvm.call('console.input', { console }, { body: Buffer.from('abc\n') });
      await drvm.call('process.wait', { pid });
      expect(await drvm.call('console.list', {})).toContainEqual(expect.objectContaining({ console, pid }));
      let shown = '';
      const onChunk = (_, body) => {
        shown += Buffer.from(body);
      };
      const { exit } = await drvm.call('console.attach', { console, offset: 0 }, { at: 1, onChunk });
      expect([shown, exit.exitCode]).toEqual(['abc\n', 7]);
      const next = await open();
      expect(next.console).toBeLessThanOrEqual(console);
      await drvm.call('console.close', { console: next.console });
      await drvm.call('process.wait', { pid: next.pid });
      await expect(drvm.call('console.input', { console: next.console })).rejects.toMatchObject({
        code: 'NotFound',
      });
    });

  if (guests)
    test('takes and deletes snapshots of its disks', async () => {
      await drvm.call('guest.snapshot', { name: 'first', action: 'create' });
      expect(await drvm.call('guest.listSnapshots', {}, { at: 1 })).toEqual(['first']);
      await drvm.call('guest.snapshot', { name: 'first', action: 'delete' });
      expect(await drvm.call('guest.listSnapshots', {})).toEqual([]);
    });
  else
    test('takes snapshots if it declares them', async () => {
      const taking = drvm.call('file.makeDirectory', { path: '/.snapshots/first', parents: true });
      if (!capabilities.snapshots) return expect(taking).rejects.toThrow();
      await taking;
      await drvm.upload(pathOf('input'), Buffer.from('later'));
      expect(String(await drvm.read('/.snapshots/first/input'))).toBe('ping');
    });

  test('moves its primary while it runs if it declares switchover', async () => {
    const moving = drvm.call('home.move', { to: 1, requestKey: 'switchover' });
    if (capabilities.switchover) expect(await moving).toMatchObject({ home: 1 });
    else await expect(moving).rejects.toMatchObject({ code: 'StateConflict' });
    expect(await drvm.read(pathOf('echo'), 1)).toEqual(Buffer.from(programs.echo));
  });
}
