import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { DirectSystem } from '../../wasm/wasi/testing/direct-guest.js';
import { type HostFiles, hostFiles } from './host-files.js';
import { dataPath, HostFileStore } from './host-store.js';
import { resize } from './link.js';
import { VfsServer } from './main.js';
import { PAGE_BYTES } from './page-cache.js';
import { PageChecksums } from './page-checksums.js';

const base = mkdtempSync(join(tmpdir(), 'drvs-sums-'));
afterAll(() => rmSync(base, { recursive: true, force: true }));

/** Only processes crash here; power-failure.test.ts has the loss of power. */
const UNSYNCED: HostFiles = { ...hostFiles, sync() {}, syncFolder() {}, async syncLater() {} };

function open(dataFolder = mkdtempSync(join(base, 'store-')), host = UNSYNCED) {
  const problems: (string | null)[] = [];
  const store = new HostFileStore({ dataFolder, host, onTrouble: (problem) => problems.push(problem) });
  const devices = { terminal: { write: () => 0, at: () => undefined }, random: () => {} };
  const { control, state } = new VfsServer({
    port: new DirectSystem().port,
    store,
    devices,
    limitBytes: 2 ** 30,
  });
  return {
    dataFolder,
    store,
    control,
    state,
    problems,
    inode: () => state.tree.root.entries!.get('file')!.inode,
  };
}

function flip(path: string, at: number) {
  const bytes = readFileSync(path);
  bytes[at]! ^= 1;
  writeFileSync(path, bytes);
}

const amount = fc.constantFrom(1, 100, 5_000, PAGE_BYTES, 20_000, 2 * PAGE_BYTES, 70_000);
const action = fc.constantFrom(
  'write',
  'append',
  'append',
  'resize',
  'flush',
  'checksum',
  'checksumming',
  'snapshot',
  'crash',
  'stop',
);

it('no history of writes, snapshots and crashes looks like damage, and any flipped byte does', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(action, amount, amount), { maxLength: 30, size: 'max' }),
      fc.nat(),
      async (steps, where) => {
        let disk = open();
        const write = (offset: number, length: number, value: number) =>
          disk.control.writeFile('/file', Buffer.alloc(length, value), { offset });
        write(0, 1, 255);
        disk.store.flush();
        for (const [i, [name, at, length]] of steps.entries()) {
          const actions = {
            write: () => write(at, length, i + 1),
            append: () => write(disk.inode().size, length, i + 1),
            resize: () => expect(resize(disk.state, disk.inode(), at)).toBe(0),
            flush: () => disk.store.flush(),
            checksum: () => disk.store.storeChecksums(0),
            checksumming: () => void disk.store.storeChecksums(0),
            snapshot: () => disk.control.makeDirectory(`/.snapshots/${i}`, true),
            crash: () => disk.store.abandon(),
            stop: () => disk.store.close(),
          };
          await actions[name]();
          if (name === 'crash' || name === 'stop') disk = open(disk.dataFolder);
        }
        disk.store.flush();
        const { checksums } = disk.store;
        for (const content of checksums.contents()) {
          const { size } = checksums.of(content);
          for (let index = 0; index * PAGE_BYTES < size; index++)
            expect(checksums.verified(content, index)).not.toBeNull();
          if (size === 0) continue;
          flip(join(disk.dataFolder, dataPath(content)), where % size);
          expect(checksums.verified(content, Math.floor((where % size) / PAGE_BYTES))).toBeNull();
        }
        disk.store.abandon();
      },
    ),
    { numRuns: 200 },
  );
}, 120_000);

it.each([
  ['a flipped byte', (path: string) => flip(path, 50)],
  ['a truncation', (path: string) => truncateSync(path, 50)],
  ['a removal', (path: string) => rmSync(path)],
])('%s is found in a log that was being appended to at a crash', async (_what, damage) => {
  const { control, store, dataFolder, inode } = open();
  control.writeFile('/file', Buffer.alloc(100, 1));
  store.flush();
  await store.storeChecksums(0);
  control.writeFile('/file', Buffer.alloc(100, 2), { offset: 100 });
  store.flush();
  store.abandon();
  damage(join(dataFolder, dataPath(inode().content)));
  const again = open(dataFolder);
  expect(() => again.control.readFile('/file', 10, 5)).toThrow('/file could not be read: it is damaged');
  again.store.abandon();
});

it('a checksum file that is changed or cut counts as none', async () => {
  const sums = new PageChecksums(0);
  sums.size = 40_000;
  sums.set(1, Buffer.alloc(PAGE_BYTES, 1));
  const bytes = sums.encode();
  expect(PageChecksums.decode(bytes, 0)?.encode()).toEqual(bytes);
  await fc.assert(
    fc.property(fc.nat(bytes.length - 1), fc.integer({ min: 1, max: 255 }), (at, mask) => {
      const changed = Buffer.from(bytes);
      changed[at]! ^= mask;
      expect([PageChecksums.decode(changed, 0), PageChecksums.decode(bytes.subarray(0, at), 0)]).toEqual([
        null,
        null,
      ]);
    }),
  );
});

it('a full disk is reported as such until there is room', () => {
  let free = 2 ** 30;
  const { store, control, problems } = open(undefined, { ...UNSYNCED, free: () => free });
  free = 0;
  store.tick();
  expect(() => control.writeFile('/file', Buffer.alloc(1))).toThrow(
    ": the disk of the DRVM's primary node is full",
  );
  free = 2 ** 30;
  store.tick();
  expect(problems).toEqual(['the disk of the node is full', null]);
  store.abandon();
});
