import { createHash, randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ArchivePiece, UNVERSIONED } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';
import { assemble } from './programs.js';

/** Files that are larger than any slice, in containers that are processes of their own. */

jest.setTimeout(180_000);
const MIB = 1_048_576;
const SLICE_MIB = 32;
const ALL = [0, 1, 2];
let drvm: ProcessDrvm;

const alive = () => ALL.filter((index) => drvm.isAlive(index));
const status = (at: number) => drvm.call('container.status', {}, { at });

async function until<T>(what: string, find: () => Promise<T>): Promise<NonNullable<T>> {
  for (const deadline = performance.now() + 90_000; ; await sleep(50)) {
    const found = await find().catch(() => null);
    if (found) return found;
    if (performance.now() > deadline)
      throw new Error(`not in time: ${what}: ${JSON.stringify(await Promise.all(alive().map(status)))}`);
  }
}

const primary = () =>
  until('a primary serves', async () =>
    (await Promise.all(alive().map(status))).find(({ extents }) => extents),
  );
const ready = () =>
  until('all are ready', async () => (await Promise.all(ALL.map(status))).every(({ isReady }) => isReady));
const settled = () =>
  until('nothing moves', async () => {
    const { isMoving, slices } = (await primary()).extents!;
    return !isMoving && slices.every(({ excessBytes, isClean }) => excessBytes === 0 && isClean);
  });
const protectedNow = () =>
  until('a replica is in sync', async () => (await primary()).followers!.indexes.length);

async function sh(script: string, node?: string) {
  const at = alive()[0];
  const args = ['-c', `exec 2>&1; ${script}`];
  const { pid } = await drvm.call(
    'process.start',
    { program: '/bin/sh', args, env: { PATH: '/bin' }, node },
    { at },
  );
  let output = '';
  await drvm.call(
    'process.output',
    { pid, follow: true },
    { at, onChunk: (_params, body) => (output += body) },
  );
  return output.trim();
}

/** Each MiB is unlike all others. */
const pieceOf = (path: string, index: number): Buffer =>
  Buffer.alloc(MIB, createHash('sha512').update(`${path} ${index}`).digest().subarray(0, 61));

async function upload(path: string, mib: number): Promise<string> {
  const hash = createHash('sha256');
  const at = (await primary()).index;
  for (let index = 0; index < mib; index++) {
    const body = pieceOf(path, index);
    hash.update(body);
    await drvm.call('file.write', { path, offset: index * MIB }, { at, body });
  }
  return hash.digest('hex');
}

async function checksum(path: string): Promise<string> {
  const hash = createHash('sha256');
  const at = (await primary()).index;
  for (let offset = 0; ; offset += MIB) {
    const { eof } = await drvm.call(
      'file.read',
      { path, offset },
      { at, onBody: (body) => hash.update(body) },
    );
    if (eof) return hash.digest('hex');
  }
}

const folderOf = (index: number) => join(drvm.folderOf(index), 'extents');
const extentsOn = (index: number): string[] =>
  existsSync(folderOf(index)) ? readdirSync(folderOf(index)).map((name) => join(folderOf(index), name)) : [];
const keyOf = (path: string) => path.split('-').at(-2);
const updateAll = () => Promise.all(alive().map((index) => drvm.update(index)));

async function restart(how: 'stop' | 'blackout') {
  if (how === 'stop')
    await Promise.all(ALL.map((at) => drvm.call('container.stop', { graceMs: 5_000 }, { at })));
  for (const index of ALL) drvm.signal(index, 'SIGSTOP');
  await Promise.all(ALL.map((index) => drvm.kill(index)));
  await Promise.all(ALL.map((index) => drvm.startContainer(index, { version: UNVERSIONED })));
  await ready();
}

function damage(path: string) {
  const bytes = readFileSync(path);
  bytes[100]! ^= 1;
  writeFileSync(path, bytes);
}

/** Writes across the border of two extents, cuts the file within one, and lets it grow again. */
const PATCH = `(module
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pwrite" (func $write (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_filestat_set_size" (func $resize (param i32 i64) (result i32)))
  (memory (export "memory") 1) (data (i32.const 100) "home/largeHELLO") (data (i32.const 8) "\\6e\\00\\00\\00\\05")
  (func $check (param i32) (if (local.get 0) (then unreachable)))
  (func (export "_start")
    (call $check (call $open (i32.const 3) (i32.const 0) (i32.const 100) (i32.const 10) (i32.const 0)
      (i64.const 0x1fffffff) (i64.const 0x1fffffff) (i32.const 0) (i32.const 0)))
    (call $check (call $write (i32.load (i32.const 0)) (i32.const 8) (i32.const 1) (i64.const ${44 * MIB - 2}) (i32.const 16)))
    (call $check (call $resize (i32.load (i32.const 0)) (i64.const ${50 * MIB + 7})))
    (call $check (call $resize (i32.load (i32.const 0)) (i64.const ${51 * MIB})))))`;

