import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { ENOSPC, OK } from '../../abi/statuses.js';
import { DirectSystem } from '../../wasm/wasi/testing/direct-guest.js';
import type { ProcessFiles } from './filedes.js';
import { HostFileStore } from './host-store.js';
import { resize } from './link.js';
import { VfsServer } from './main.js';
import { FailingHost } from './testing/failing-host.js';

function open(host: FailingHost, port = new DirectSystem().port) {
  const store = new HostFileStore({ dataFolder: '/data', host });
  const devices = { terminal: { write: () => 0, at: () => undefined }, random: () => {} };
  const server = new VfsServer({ port, store, devices, limitBytes: 2 ** 30 });
  return { vfs: server.control, store, state: server.state, tree: server.state.tree };
}

type Step =
  | { do: 'write'; file: number; at: number; length: number }
  | { do: 'replace'; file: number; length: number }
  | { do: 'rename'; file: number; to: number }
  | { do: 'remove'; file: number }
  | { do: 'flush' | 'sync' | 'fsync' | 'fdatasync' | 'rest' }
  | { do: 'snapshot' | 'unsnapshot' | 'return'; at: number };

/**
 * What a file may be after a failure: each byte is one of those that it has had in `values`, or 0 from `synced` on,
 * as that was never made durable. It has `synced` bytes at least.
 */
interface Possible {
  values: Uint8Array[];
  synced: number;
}

/** What may be found under each name, the latest last; null: nothing. */
class Expected {
  readonly #names = new Map<string, (Possible | null)[]>();

  get names(): Iterable<string> {
    return this.#names.keys();
  }

  of(name: string): (Possible | null)[] {
    const known = this.#names.get(name) ?? [null];
    this.#names.set(name, known);
    return known;
  }

  bytes(name: string): Uint8Array | null {
    return this.of(name).at(-1)?.values.at(-1) ?? null;
  }

  synced(): void {
    for (const name of this.names) {
      const bytes = this.bytes(name);
      this.#names.set(name, [bytes === null ? null : { values: [bytes], synced: bytes.length }]);
    }
  }

  allows(name: string, found: Uint8Array | null): boolean {
    return this.of(name).some((possible) => {
      if (found === null || possible === null) return found === possible;
      const { values, synced } = possible;
      if (found.length < synced || found.length > Math.max(...values.map((each) => each.length)))
        return false;
      return found.every((byte, i) => (i >= synced && byte === 0) || values.some((each) => each[i] === byte));
    });
  }
}

const nameOf = (file: number) => `/home/f${file}`;
const FILES = [0, 1, 2];
const snapshotOf = (at: number) => `/.snapshots/s${at}`;

