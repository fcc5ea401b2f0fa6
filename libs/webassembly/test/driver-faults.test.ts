import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ContainerEvent, ContainerMethod } from '@drvs/contracts';
import { type BlockDevice, DeviceBackEnd, DiskBackEnd } from '@drvs/drvmm-core';
import { MolContainer } from '@drvs/webassembly';
import { instrument } from '@drvs/webassembly/loader';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { scaled } from '../../../test/support/lab.js';
import { openHostDisk } from '../src/mol/devices/host-disk.js';
import { nobody, specAlone } from '../src/testing/alone.js';
import { assemble, unlessGone } from './programs.js';

/**
 * Rounds of one fault of each kind in each driver. `FAULTS=200 ./drvs test -- libs/webassembly/test/driver-faults` tells what the table of
 * docs/internals/faults.md says.
 */
const FAULTS = Number(process.env.FAULTS ?? scaled({ ci: 2, lab: 50 }));
const DISK_BYTES = 65_536;
const EIO = 29;
const ENODEV = 43;
const WRONG = 200;

type Prototype = Record<string, (...args: unknown[]) => unknown>;
const PATIENCE_MS = 200;
/** Damage that nobody has run into after so many requests is in nobody's way. */
const UNNOTICED_REQUESTS = 8;
const GARBAGE = [Number.NaN, null, -1, 'garbage', undefined];

const crash = () => {
  throw new TypeError('a fault was injected');
};
const nonsense = -777_777;

/** The next call of this method, of any instance, does something else. @returns whether it has been called */
function inject(prototype: object, method: string, fault: (work: () => unknown, args: unknown[]) => unknown) {
  const methods = prototype as Prototype;
  const work = methods[method]!;
  let isDone = false;
  methods[method] = function (this: unknown, ...args: unknown[]) {
    methods[method] = work;
    isDone = true;
    return fault(() => work.apply(this, args), args);
  };
  return () => isDone;
}

const folder = mkdtempSync(join(tmpdir(), 'drvs-driver-faults-'));
const events: ContainerEvent[] = [];
const gaveUp: string[] = [];
let container: MolContainer;
let hostDisk: object;
/** Open disks that damage has taken from their driver, which therefore cannot close them. */
const forgottenDisks: BlockDevice[] = [];
/** Lets the host answer a read of the disk that hangs. */
let answerLate = () => {};

/**
 * Says that it has opened the device, and then writes numbers to it and reads them back, until a call fails: it ends with that error.
 * @param keeps what is read is what was written last; else, what others have left there comes first
 */
const worker = (device: string, write: string, read: string, keeps = true) => `(module
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pwrite" (func $pwrite (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pread" (func $pread (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 1)
  (data (i32.const 256) "dev/host/node1/${device}")
  (data (i32.const 32) "\\80\\00\\00\\00\\04\\00\\00\\00\\88\\00\\00\\00\\04\\00\\00\\00")
  (func $must (param $errno i32) (if (local.get $errno) (then (call $exit (local.get $errno)))))
  (func (export "_start") (local $i i32) (local $fd i32)
    (call $must (call $open (i32.const 3) (i32.const 0) (i32.const 256) (i32.const ${15 + device.length}) (i32.const 0) (i64.const 0x1fffffff)
      (i64.const 0) (i32.const 0) (i32.const 64)))
    (local.set $fd (i32.load (i32.const 64)))
    (call $must (call $write (i32.const 1) (i32.const 32) (i32.const 1) (i32.const 64)))
    (loop $on
      (local.set $i (i32.add (local.get $i) (i32.const 1)))
      (i32.store (i32.const 128) (local.get $i))
      (call $must ${write})
      (loop $again
        (call $must ${read})
        (br_if $again (i32.and (i32.const ${keeps ? 0 : 1}) (i32.ne (i32.load (i32.const 136)) (local.get $i)))))
      (if (i32.ne (i32.load (i32.const 136)) (local.get $i)) (then (call $exit (i32.const ${WRONG}))))
      (br $on))))`;
const transfer = (call: string, vector: number, place = '') =>
  `(call $${call} (local.get $fd) (i32.const ${vector}) (i32.const 1) ${place} (i32.const 64))`;

const call = <T>(method: ContainerMethod, params: object, body: Uint8Array = new Uint8Array(0)): Promise<T> =>
  container.call(method, params, {
    method,
    body,
    signal: new AbortController().signal,
    chunk: async () => {},
  }) as Promise<T>;
/** @returns when the device is there, and used; `tries`: programs that may fail at it before */
async function start(device: string, tries = 0): Promise<number> {
  await until(() =>
    call('file.stat', { path: `/dev/host/node1/${device}` }).then(
      () => true,
      () => false,
    ),
  );
  const { pid } = await call<{ pid: number }>('process.start', { program: `/${device}` });
  const isUsing = async () => (await call<{ nextOffset: number }>('process.output', { pid })).nextOffset > 0;
  await until(async () => (await isUsing()) || !(await isAlive(pid)));
  if (await isUsing()) return pid;
  if (tries === 0) throw new Error(`${device} does not work`);
  return start(device, tries - 1);
}
const isAlive = async (pid: number) =>
  (await call<{ pid: number; state: string }[]>('process.list', {})).some(
    (row) => row.pid === pid && row.state !== 'zombie',
  );
