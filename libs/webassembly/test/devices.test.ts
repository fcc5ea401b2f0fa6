import { execFileSync } from 'node:child_process';
import {
  closeSync,
  constants,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  symlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DeviceBackEnd } from '@drvs/drvmm-core';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { assemble } from './programs.js';

const ENODEV = 43;
const SENSOR = 'dev/host/node2/sensor';
const PRINTER = 'dev/host/node2/printer';
const DISK_BYTES = 1024 * 1024;

/**
 * Copies from the device `from` to `to` (a device, or its standard output where it is null) until either fails; then it
 * ends with the WASI errno as its exit code. With `polls` it waits in poll_oneoff, for a minute at most, and reads without
 * waiting.
 */
function copier(from: string, to: string | null, polls = false): Uint8Array {
  const flags = polls ? 4 : 0;
  return assemble(`(module
    (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "path_open"
      (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
    (memory (export "memory") 1)
    (data (i32.const 256) "${from}")
    (data (i32.const 512) "${to ?? ''}")
    (func $must (param $errno i32) (if (local.get $errno) (then (call $exit (local.get $errno)))))
    (func $opened (param $path i32) (param $length i32) (param $flags i32) (result i32)
      (call $must (call $open (i32.const 3) (i32.const 0) (local.get $path) (local.get $length)
        (i32.const 0) (i64.const 0x1fffffff) (i64.const 0) (local.get $flags) (i32.const 96)))
      (i32.load (i32.const 96)))
    (func (export "_start") (local $from i32) (local $to i32)
      (local.set $from (call $opened (i32.const 256) (i32.const ${from.length}) (i32.const ${flags})))
      (local.set $to ${to === null ? '(i32.const 1)' : `(call $opened (i32.const 512) (i32.const ${to.length}) (i32.const 0))`})
      (loop $next
        ${
          polls
            ? `(i32.store8 (i32.const 1008) (i32.const 1))
        (i32.store (i32.const 1016) (local.get $from))
        (i32.store (i32.const 1064) (i32.const 1))
        (i64.store (i32.const 1072) (i64.const 60000000000))
        (call $must (call $poll (i32.const 1000) (i32.const 1200) (i32.const 2) (i32.const 1400)))`
            : ''
        }
        (i32.store (i32.const 0) (i32.const 4096))
        (i32.store (i32.const 4) (i32.const 64))
        (call $must (call $read (local.get $from) (i32.const 0) (i32.const 1) (i32.const 8)))
        (i32.store (i32.const 4) (i32.load (i32.const 8)))
        (call $must (call $write (local.get $to) (i32.const 0) (i32.const 1) (i32.const 8)))
        (br $next))))`);
}

