import { type Endpoint, SUSPENDED } from '@drvs/drvmm-core';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { RIGHT, SEEK_CUR, SEEK_END, SEEK_SET } from '../../abi/vfs-calls.js';
import { VfsServer } from '../../storage/vfs/main.js';
import { MemoryStore } from '../../storage/vfs/store.js';
import { CachedDescriptors } from '../../wasm/kernel/cached-descriptors.js';
import type { SystemCall } from '../../wasm/kernel/caller.js';
import { fileCalls } from '../../wasm/kernel/file-calls.js';
import { wasiCalls } from '../../wasm/wasi/index.js';
import { DirectGuest, DirectSystem } from '../../wasm/wasi/testing/direct-guest.js';
import { LEASE_MS } from '../replication/read-lease.js';
import { CachedCalls } from './cached-calls.js';
import { ClientCache } from './client-cache.js';
import { FileLeases, MAX_LEASED_FILES } from './file-leases.js';

const FILE_BYTES = 150_000;
const PATTERN = Uint8Array.from({ length: 2 * FILE_BYTES }, (_, i) => (i * 7) % 251);
const [PATH, OUT, VECTOR, BUFFER] = [0, 16, 32, 64];
const PLAIN = { ...wasiCalls, ...fileCalls } as Record<string, SystemCall>;

/** The primary with the file /f, two other nodes, a process that moves between those, and one on the primary to compare it with. */
class World {
  now = 0;
  node = 0;
  /** Recalls do not arrive: the primary waits for leases to end. */
  isCutOff = false;
  /** The process migrates in the middle of its calls, when it has waited so many more times. */
  movesIn = -1;
  readonly away: DirectGuest;
  readonly atHome: DirectGuest;
  readonly #vfs: VfsServer;
  readonly #recalls: (() => void)[] = [];

  constructor(maxPages: number) {
    const nowMs = () => {
      this.now += 0.001;
      return this.now;
    };
    const caches = [0, 1].map(() => new ClientCache(nowMs, maxPages));
    const recall = (node: number, inode: number, withinMs: number, done: () => void) => {
      if (this.isCutOff) this.now += withinMs;
      else caches[node]!.recall(inode);
      this.#recalls.push(done);
    };
    const leases = new FileLeases({ nowMs, recall, recalled() {} }, 1);
    const system = new DirectSystem();
    this.#vfs = new VfsServer({
      port: system.port,
      store: new MemoryStore(),
      devices: { terminal: { write: () => 0, at: () => undefined }, random() {} },
      limitBytes: 2 ** 26,
      lessor: {
        grant: (reader, inode) => (reader === this.away.endpoint ? leases.grant(this.node, inode) : 0),
        changed: (inode) => leases.changed(inode),
      },
    });
    system.add(this.#vfs);
    const tables = caches.map(
      (cache) =>
        new CachedCalls(cache, () => false).wrap({
          dvos: {},
          wasi_unstable: {},
          wasi_snapshot_preview1: PLAIN,
        }).wasi_snapshot_preview1,
    );
    const onItsNode =
      (name: string): SystemCall =>
      (caller, ...args) => {
        const result = tables[this.node]![name]!(caller, ...args);
        if (result === SUSPENDED && this.movesIn-- === 0) this.migrate();
        return result;
      };
    const calls = Object.fromEntries(Object.keys(PLAIN).map((name) => [name, onItsNode(name)]));
    this.away = new DirectGuest(system, calls, { endpoint: 100, suspends: true });
    this.atHome = new DirectGuest(system, PLAIN, { endpoint: 101 });
    for (const endpoint of [100, 101] as Endpoint[])
      this.#vfs.control.attach(endpoint, {
        stdinPath: null,
        directories: [{ path: '/', as: '/' }],
        ttyId: 1,
      });
    this.write(0, FILE_BYTES, false);
  }

  migrate(): void {
    this.node = 1 - this.node;
    this.away.cached = new CachedDescriptors(structuredClone([...(this.away.cached ?? [])]));
  }

  write(offset: number, length: number, truncate: boolean): void {
    this.#vfs.control.writeFile('/f', PATTERN.subarray(length, 2 * length), { offset, truncate });
    for (const done of this.#recalls.splice(0)) done();
  }

  /** Both processes make the call, and must have the same result and memory afterwards. */
  call(name: string, args: (number | bigint)[], length = 0): void {
    const [away, atHome] = [this.away, this.atHome].map((guest) => {
      guest.bytes().set(Buffer.from('f'), PATH);
      guest.view().setUint32(VECTOR, BUFFER, true);
      guest.view().setUint32(VECTOR + 4, length, true);
      return guest.call(name, ...args);
    });
    expect([name, away, Buffer.compare(this.away.bytes(), this.atHome.bytes())]).toEqual([name, atHome, 0]);
  }

  open = () => this.call('path_open', [3, 0, PATH, 1, 0, BigInt(RIGHT.FD_READ | RIGHT.FD_SEEK), 0n, 0, OUT]);
  read = (fd: number, length: number) => this.call('fd_read', [fd, VECTOR, 1, OUT], length);
}