function useDrvm(replicas: number) {
  beforeAll(async () => {
    drvm = await startDrvm({
      nodes: 3,
      replicas,
      diskUnitBytes: SLICE_MIB * MIB,
      lostAfterMs: 30_000,
      scrubRestMs: 500,
    });
  });
  afterAll(() => drvm?.stop());
}

describe('three slices without replicas', () => {
  useDrvm(1);
  let sum: string;

  test('what fits on the primary stays there, and df shows the disk of all slices', async () => {
    await upload('/home/small', 8);
    expect(await sh('df -k /')).toContain(String(3 * SLICE_MIB * 1024));
    await settled();
    expect(ALL.map((index) => existsSync(folderOf(index)))).toEqual([false, false, false]);
    await sh('rm /home/small');
  });

  test('a file larger than two slices is written, and the disk is full only at its usable size', async () => {
    sum = await upload('/home/large', 72);
    expect(await sh('cat /home/large > /home/more; rm /home/more')).toMatch(/No space left/i);
    await settled();
    for (const { heldBytes } of (await primary()).extents!.slices.slice(1)) {
      expect(heldBytes).toBeGreaterThan(8 * MIB);
      expect(heldBytes).toBeLessThanOrEqual((SLICE_MIB + 4) * MIB);
    }
    expect(await checksum('/home/large')).toBe(sum);
  });

  test('a program on another node overwrites, appends to, truncates and reads remote data', async () => {
    await drvm.call('file.write', { path: '/bin/patch-large', mode: 0o755 }, { body: assemble(PATCH) });
    expect(await sh('printf END >> /home/large; tail -c 3 /home/large; patch-large; sync', 'node2')).toBe(
      'END',
    );
    const expected = Buffer.concat(Array.from({ length: 51 }, (_, index) => pieceOf('/home/large', index)));
    expected.fill(0, 50 * MIB + 7).write('HELLO', 44 * MIB - 2);
    sum = createHash('sha256').update(expected).digest('hex');
    expect(await checksum('/home/large')).toBe(sum);
  });

  test.each(['stop', 'blackout'] as const)('it is whole after a %s', async (how) => {
    await restart(how);
    expect(await checksum('/home/large')).toBe(sum);
  });

  test('it keeps its checksum while each slice is emptied, the primary’s too', async () => {
    for (const index of [1, 0, 2]) {
      if ((await primary()).index === index)
        await drvm.call('home.move', { to: (index + 1) % 3, requestKey: `leave ${index}` }, { at: index });
      drvm.peers[index]!.isRetiring = true;
      await updateAll();
      await until(`slice ${index} is empty`, async () => {
        const { heldBytes, isClean } = (await primary()).extents!.slices.find(
          (slice) => slice.index === index,
        )!;
        return heldBytes === 0 && isClean;
      });
      expect(extentsOn(index)).toEqual([]);
      expect(await checksum('/home/large')).toBe(sum);
      drvm.peers[index]!.isRetiring = false;
      await updateAll();
    }
  });

  test('a slice with extents is not left out, and none shrinks below what the files need', async () => {
    const { index } = await primary();
    const holder = ALL.find((each) => each !== index && extentsOn(each).length > 0)!;
    const peers = drvm.peers.filter((peer) => peer.index !== holder);
    await expect(drvm.update(index, { peers })).rejects.toThrow(/have data on node\d, which the spec omits/);
    const other = 3 - index - holder;
    const limits = { cpuMilli: 1000, memoryMiB: 1024, diskGiB: 0, networkMbps: 0 };
    await drvm.update(holder, { limits });
    await expect(drvm.update(other, { limits })).rejects.toThrow(/more than the requested/);
    await settled();
    expect((await primary()).extents!.slices[holder]!.heldBytes).toBeLessThanOrEqual(4 * MIB);
    await drvm.update(holder);
    expect(await checksum('/home/large')).toBe(sum);
  });

  test('a backup has it, and a restore in place brings it back', async () => {
    const at = (await primary()).index;
    const session = randomUUID();
    const totals = await drvm.call('archive.beginExport', { session }, { at });
    const batches: { pieces: ArchivePiece[]; body: Buffer }[] = [];
    const read = async (sequence: number) => {
      let body: Buffer = Buffer.alloc(0);
      const { pieces } = await drvm.call(
        'archive.read',
        { session, sequence },
        { at, onBody: (bytes) => (body = bytes) },
      );
      return { pieces, body };
    };
    // Eight at once, as the API requests them.
    do batches.push(...(await Promise.all(Array.from({ length: 8 }, (_, i) => read(batches.length + i)))));
    while (batches.at(-1)!.pieces.length > 0);
    await drvm.call('archive.endExport', { session }, { at });
    await sh('echo spoiled >> /home/large');
    await drvm.call('archive.beginImport', { session, ...totals }, { at });
    for (const { pieces, body } of batches)
      await drvm.call('archive.write', { session, pieces }, { at, body });
    await drvm.call('archive.commitImport', { session }, { at });
    await settled();
    expect(await checksum('/home/large')).toBe(sum);
  });

  test('a lost node is named with the files that it takes, and they are back with it', async () => {
    await sh('echo here > /home/note');
    const { index } = await primary();
    const holder = ALL.find((each) => each !== index && extentsOn(each).length > 0)!;
    await drvm.kill(holder);
    const { detail, extents } = await until('the file is named', async () => {
      const now = await status(index);
      return now.detail.includes('/home/large') ? now : null;
    });
    expect(detail).toContain(`unavailable or damaged on node${holder + 1}: /home/large`);
    expect(extents!.slices.find((slice) => slice.index === holder)!.soleFiles).toEqual(['/home/large']);
    expect(await sh('cat /home/note')).toBe('here');
    await drvm.startContainer(holder, { version: UNVERSIONED });
    await ready();
    expect(await checksum('/home/large')).toBe(sum);
  });

  test('damage is reported and never read, and removing the file frees all slices', async () => {
    await settled();
    damage(ALL.flatMap(extentsOn)[0]!);
    await until('the scrub finds it', async () =>
      drvm.events.some(({ kind, data }) => kind === 'storage.damaged' && data?.path === '/home/large'),
    );
    await expect(checksum('/home/large')).rejects.toMatchObject({ code: 'StorageDamaged' });
    await sh('rm /home/large');
    await until('no extent is left', async () => ALL.flatMap(extentsOn).length === 0);
    expect((await primary()).detail).toBe('');
  });
});