/** Does the steps until the power fails. @returns what may be there then. */
async function live(host: FailingHost, steps: readonly Step[]): Promise<Expected> {
  const expected = new Expected();
  let value = 0;
  try {
    const { vfs, store } = open(host);
    vfs.makeDirectory('/.snapshots', true);
    const snapshots = new Set<number>();
    for (const step of steps) {
      const name = 'file' in step ? nameOf(step.file) : '';
      const bytes = name === '' ? null : expected.bytes(name);
      if (step.do === 'write') {
        const part = new Uint8Array(step.length).fill((++value % 255) + 1);
        const all = new Uint8Array(Math.max(bytes?.length ?? 0, step.at + part.length));
        all.set(bytes ?? []);
        all.set(part, step.at);
        const { values, synced } = expected.of(name).at(-1) ?? { values: [], synced: 0 };
        expected.of(name).push({ values: [...values, all], synced });
        vfs.writeFile(name, part, { offset: step.at });
      } else if (step.do === 'replace') {
        const all = new Uint8Array(step.length).fill((++value % 255) + 1);
        expected.of(name).push({ values: [all], synced: 0 });
        vfs.writeFile(name, all, { truncate: true });
      } else if (step.do === 'rename' && bytes !== null && step.to !== step.file) {
        expected.of(nameOf(step.to)).push(expected.of(name).at(-1)!);
        expected.of(name).push(null);
        vfs.rename(name, nameOf(step.to));
      } else if (step.do === 'remove' && bytes !== null) {
        expected.of(name).push(null);
        vfs.remove(name);
      } else if (step.do === 'snapshot' && !snapshots.has(step.at)) {
        snapshots.add(step.at);
        for (const file of FILES)
          expected.of(snapshotOf(step.at) + nameOf(file)).push(expected.of(nameOf(file)).at(-1)!);
        vfs.makeDirectory(snapshotOf(step.at));
      } else if (step.do === 'unsnapshot' && snapshots.delete(step.at)) {
        for (const file of FILES) expected.of(snapshotOf(step.at) + nameOf(file)).push(null);
        vfs.remove(snapshotOf(step.at), true);
      } else if (step.do === 'return' && snapshots.has(step.at)) {
        for (const file of FILES)
          expected.of(nameOf(file)).push(expected.of(snapshotOf(step.at) + nameOf(file)).at(-1)!);
        vfs.rename(snapshotOf(step.at), '/');
      } else if (step.do === 'flush') store.tick();
      else if (step.do === 'rest') await store.storeChecksums(0);
      else if (step.do === 'fsync' || step.do === 'fdatasync') {
        const isDataOnly = step.do === 'fdatasync';
        const status = await new Promise<number>((resolve) => store.syncLater(null, isDataOnly, resolve));
        if (status === OK) expected.synced();
      } else if (step.do === 'sync') {
        vfs.sync();
        expected.synced();
      }
      if (host.hasFailed) break;
    }
    store.abandon();
  } catch (error) {
    if (!host.hasFailed) throw error;
  }
  return expected;
}

function check(host: FailingHost, expected: Expected): void {
  const { vfs, store } = open(host);
  const found = new Set<string>();
  for (const folder of ['/home', ...[0, 1].map((at) => `${snapshotOf(at)}/home`)]) {
    const above = folder.slice(0, folder.lastIndexOf('/')) || '/';
    const isThere = (path: string, within: string) => vfs.list(within).some((each) => each.path === path);
    if (above !== '/' && !(isThere('/.snapshots', '/') && isThere(above, '/.snapshots'))) continue;
    if (isThere(folder, above)) for (const { path } of vfs.list(folder)) found.add(path);
  }
  for (const name of new Set([...expected.names, ...found])) {
    const bytes = found.has(name) ? vfs.readWhole(name, 2 ** 24) : null;
    if (!expected.allows(name, bytes))
      throw new Error(`${name} has ${bytes?.length ?? 'no'} bytes that it should not have`);
  }
  // It can be used as before.
  vfs.writeFile('/after', new Uint8Array(10).fill(7), { truncate: true });
  vfs.sync();
  expect(vfs.readWhole('/after', 10)).toEqual(new Uint8Array(10).fill(7));
  store.close();
}

const file = fc.nat(FILES.length - 1);
const length = fc.constantFrom(1, 700, 5_000, 17_000);
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ do: fc.constant('write' as const), file, at: fc.constantFrom(0, 300, 4_000, 16_000), length }),
  fc.record({ do: fc.constant('replace' as const), file, length }),
  fc.record({ do: fc.constant('rename' as const), file, to: file }),
  fc.record({ do: fc.constant('remove' as const), file }),
  fc.record({ do: fc.constantFrom('snapshot', 'unsnapshot', 'return'), at: fc.nat(1) }),
  fc.record({ do: fc.constantFrom('flush', 'sync', 'fsync', 'fdatasync', 'rest') }),
);