describe('a client cache', () => {
  it('serves a second read of a file without the primary, and renews a lease that is over with one request', () => {
    const world = new World(64);
    const requestsToScan = () => {
      const before = world.away.suspensions;
      world.call('fd_seek', [4, 0n, SEEK_SET, OUT]);
      for (let at = 0; at <= FILE_BYTES; at += 5_000) world.read(4, 5_000);
      return world.away.suspensions - before;
    };
    world.open();
    expect([requestsToScan(), requestsToScan()]).toEqual([3, 0]);
    world.now += LEASE_MS;
    expect(requestsToScan()).toBe(1);
  });

  it('is indistinguishable from the primary, whatever is written, shared, moved, evicted or cut off', async () => {
    type Given = { fd: number; other: number; at: number; length: number };
    const read = (world: World, { fd, length }: Given) => world.read(fd, length >> (length % 8));
    const steps: ((world: World, given: Given) => unknown)[] = [
      ...Array.from({ length: 8 }, () => read),
      (world) => world.open(),
      (world, { fd, at, length }) => world.call('fd_pread', [fd, VECTOR, 1, BigInt(at), OUT], length),
      (world, { fd, at }) => world.call('fd_seek', [fd, BigInt(at), SEEK_SET, OUT]),
      (world, { fd, at }) => world.call('fd_seek', [fd, BigInt(-at), at % 2 ? SEEK_CUR : SEEK_END, OUT]),
      (world, { fd }) => world.call('fd_tell', [fd, OUT]),
      (world, { fd }) => [world.call('fd_close', [fd]), world.open()],
      (world, { fd, other, at }) => world.call(at % 2 ? 'dup2' : 'fd_renumber', [fd, other]),
      (world, { at, length }) => world.write(at, length, at % 4 === 0),
      (world) => world.migrate(),
      (world, { at }) => Object.assign(world, { movesIn: at % 3, isCutOff: at % 2 === 0 }),
      (world, { at }) => Object.assign(world, { now: world.now + (at % 2_000) }),
    ];
    const [fd, place] = [fc.integer({ min: 4, max: 5 }), fc.noBias(fc.nat(FILE_BYTES))];
    const step = fc.record({
      kind: fc.noBias(fc.nat(steps.length - 1)),
      fd,
      other: fd,
      at: place,
      length: place,
    });
    await fc.assert(
      fc.property(
        fc.constantFrom(3, 8, 64),
        fc.array(step, { minLength: 40, maxLength: 60 }),
        (pages, taken) => {
          const world = new World(pages);
          world.open();
          world.open();
          for (const given of taken) steps[given.kind]!(world, given);
        },
      ),
      { numRuns: 60 },
    );
  }, 60_000);

  it('does not believe a lease that a recall may have overtaken', () => {
    let now = 10;
    const cache = new ClientCache(() => now++);
    cache.recall(7);
    expect(cache.leased(7, 1, 100, 9)).toBeNull();
    expect(cache.leased(7, 2, 100, now)).toMatchObject({ version: 2 });
  });
});

it('the primary forgets no lease that still holds, however many files are read', () => {
  let now = 0;
  const leases = new FileLeases({ nowMs: () => now, recall() {}, recalled() {} }, 1);
  for (let inode = 0; inode < MAX_LEASED_FILES; inode++) leases.grant(1, inode);
  expect(leases.grant(1, MAX_LEASED_FILES)).toBe(0);
  now += LEASE_MS;
  expect(leases.grant(1, MAX_LEASED_FILES)).toBeGreaterThan(0);
});