describe('a suspended DRVM', () => {
  useDrvm(1);

  test('keeps the extents of a deleted file that a program has open', async () => {
    const expected = await upload('/home/deleted', 44);
    await settled();
    expect(ALL.flatMap(extentsOn)).not.toEqual([]);
    const script =
      'exec 3< /home/deleted; rm /home/deleted; until [ -e /go ]; do sleep 0.05; done; sha256sum <&3';
    await drvm.call('process.start', {
      program: '/bin/sh',
      args: ['-c', `(${script}) > /home/sum`],
      env: { PATH: '/bin' },
    });
    await until('it is deleted', async () => !(await sh('ls /home')).includes('deleted'));
    await drvm.call('system.suspend', { timeoutMs: 60_000 }, { at: (await primary()).index });
    await restart('stop');
    await settled();
    expect(await sh('touch /go; until [ -s /home/sum ]; do sleep 0.05; done; cat /home/sum')).toBe(
      `${expected}  -`,
    );
    await until('no extent is left', async () => ALL.flatMap(extentsOn).length === 0);
  });
});

describe('three slices with two replicas', () => {
  useDrvm(2);
  let sum: string;

  test('a file larger than a slice is on two nodes throughout, and reading it leaves the replica in sync', async () => {
    await protectedNow();
    expect((await primary()).extents!.usableBytes).toBe(1.5 * SLICE_MIB * MIB);
    await drvm.call('file.write', { path: '/home/source' }, { body: pieceOf('source', 0) });
    expect(
      await sh('for i in $(seq 40); do cat /home/source; echo $i; done > /home/large; sync', 'node3'),
    ).toBe('');
    const hash = createHash('sha256');
    for (let i = 1; i <= 40; i++) hash.update(pieceOf('source', 0)).update(`${i}\n`);
    sum = hash.update('x').digest('hex');
    await settled();
    await until('each extent has two copies', async () => {
      const keys = Map.groupBy(ALL.flatMap(extentsOn), keyOf);
      return keys.size > 0 && [...keys.values()].every((copies) => copies.length === 2);
    });
    expect(await sh('exec 3<> /home/large; cat <&3 | wc -c; printf x >&3')).toBe(String(40 * MIB + 111));
    expect(await checksum('/home/large')).toBe(sum);
  });

  test('a damaged and a missing copy are made anew', async () => {
    await settled();
    const [damaged, missing] = extentsOn(
      ALL.toSorted((a, b) => extentsOn(b).length - extentsOn(a).length)[0]!,
    );
    damage(damaged!);
    rmSync(missing!);
    // By key: an eviction that adds other files may still be due.
    const copiesOf = (path: string) => ALL.flatMap(extentsOn).filter((each) => keyOf(each) === keyOf(path));
    await until(
      'both are replaced',
      async () => !existsSync(damaged!) && [damaged!, missing!].every((path) => copiesOf(path).length === 2),
    );
    await until('the repair is reported', async () =>
      drvm.events.some(({ kind, data }) => kind === 'storage.repaired' && data?.path === '/home/large'),
    );
    // A copy's file exists before it is complete.
    await settled();
  });

  test('it is whole after the primary’s node is lost with its disk', async () => {
    await protectedNow();
    const { index } = await primary();
    await drvm.kill(index);
    rmSync(drvm.folderOf(index), { recursive: true });
    expect(await checksum('/home/large')).toBe(sum);
    await drvm.startContainer(index, { version: UNVERSIONED });
    await protectedNow();
    expect(await checksum('/home/large')).toBe(sum);
  });
});