/** Of what was not synced there is what each of the `ways` says, after a failure at each write of the host. */
async function failEverywhere(
  steps: readonly Step[],
  ways: readonly ((what: 'name' | 'bytes') => boolean)[],
): Promise<void> {
  const whole = new FailingHost();
  await live(whole, steps);
  for (let failsAt = 0; failsAt <= whole.steps; failsAt++) {
    for (const isKept of ways) {
      const host = new FailingHost();
      host.failsAt = failsAt;
      const expected = await live(host, steps);
      host.restart(isKept);
      check(host, expected);
    }
  }
}

/** The same for the same seed. */
function coin(seed: number): () => boolean {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state >= 2 ** 31;
  };
}

describe('files when the power fails', () => {
  it('at any write of the host: what was synced is there, and of the rest nothing that never was', async () => {
    await fc.assert(
      fc.property(
        fc.array(step, { minLength: 3, maxLength: 12 }),
        fc.iterator(fc.boolean(), { minLength: Number.POSITIVE_INFINITY }),
        async (steps, kept) => {
          const ways = [
            (what: string) => what === 'name',
            (what: string) => what === 'bytes',
            () => kept.next().value as boolean,
          ];
          await failEverywhere(steps, ways);
        },
      ),
      { numRuns: Number(process.env.DRVS_RUNS ?? 3) },
    );
  });

  it('and what a snapshot and its files share is there for both', async () => {
    const steps: Step[] = [
      { do: 'write', file: 0, at: 0, length: 17_000 },
      { do: 'sync' },
      { do: 'snapshot', at: 0 },
      { do: 'write', file: 0, at: 300, length: 700 },
      { do: 'flush' },
      { do: 'unsnapshot', at: 0 },
      { do: 'flush' },
      { do: 'flush' },
    ];
    await failEverywhere(steps, [1, 2, 3, 4, 5].map(coin));
  });

  it('and all files that go back to a snapshot, with the snapshot', async () => {
    const steps: Step[] = [
      { do: 'write', file: 0, at: 0, length: 17_000 },
      { do: 'write', file: 1, at: 0, length: 700 },
      { do: 'snapshot', at: 0 },
      { do: 'sync' },
      { do: 'write', file: 0, at: 300, length: 700 },
      { do: 'remove', file: 1 },
      { do: 'write', file: 2, at: 0, length: 700 },
      { do: 'return', at: 0 },
      { do: 'write', file: 0, at: 4_000, length: 700 },
      { do: 'flush' },
    ];
    await failEverywhere(steps, [1, 2, 3, 4, 5].map(coin));
  });

  it('again while it starts after a failure', async () => {
    const steps: Step[] = [
      { do: 'write', file: 0, at: 0, length: 5_000 },
      { do: 'sync' },
      { do: 'replace', file: 0, length: 700 },
      { do: 'write', file: 1, at: 0, length: 17_000 },
      { do: 'flush' },
    ];
    for (let failsAt = 0; failsAt < 12; failsAt++) {
      const host = new FailingHost();
      const expected = await live(host, steps);
      let turn = 0;
      const isKept = () => ++turn % 3 !== 0;
      host.restart(isKept);
      host.failsAt = host.steps + failsAt;
      await live(host, []);
      host.restart(isKept);
      check(host, expected);
    }
  });

  it.each([
    ['on the primary', false],
    ['at a follower that has taken over', true],
  ])('after many small writes, each with a sync of its data, %s', async (_where, isDeferred) => {
    for (const lastAt of [20_000, 50_000]) {
      const host = new FailingHost();
      const { vfs, store, tree } = open(host);
      vfs.writeFile('/table', new Uint8Array(40_000));
      const { content } = tree.root.entries!.get('table')!.inode;
      if (isDeferred) store.deferSyncs();
      for (let value = 40; value > 0; value--) {
        vfs.writeFile('/table', Uint8Array.of(value), { offset: value === 1 ? lastAt : value * 900 });
        expect(await new Promise((resolve) => store.syncLater(content, true, resolve))).toBe(OK);
      }
      if (isDeferred) await store.catchUp();
      const written = vfs.readWhole('/table', 2 ** 16);
      store.abandon();
      host.restart(() => false);
      const again = open(host);
      expect(Buffer.compare(again.vfs.readWhole('/table', 2 ** 16), written)).toBe(0);
      again.store.close();
    }
  });

  it.each([
    ['its time to 10 ms, without the journal', { at: 1_009, mode: 0o644, size: 100 }, 1_001],
    ['a time in the next tick', { at: 1_010, mode: 0o644, size: 100 }, 1_010],
    ['a new mode', { at: 1_002, mode: 0o600, size: 100 }, 1_002],
    ['a new size', { at: 1_002, mode: 0o644, size: 200 }, 1_002],
  ])(
    'after two fsyncs in a row: a file has its bytes and %s',
    async (_what, { at, mode, size }, modifiedMs) => {
      const host = new FailingHost();
      let now = 1_001;
      let reply = () => {};
      const { vfs, store, state, tree } = open(host, {
        ...new DirectSystem().port,
        now: () => now,
        reply: () => reply(),
      });
      vfs.writeFile('/table', new Uint8Array(100));
      const { inode } = tree.root.entries!.get('table')!;
      const fsync = () =>
        new Promise<void>((resolve) => {
          reply = resolve;
          state.replySynced({} as ProcessFiles, inode, OK);
        });
      await fsync();
      now = at;
      if (mode !== inode.mode) vfs.chmod('/table', mode);
      vfs.writeFile('/table', Uint8Array.of(7), { offset: size - 1 });
      await fsync();
      store.abandon();
      host.restart(() => false);
      const again = open(host);
      expect(again.vfs.readWhole('/table', size).at(-1)).toBe(7);
      expect(again.tree.get(inode.number)).toMatchObject({ mode, size, modifiedMs });
      again.store.close();
    },
  );

  it.each(['a truncation', 'the cleanup after a crash'])(
    'bytes that %s has cut off do not return in a file that has grown again',
    (cause) => {
      const host = new FailingHost();
      let { vfs, store, state } = open(host);
      const setSize = (size: number) => {
        vfs.stat('/table');
        expect(resize(state, state.lookup.inode!, size)).toBe(OK);
      };
      vfs.writeFile('/table', new Uint8Array(40_000).fill(7));
      vfs.sync();
      setSize(100);
      if (cause !== 'a truncation') {
        store.abandon();
        host.restart(() => false);
        ({ vfs, store, state } = open(host));
      }
      setSize(40_000);
      vfs.sync();
      store.abandon();
      host.restart(() => false);
      const again = open(host);
      expect(again.vfs.readWhole('/table', 40_000).lastIndexOf(7)).toBe(99);
      again.store.close();
    },
  );

  it('and a disk that is full loses nothing: files can be removed, and then it goes on', () => {
    const host = new FailingHost();
    const { vfs, store } = open(host);
    const bytes = (value: number, length: number) => new Uint8Array(length).fill(value);
    vfs.writeFile('/home/kept', bytes(1, 30_000), { parents: true });
    vfs.writeFile('/home/large', bytes(2, 60_000));
    vfs.sync();
    host.capacity = 100_000;
    vfs.writeFile('/home/more', bytes(3, 50_000));
    expect(store.flush()).toBe(ENOSPC);
    expect(() => vfs.writeFile('/home/kept', bytes(4, 10), { offset: 30_000 })).toThrow('is full');
    expect(vfs.readWhole('/home/more', 50_000)).toEqual(bytes(3, 50_000));
    vfs.remove('/home/large');
    store.flush();
    vfs.sync();
    host.restart(() => false);
    const again = open(host).vfs;
    expect(again.readWhole('/home/kept', 30_000)).toEqual(bytes(1, 30_000));
    expect(again.readWhole('/home/more', 50_000)).toEqual(bytes(3, 50_000));
  });
});