describe('devices of a host in a DRVM over three nodes', () => {
  let drvm: Drvm;
  let folder: string;
  /** The host's ends of the two: it writes what the sensor says, and reads what is printed. */
  const ends = { sensor: -1, printer: -1 };
  const devices = () =>
    (['sensor', 'printer'] as const).map((name) => ({
      key: `character:${name}`,
      name,
      path: join(folder, name),
    }));

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'drvs-devices-'));
    for (const name of ['sensor', 'printer'] as const) {
      execFileSync('mkfifo', [join(folder, name)]);
      ends[name] = openSync(join(folder, name), constants.O_RDWR | constants.O_NONBLOCK);
    }
    writeFileSync(join(folder, 'disk'), new Uint8Array(DISK_BYTES));
    drvm = await Drvm.start({ nodes: 3, lostAfterMs: 30_000 });
    await drvm.upload('/bin/copy', copier(SENSOR, null));
    await drvm.upload('/bin/poll', copier(SENSOR, PRINTER, true));
  }, 60_000);

  afterAll(async () => {
    await drvm?.stop();
    for (const fd of Object.values(ends)) if (fd >= 0) closeSync(fd);
    rmSync(folder, { recursive: true, force: true });
  });

  const start = async (program: string, node: string): Promise<number> =>
    (await drvm.call('process.start', { program, node })).pid;
  const seen = async (pid: number): Promise<string> => {
    const pieces: Buffer[] = [];
    await drvm.call(
      'process.output',
      { pid },
      { onChunk: (_chunk, body) => void pieces.push(Buffer.from(body)) },
    );
    return Buffer.concat(pieces).toString();
  };
  const says = (text: string): void => void writeSync(ends.sensor, text);
  const printed = (): string => {
    const bytes = Buffer.alloc(4096);
    try {
      return bytes.toString('utf8', 0, readSync(ends.printer, bytes));
    } catch {
      return '';
    }
  };
  const shell = async (script: string): Promise<string> => {
    const { pid } = await drvm.call('process.start', {
      program: '/bin/sh',
      args: ['-c', script],
      node: 'node3',
    });
    const { stdout, stderr } = await drvm.outputOf(pid);
    return stdout + stderr;
  };
  const names = async (): Promise<string[]> => {
    try {
      return (await drvm.call('file.list', { path: '/dev/host/node2' }, { at: 2 })).map(({ path }) => path);
    } catch {
      return [];
    }
  };

  test('one that is not given is not there, and comes while the DRVM runs', async () => {
    expect(await drvm.call('process.wait', { pid: await start('/bin/copy', 'node3') })).toMatchObject({
      exitCode: 44,
    });
    await drvm.give(1, devices());
    await drvm.until(async () => (await names()).length === 2);
    expect(await names()).toEqual(['/dev/host/node2/printer', '/dev/host/node2/sensor']);
    expect(drvm.events.filter(({ kind }) => kind === 'device.plugged').map(({ text }) => text)).toContain(
      '/dev/host/node2/sensor is there',
    );
  }, 60_000);

  test('a program on another node reads it, moves, its home moves, and it is told when the device is taken away', async () => {
    const pid = await start('/bin/copy', 'node3');
    let expected = '';
    const expectSaid = async (text: string): Promise<void> => {
      says(text);
      expected += text;
      await drvm.until(async () => (await seen(pid)) === expected);
    };
    await expectSaid('first\n');
    await drvm.call('process.migrate', { pid, to: 'node1', requestKey: 'to-home' });
    await expectSaid('second\n');
    await drvm.call('process.migrate', { pid, to: 'node2', requestKey: 'to-device' });
    await expectSaid('third\n');
    await drvm.call('process.migrate', { pid, to: 'node3', requestKey: 'and-back' });
    for (const [round, to] of [2, 1, 0].entries()) {
      await drvm.call('home.move', { to, requestKey: `home-${round}` });
      await expectSaid(`home is ${to}\n`);
    }
    await drvm.give(1, devices().slice(1));
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: ENODEV });
    expect(await seen(pid)).toBe(expected);
    expect(await names()).toEqual(['/dev/host/node2/printer']);
    await drvm.give(1, devices());
    await drvm.until(async () => (await names()).length === 2);
  }, 120_000);

  test('its driver crashes and begins anew: who has it open is told, and may open it again', async () => {
    const { request, hasRead } = DeviceBackEnd.prototype;
    const pid = await start('/bin/copy', 'node3');
    says('before\n');
    await drvm.until(async () => (await seen(pid)) === 'before\n');
    const log = console.error;
    console.error = () => {};
    const crash = () => {
      DeviceBackEnd.prototype.request = request;
      throw new TypeError('a fault was injected');
    };
    // It crashes at the request after the one that gets the next line.
    DeviceBackEnd.prototype.hasRead = function (id, outcome) {
      hasRead.call(this, id, outcome);
      if (typeof outcome !== 'number') Object.assign(DeviceBackEnd.prototype, { hasRead, request: crash });
    };
    says('at the fault\n');
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: ENODEV });
    console.error = log;
    expect(await seen(pid)).toBe('before\nat the fault\n');
    await drvm.until(async () => (await names()).length === 2);
    const again = await start('/bin/copy', 'node3');
    says('after\n');
    await drvm.until(async () => (await seen(again)) === 'after\n');
    await drvm.give(1, []);
    expect(await drvm.call('process.wait', { pid: again })).toMatchObject({ exitCode: ENODEV });
    await drvm.give(1, devices());
    await drvm.until(async () => (await names()).length === 2);
  }, 60_000);

  test('programs poll it and write another one; nothing is lost or done twice while home moves', async () => {
    const pid = await start('/bin/poll', 'node3');
    const lines = Array.from({ length: 60 }, (_, i) => `line ${i}\n`);
    let got = '';
    const moves = (async () => {
      for (const [round, to] of [1, 2, 0].entries())
        await drvm.call('home.move', { to, requestKey: `poll-${round}` });
    })();
    for (const line of lines) {
      says(line);
      await drvm.until(() => {
        got += printed();
        return got.endsWith(line);
      });
    }
    await moves;
    expect(got).toBe(lines.join(''));
    await drvm.give(1, []);
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: ENODEV });
  }, 120_000);

  test('a disk of one node is a file of fixed size on all others, also while home moves', async () => {
    const path = join(folder, 'disk');
    await drvm.give(1, [{ key: 'block:disk', name: 'disk', path, diskBytes: DISK_BYTES }]);
    await drvm.until(async () => (await names()).length === 1);
    const content = Uint8Array.from({ length: DISK_BYTES }, (_, i) => (i * 31 + (i >> 9)) & 255);
    await drvm.upload('/tmp/content', content);
    const copying = shell('cat /tmp/content > /dev/host/node2/disk && echo written');
    for (const [round, to] of [1, 2, 0].entries())
      await drvm.call('home.move', { to, requestKey: `disk-${round}` });
    expect(await copying).toBe('written\n');
    expect(Buffer.compare(readFileSync(path), content)).toBe(0);
    expect(await shell('cmp /tmp/content /dev/host/node2/disk && wc -c < /dev/host/node2/disk')).toBe(
      `${DISK_BYTES}\n`,
    );
    // Its bytes go to a disk of node 3 while they are being written anew, and the file stays where it was.
    const spare = join(folder, 'spare');
    writeFileSync(spare, new Uint8Array(DISK_BYTES));
    await drvm.give(2, [{ key: 'block:spare', name: 'spare', path: spare, diskBytes: DISK_BYTES }]);
    await drvm.until(async () => (await drvm.call('file.list', { path: '/dev/host' })).length === 2);
    const anew = content.toReversed();
    await drvm.upload('/tmp/anew', anew);
    const writing = shell('cat /tmp/anew > /dev/host/node2/disk && echo written');
    const move = { from: 'node2/disk', to: 'node3/spare' };
    await drvm.until(async () => (await drvm.call('device.move', move)).isDone);
    expect(await writing).toBe('written\n');
    await drvm.give(1, []);
    expect(await shell('cmp /tmp/anew /dev/host/node2/disk')).toBe('');
    expect(Buffer.compare(readFileSync(spare), anew)).toBe(0);
    expect(await shell('echo more >> /dev/host/node2/disk')).toMatch(/No space left/);
    await drvm.give(2, []);
  }, 120_000);

  test('a character device moves to another node under a reader that waits', async () => {
    const [sensor, spare] = devices();
    await drvm.give(1, [sensor!]);
    await drvm.give(2, [spare!]);
    await drvm.until(async () => (await shell(`ls /${SENSOR} /dev/host/node3/printer > /dev/null`)) === '');
    const pid = await start('/bin/copy', 'node1');
    says('old\n');
    await drvm.until(async () => (await seen(pid)) === 'old\n');
    await drvm.until(
      async () => (await drvm.call('device.move', { from: 'node2/sensor', to: 'node3/printer' })).isDone,
    );
    await drvm.give(1, []);
    writeSync(ends.printer, 'new\n');
    await drvm.until(async () => (await seen(pid)) === 'old\nnew\n');
    await drvm.give(2, []);
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: ENODEV });
  }, 120_000);

  test('a folder of one node is read on all others, while programs and home move, and neither left nor changed', async () => {
    const shared = join(folder, 'shared');
    mkdirSync(join(shared, 'deep/er'), { recursive: true });
    writeFileSync(join(folder, 'secret'), 'secret\n');
    const content = Uint8Array.from({ length: DISK_BYTES }, (_, i) => (i * 17 + (i >> 8)) & 255);
    writeFileSync(join(shared, 'deep/er/content'), content);
    writeFileSync(join(shared, 'text'), 'first\n');
    symlinkSync('deep/er/content', join(shared, 'within'));
    symlinkSync('../secret', join(shared, 'out'));
    symlinkSync(join(folder, 'secret'), join(shared, 'far'));
    await drvm.give(1, [{ key: 'folder:shared', name: 'shared', path: shared, isFolder: true }]);
    await drvm.until(async () => (await names()).length === 1);
    await drvm.upload('/tmp/content', content);
    const at = '/dev/host/node2/shared';

    expect(await shell(`cd ${at}; ls; find . -type f | sort; cat text; cmp within /tmp/content`)).toBe(
      'deep\nfar\nout\ntext\nwithin\n./deep/er/content\n./text\nfirst\n',
    );
    for (const link of ['out', 'far'])
      expect(await shell(`cat ${at}/${link}`)).toMatch(/No such file|Permission denied/);
    for (const change of [
      'echo x > new',
      'echo x > text',
      'echo x >> text',
      'rm text',
      'mkdir new',
      'mv text new',
      'ln /tmp/content new',
    ])
      expect([change, await shell(`cd ${at}; ${change}`)]).toEqual([
        change,
        expect.stringMatching(/Read-only/),
      ]);

    const { pid } = await drvm.call('process.start', {
      program: '/bin/sh',
      args: [
        '-c',
        `exec 4< ${at}/text; while cmp ${at}/within /tmp/content || exit 1; [ ! -e /tmp/enough ]; do :; done; cat <&4`,
      ],
      node: 'node3',
    });
    const ended = drvm.outputOf(pid);
    for (const [round, to] of ['node1', 'node2', 'node3'].entries()) {
      await drvm.call('process.migrate', { pid, to, requestKey: `folder-${round}` });
      await drvm.call('home.move', { to: (round + 1) % 3, requestKey: `folder-home-${round}` });
    }
    await drvm.call('file.write', { path: '/tmp/enough' });
    expect(await ended).toMatchObject({ stdout: 'first\n', stderr: '', exit: { exitCode: 0 } });

    // What the host changes is seen within a moment.
    writeFileSync(join(shared, 'later'), 'second\n');
    await drvm.until(async () => (await shell(`cat ${at}/later`)) === 'second\n');
    await drvm.give(1, []);
    await drvm.until(async () => (await names()).length === 0);
    expect(await shell(`ls ${at}`)).toMatch(/No such file/);
  }, 120_000);
});
