import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TreeBatch, UPLOAD_MODE } from '@drvs/contracts';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { openStorage, type Storage } from '../storage.js';
import { VfsServer } from '../vfs/main.js';
import { fileMethods } from './file-methods.js';
import { readTree, writeTree } from './file-tree.js';
import { TemporaryFiles } from './temporary-files.js';

let dataFolder: string;
let storage: Storage;
const open = () =>
  openStorage({
    dataFolder,
    diskBytes: 500_000,
    port: () => ({ now: Date.now }) as never,
    onTrouble: () => {},
  });
const file = { path: 'file', kind: 'file', mode: 0o640, modifiedMs: 1000.25, size: 3, inline: true } as const;

beforeEach(() => {
  dataFolder = mkdtempSync(join(tmpdir(), 'drvs-tree-'));
  storage = open();
});
afterEach(() => {
  storage.close();
  rmSync(dataFolder, { recursive: true });
});

test('a file that is replaced keeps its owner, and its mode unless another is given', () => {
  const { vfs, servers } = storage;
  const methods = fileMethods(vfs);
  const inodeOf = (name: string) =>
    (servers.find((server) => server instanceof VfsServer) as VfsServer).state.tree.root.entries!.get(name)!
      .inode;
  const attributes = () => [inodeOf('file').uid, inodeOf('file').gid, inodeOf('file').mode & 0o7777];
  const save = (keep?: 'owner' | 'owner-and-mode') => {
    vfs.writeFile('/draft', Buffer.from('new'), { mode: 0o600 });
    methods['file.rename']({ from: '/draft', to: '/file', keep }, null as never);
    return attributes();
  };
  vfs.writeFile('/file', Buffer.from('old'), { mode: 0o2775 });
  Object.assign(inodeOf('file'), { uid: 1000, gid: 50 });
  expect(save('owner-and-mode')).toEqual([1000, 50, 0o2775]);
  expect(save('owner')).toEqual([1000, 50, 0o600]);
  writeTree(vfs, '/', [file], Buffer.from('new'));
  expect(attributes()).toEqual([1000, 50, 0o640]);
  expect(save()).toEqual([0, 0, 0o600]);
});

test('a file survives a replacement that does not fit, and a restart', () => {
  writeTree(storage.vfs, '/tmp', [file], Buffer.from('old'));
  for (const path of ['file', 'new'])
    expect(() =>
      writeTree(storage.vfs, '/tmp', [{ ...file, path, size: 900_000 }], Buffer.alloc(900_000)),
    ).toThrow(`/tmp/${path} could not be written`);
  storage.close();
  storage = open();
  expect(readTree(storage.vfs, '/tmp', null)).toEqual({
    page: { entries: [file], next: null },
    contents: Buffer.from('old'),
  });
});

test('a listing resumes after any entry', () => {
  for (const path of ['a/b/c', 'a/z', 'a.b', 'b/a']) storage.vfs.makeDirectory(`/tmp/${path}`, true);
  const { entries } = readTree(storage.vfs, '/', null).page;
  expect(entries).toContainEqual(expect.objectContaining({ path: 'proc', kind: 'special' }));
  for (const [index, { path }] of entries.entries())
    expect(readTree(storage.vfs, '/', path).page.entries).toEqual(entries.slice(index + 1));
});

test('no batch changes anything outside its directory', async () => {
  const { vfs } = storage;
  vfs.makeDirectory('/tmp/target');
  vfs.writeFile('/home/a', Buffer.from('kept'));
  const outside = () =>
    readTree(vfs, '/', null).page.entries.filter(({ path }) => !path.startsWith('tmp/target'));
  const before = outside();
  const path = fc.constantFrom('a', 'b', 'a/a', 'a/b', 'b/a', 'a/b/a', '../a', '/home/a');
  const entry = fc.oneof(
    fc.record({ path, kind: fc.constantFrom('file', 'directory'), inline: fc.boolean() }),
    fc.record({
      path,
      kind: fc.constant('symlink'),
      target: fc.constantFrom('..', '/home', '/home/a', '/new'),
    }),
  );
  await fc.assert(
    fc.property(fc.array(entry), (entries) => {
      for (const each of entries) {
        const batch = TreeBatch.safeParse({ entries: [{ ...each, mode: 0, modifiedMs: 0 }] }).data;
        try {
          writeTree(vfs, '/tmp/target', batch?.entries ?? [], Buffer.alloc(0));
        } catch (error) {
          expect(['NotFound', 'AlreadyExists', 'InvalidInput']).toContain((error as { code: string }).code);
        }
      }
      expect(outside()).toEqual(before);
      for (const name of vfs.names('/tmp/target')) vfs.remove(`/tmp/target/${name}`, true);
    }),
    { numRuns: 500 },
  );
});

test('only uploads that are marked, old and unused are swept', () => {
  const { vfs } = storage;
  for (const name of ['abandoned', 'fresh', 'unmarked', 'used']) {
    vfs.writeFile(`/tmp/run/${name}`, Buffer.alloc(1), { parents: true });
    vfs.setAttributes(
      `/tmp/run/${name}`,
      name === 'unmarked' ? 0o644 : UPLOAD_MODE,
      name === 'fresh' ? Date.now() : 0,
    );
  }
  new TemporaryFiles(vfs, () => [{ program: '/tmp/run/used', stdinPath: null }]).sweep(Date.now());
  expect(vfs.names('/tmp/run')).toEqual(['fresh', 'unmarked', 'used']);
});
