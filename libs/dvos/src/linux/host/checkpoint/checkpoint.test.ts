import { randomUUID } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { CheckpointStore } from './checkpoint-store.js';
import { withoutSharedSizes } from './shared-files.js';
import { packState, unpackState } from './state-archive.js';
import { nodeProfile, requireCompatible, taskProfile } from './task-profile.js';

const MIB = 1_048_576;
const scratch = mkdtempSync(join(tmpdir(), 'drvs-checkpoint-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

function folderWith(files: Record<string, string | Uint8Array>): string {
  const folder = join(scratch, randomUUID());
  mkdirSync(folder);
  for (const [name, contents] of Object.entries(files)) writeFileSync(join(folder, name), contents);
  return folder;
}

describe('the state of a checkpoint', () => {
  const task = { pid: 7, slot: 3 };
  const pages = { 'pages-1.img': 'memory' };
  const packed = async (files: Record<string, string | Uint8Array> = { 'core-1.img': 'registers' }) => {
    const folder = folderWith({ ...files, ...pages });
    await packState(folder, 'key', task);
    return readFileSync(join(folder, 'state'));
  };

  test('is unpacked as it was packed', async () => {
    const large = Buffer.alloc(2 * MIB + 5, 'abc');
    const state = await packed({
      'tmpfs-dev-1.tar.gz.img': large,
      'empty.img': '',
      'descriptors.json': '[]',
    });
    const target = folderWith({ state, ...pages });
    await unpackState(target, 'key', task, state.length);
    expect(readFileSync(join(target, 'tmpfs-dev-1.tar.gz.img')).equals(large)).toBe(true);
    expect(readFileSync(join(target, 'descriptors.json'), 'utf8')).toBe('[]');
    expect(statSync(join(target, 'empty.img')).size).toBe(0);
  });

  test('is refused with another key, for another task, or without all its pages', async () => {
    const state = await packed();
    const unpack = (key: string, identity: typeof task, files: Record<string, string>) =>
      unpackState(folderWith({ state, ...files }), key, identity, state.length);
    await expect(unpack('other', task, pages)).rejects.toThrow('no agent of this DRVM has signed it');
    await expect(unpack('key', { ...task, pid: 8 }, pages)).rejects.toThrow('another task');
    await expect(unpack('key', task, { 'pages-1.img': 'mem' })).rejects.toThrow('pages-1.img is incomplete');
  });

  test('is refused when any byte has changed or its size is wrong', async () => {
    const state = await packed();
    const target = folderWith(pages);
    for (let at = 0; at < state.length; at++) {
      writeFileSync(
        join(target, 'state'),
        state.map((byte, index) => (index === at ? byte ^ 1 : byte)),
      );
      await expect(unpackState(target, 'key', task, state.length)).rejects.toMatchObject({
        code: 'StorageDamaged',
      });
      writeFileSync(join(target, 'state'), state);
      await expect(unpackState(target, 'key', task, at)).rejects.toMatchObject({ code: 'StorageDamaged' });
    }
  }, 60_000);
});

describe("CRIU's table of files", () => {
  const text = (field: number, value: string | Buffer) => [
    field * 8 + 2,
    value.length,
    ...Buffer.from(value),
  ];
  const table = (...files: number[][]) =>
    Buffer.from([
      ...Buffer.from('MAGICNUM'),
      ...files.flatMap((file) => {
        const entry = [8, 1, 16, 5, ...text(3, Buffer.from(file))];
        return [entry.length, 0, 0, 0, ...entry];
      }),
    ]);
  const [size, mode, buildId] = [
    [8 * 8, 0xac, 0x02],
    [10 * 8, 1],
    [11 * 8, 9],
  ];

  test('loses the sizes of data files in /home, and nothing else', () => {
    const kept = [
      [...text(6, '/home/program'), ...size, ...buildId],
      [...text(6, '/usr/share/data'), ...size],
    ];
    const patched = withoutSharedSizes(table([...text(6, '/home/data'), ...size, ...mode], ...kept));
    expect(patched).toEqual(table([...text(6, '/home/data'), ...mode], ...kept));
    expect(withoutSharedSizes(patched)).toEqual(patched);
  });

  test('never grows, and only throws a RangeError, when it is damaged', async () => {
    const valid = table([...text(6, '/home/data'), ...size, ...mode]);
    const damage = fc.array(fc.tuple(fc.nat(valid.length - 1), fc.nat(255)), { maxLength: 4 });
    const check = (changes: [number, number][]) => {
      const image = Buffer.from(valid);
      for (const [at, byte] of changes) image[at] = byte;
      let result: unknown;
      try {
        result = withoutSharedSizes(image).length <= image.length;
      } catch (error) {
        result = (error as Error).name === 'RangeError';
      }
      expect(result).toBe(true);
    };
    await fc.assert(fc.property(damage, check), { seed: 1, numRuns: 2_000 });
  });
});

(process.platform === 'linux' ? describe : describe.skip)('a target', () => {
  const profiles = async () => {
    const node = await nodeProfile('key', null);
    const task = await taskProfile(node, [process.pid], MIB);
    return { node, task };
  };

  test('is compatible with a process of its own host', async () => {
    const { node, task } = await profiles();
    expect(task.files.map(({ path }) => path)).toContainEqual(expect.stringMatching(/\/libc[.-]/));
    await requireCompatible(task, node);
  }, 120_000);

  test('asks for the files of which it has another version, up to a limit', async () => {
    const { node, task } = await profiles();
    const other = { ...task.files[0], sha256: '0'.repeat(64) };
    const wanted = (...files) => requireCompatible({ ...task, canCopyFiles: true, files }, node);
    expect(await wanted(other, ...task.files.slice(1))).toEqual([other]);
    await expect(wanted({ ...other, bytes: 257 * MIB })).rejects.toThrow(other.path);
    for (const path of ['/usr/lib/libabsent.so.1.2', '/usr/../etc/passwd', '/etc/passwd'])
      await expect(wanted({ ...other, path })).rejects.toThrow(path);
  }, 120_000);

  test('is refused by the name of what differs', async () => {
    const { node, task } = await profiles();
    const [file] = task.files;
    const differences: [Partial<typeof task>, string][] = [
      [{ architecture: 'mips' }, 'not mips'],
      [{ cpuFeatures: [...task.cpuFeatures, 'avx4096'] }, 'lacks avx4096'],
      [{ pool: '0'.repeat(64) }, 'another storage pool'],
      [{ image: 'sha256:1' }, 'not sha256:1'],
      [{ files: [{ ...file!, sha256: '0'.repeat(64) }] }, file!.path],
      [{ files: [{ ...file!, path: `/usr/..${file!.path}` }] }, 'no identical copy'],
    ];
    for (const [difference, message] of differences) {
      await expect(requireCompatible({ ...task, ...difference }, node)).rejects.toThrow(message);
    }
  }, 120_000);
});

(process.getuid?.() === 0 ? describe : describe.skip)('the checkpoints of a slice', () => {
  const storeAt = (path: string) =>
    new CheckpointStore(path, () => ({ supervisorUid: 54_321, memoryBytes: 0 }));

  test('are closed to other users, are bounded together, and leave nothing behind', async () => {
    const parent = folderWith({});
    const store = storeAt(join(parent, 'store'));
    store.create('first', 400 * MIB);
    expect(statSync(join(parent, 'store'))).toMatchObject({ uid: 0, gid: 54_321, mode: 0o40710 });
    expect(() => store.create('second', 200 * MIB)).toThrow('there is room for 112 MiB');
    await expect(store.allocate('first', { name: 'state', bytes: 2 ** 40 })).rejects.toThrow(
      'there is room for',
    );
    await store.remove('first');
    store.create('second', 200 * MIB);
    expect([store.claim('second', 300 * MIB, 256 * MIB), store.claim('second', 300 * MIB)]).toEqual([
      false,
      true,
    ]);
    expect(() => store.create('third', 200 * MIB)).toThrow('there is room for 12 MiB');
    await store.removeAll();
    expect(readdirSync(parent)).toEqual([]);
  }, 60_000);

  test('are not kept in a folder that is a link', () => {
    const [parent, elsewhere] = [folderWith({}), folderWith({})];
    symlinkSync(elsewhere, join(parent, 'store'));
    expect(() => storeAt(join(parent, 'store')).create('first', MIB)).toThrow('another user');
    expect(readdirSync(elsewhere)).toEqual([]);
  });
});