async function until(isSo: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isSo())) {
    if (gaveUp.length > 0) throw new Error(gaveUp[0]);
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

beforeAll(async () => {
  execFileSync('mkfifo', [join(folder, 'echo')]);
  writeFileSync(join(folder, 'disk'), new Uint8Array(DISK_BYTES));
  const disk = (await openHostDisk(join(folder, 'disk'), DISK_BYTES)) as BlockDevice;
  hostDisk = Object.getPrototypeOf(disk);
  await disk.close();
  container = new MolContainer({
    spec: {
      ...specAlone('faults', { memoryMiB: 512 }),
      devices: [
        { key: 'character:echo', name: 'echo', path: join(folder, 'echo') },
        { key: 'block:disk', name: 'disk', path: join(folder, 'disk'), diskBytes: DISK_BYTES },
      ],
    },
    incarnation: 'faults',
    dataFolder: join(folder, 'drvm'),
    transport: nobody(),
    instrument: async (_hash, bytes) => instrument(bytes).module,
    emit: (event) => events.push(event),
    supervision: { beatMs: 1_000, failuresMost: Number.POSITIVE_INFINITY, patienceMs: PATIENCE_MS },
    restart: (reason) => gaveUp.push(reason),
  });
  await container.start();
  const place = '(i64.const 4096)';
  const programs = {
    // What is written to a FIFO comes back from it.
    echo: worker('echo', transfer('write', 32), transfer('read', 40), false),
    disk: worker('disk', transfer('pwrite', 32, place), transfer('pread', 40, place)),
  };
  for (const [name, text] of Object.entries(programs))
    await call('file.write', { path: `/${name}`, mode: 0o755 }, assemble(text));
}, 60_000);

afterAll(async () => {
  await Promise.all(forgottenDisks.map((disk) => disk.close()));
  await container?.stop(0);
  rmSync(folder, { recursive: true, force: true });
});

type Known = Record<string, unknown>;

const anyField = (choose: number) => (known: Known) => {
  const keys = Object.keys(known);
  known[keys[choose % keys.length]!] = GARBAGE[choose % GARBAGE.length];
};

/** At the next request something in what the driver knows of the device is overwritten. */
function damage(prototype: object, overwrite: (known: Known) => void) {
  return inject(prototype, 'request', (work) => {
    const { get } = Map.prototype;
    Map.prototype.get = function (this: Map<unknown, unknown>, key: unknown) {
      const known = get.call(this, key) as Known | undefined;
      if (known === undefined || !('path' in known)) return known;
      const { opened } = known;
      overwrite(known);
      if (known.opened !== opened && Object.prototype.isPrototypeOf.call(hostDisk, opened as object))
        forgottenDisks.push(opened as BlockDevice);
      return known;
    };
    try {
      return work();
    } finally {
      Map.prototype.get = get;
    }
  });
}

/** What the callers of the device get; `spares`: those of the node's other one notice nothing. */
interface Fault {
  inject(choose: number): () => boolean;
  caller: number;
  spares: boolean;
}
const FAULTS_OF: Record<'echo' | 'disk', Record<string, Fault>> = {
  echo: {
    'crash at a request': {
      inject: () => inject(DeviceBackEnd.prototype, 'request', crash),
      caller: ENODEV,
      spares: false,
    },
    'crash when the host has read': {
      inject: () => inject(DeviceBackEnd.prototype, 'hasRead', crash),
      caller: ENODEV,
      spares: false,
    },
    'crash when the host has written': {
      inject: () => inject(DeviceBackEnd.prototype, 'hasWritten', crash),
      caller: ENODEV,
      spares: false,
    },
    nonsense: {
      inject: () =>
        inject(DeviceBackEnd.prototype, 'hasRead', (work, args) => {
          args[1] = nonsense;
          return work();
        }),
      caller: ENODEV,
      spares: false,
    },
    hang: {
      inject: () => inject(DeviceBackEnd.prototype, 'hasRead', () => {}),
      caller: ENODEV,
      spares: true,
    },
  },
  disk: {
    'crash at a request': {
      inject: () => inject(DiskBackEnd.prototype, 'request', crash),
      caller: ENODEV,
      spares: false,
    },
    'crash when the host has read': {
      inject: () => inject(hostDisk, 'read', async () => crash()),
      caller: EIO,
      spares: true,
    },
    'crash when the host has written': {
      inject: () => inject(hostDisk, 'write', async () => crash()),
      caller: EIO,
      spares: true,
    },
    nonsense: { inject: () => inject(hostDisk, 'read', async () => nonsense), caller: EIO, spares: true },
    hang: {
      // The host answers in the end: then the disk is there again.
      inject: () => {
        const { promise, resolve } = Promise.withResolvers<void>();
        answerLate = resolve;
        return inject(hostDisk, 'read', (work) => promise.then(work));
      },
      caller: ENODEV,
      spares: true,
    },
  },
};
const DEVICES = ['echo', 'disk'] as const;
const BACK_ENDS = { echo: DeviceBackEnd.prototype, disk: DiskBackEnd.prototype };

describe('drivers that fail', () => {
  const log = console.error;
  const outcomes = new Map<string, number>();
  const pids = { echo: 0, disk: 0 };
  const count = (key: string) => outcomes.set(key, (outcomes.get(key) ?? 0) + 1);
  const ended = async (device: 'echo' | 'disk') =>
    (await call<{ exitCode: number }>('process.wait', { pid: pids[device] })).exitCode;
  const requests = { echo: 0, disk: 0 };
  /** Devices whose hangs can be noticed. On a busy host, any of them may be as slow as one that hangs. */
  let watched: readonly string[] = [];
  const restores: (() => void)[] = [];

  function observe(device: 'echo' | 'disk'): void {
    const methods = BACK_ENDS[device] as unknown as Prototype;
    const { request, underWay } = methods;
    restores.push(() => Object.assign(methods, { request, underWay }));
    methods.request = function (...args) {
      requests[device]++;
      return request!.apply(this, args);
    };
    methods.underWay = function (...args) {
      return watched.includes(device) ? underWay!.apply(this, args) : 0;
    };
  }

  async function revive(): Promise<void> {
    for (const each of DEVICES) if (!(await isAlive(pids[each]))) pids[each] = await start(each, 4);
  }

  beforeAll(async () => {
    console.error = () => {};
    for (const device of DEVICES) observe(device);
    for (const device of DEVICES) pids[device] = await start(device);
  });
  afterAll(() => {
    console.error = log;
    for (const restore of restores) restore();
    if (process.env.FAULTS !== undefined)
      process.stderr.write(`${[...outcomes].map(([key, times]) => `${key} | ${times}`).join('\n')}\n`);
  });

  test('by crashes, nonsense and silence fail for who uses them, and the container goes on', async () => {
    for (let round = 0; round < FAULTS; round++) {
      for (const device of DEVICES) {
        const other = device === 'echo' ? 'disk' : 'echo';
        for (const [kind, { inject: fault, caller, spares }] of Object.entries(FAULTS_OF[device])) {
          const before = events.length;
          await until(fault(round));
          if (kind === 'hang') watched = [device];
          expect([device, kind, await ended(device)]).toEqual([device, kind, caller]);
          watched = [];
          answerLate();
          expect(events.slice(before).some((event) => event.kind === 'server.restarted')).toBe(true);
          if (spares) expect([device, kind, await isAlive(pids[other])]).toEqual([device, kind, true]);
          else {
            expect(await ended(other)).toBe(ENODEV);
            pids[other] = await start(other);
          }
          pids[device] = await start(device);
          count(`${device} | ${kind} | ${caller === EIO ? 'EIO' : 'ENODEV'}`);
        }
      }
    }
    expect(gaveUp).toEqual([]);
  }, 1_200_000);

  test('with a wrong path open no other file of the host, and begin anew with the right one', async () => {
    const path = join(folder, 'secret');
    writeFileSync(path, new Uint8Array(DISK_BYTES));
    await until(damage(BACK_ENDS.disk, (known) => Object.assign(known, { path, opened: null })));
    expect([EIO, ENODEV]).toContain(await ended('disk'));
    pids.disk = await start('disk', 4);
    expect(readFileSync(path).some(Boolean)).toBe(false);
  });

  test('since something that they know is garbage are helped too: the device works for whoever opens it next', async () => {
    let seed = 7;
    watched = DEVICES;
    for (let round = 0; round < FAULTS; round++) {
      for (const device of DEVICES) {
        seed = (Math.imul(seed, 1_103_515_245) + 12_345) >>> 0;
        const isDamaged = damage(BACK_ENDS[device], anyField(seed >>> 8));
        // Earlier damage may end a program at any time.
        await until(async () => isDamaged() || revive().then(() => false));
        const [before, since] = [requests[device], performance.now()];
        const goesOn = () => requests[device] >= before + UNNOTICED_REQUESTS;
        await until(
          async () =>
            performance.now() - since > 4 * PATIENCE_MS || goesOn() || !(await isAlive(pids[device])),
        );
        let outcome = goesOn() ? 'goes on' : 'waits until it is interrupted';
        if (!(await isAlive(pids[device]))) outcome = `error ${await ended(device)}`;
        else if (!goesOn()) {
          await call('process.kill', { pid: pids[device], signal: 'KILL' }).catch(unlessGone);
          await ended(device);
        }
        count(`${device} | garbage | ${outcome}`);
        await revive();
      }
    }
    expect(gaveUp).toEqual([]);
  }, 1_200_000);
});
