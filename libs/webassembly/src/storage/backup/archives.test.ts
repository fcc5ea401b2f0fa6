import { hash, randomBytes, randomUUID } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { hostFiles } from '../vfs/host-files.js';
import { HostFileStore } from '../vfs/host-store.js';
import { resize } from '../vfs/link.js';
import { VfsServer } from '../vfs/main.js';
import { VfsHarness } from '../vfs/testing/vfs-harness.js';
import { Archives } from './archives.js';
import { TreeExport } from './tree-export.js';

const opened = [];
afterEach(() => {
  for (const { store } of opened) store.abandon();
  for (const { folder } of opened.splice(0)) rmSync(folder, { recursive: true, force: true });
});

function open(folder = mkdtempSync(join(tmpdir(), 'drvs-export-')), limitBytes = 2 ** 30) {
  const store = new HostFileStore({ dataFolder: folder });
  const { control, state } = new VfsServer({ port: new VfsHarness().port, store, devices: {}, limitBytes });
  const inode = (name: string) => state.tree.root.entries.get(name)?.inode;
  opened.push({ store, folder });
  return { control, state, store, folder, inode };
}

function exported({ state, folder }, between = () => {}) {
  const tree = new TreeExport(state, folder);
  const batches = [];
  do {
    between();
    batches.push(tree.next());
  } while (batches.at(-1).pieces.length > 0);
  tree.close();
  return { ...tree.totals, batches };
}

const digest = ({ batches }) => batches.map(({ pieces, body }) => ({ pieces, body: hash('sha256', body) }));

function imported({ control }, { batches, ...totals }, commits = true) {
  const session = randomUUID();
  control.importArchive({ step: 'begin', session, ...totals });
  for (const batch of batches) control.importArchive({ step: 'write', session, ...batch });
  if (commits) control.importArchive({ step: 'commit', session });
}

describe('An export', () => {
  it('has the files as they were at its start, whatever is done to them meanwhile', async () => {
    const name = fc.constantFrom('a', 'b', 'c');
    const action = fc.tuple(
      fc.constantFrom('write', 'write', 'resize', 'empty', 'remove', 'snapshot', 'sync'),
      name,
      fc.nat(800_000),
    );
    await fc.assert(
      fc.property(fc.array(action, { minLength: 12, maxLength: 20 }), (actions) => {
        const vfs = open();
        const { control, state, store, inode } = vfs;
        control.makeDirectory('/.snapshots');
        for (const each of 'abc') control.writeFile(`/${each}`, randomBytes(700_001));
        const changes = {
          write: (file, offset) => control.writeFile(`/${file}`, randomBytes(40_000), { offset }),
          resize: (file, size) => inode(file) && resize(state, inode(file), size),
          empty: (file) => control.writeFile(`/${file}`, randomBytes(9), { truncate: true }),
          remove: (file) => inode(file) && control.remove(`/${file}`),
          snapshot: (file) =>
            inode('.snapshots').entries.get(file)
              ? control.remove(`/.snapshots/${file}`, true)
              : control.makeDirectory(`/.snapshots/${file}`),
          sync: () => store.sync(null),
        };
        const expected = digest(exported(vfs));
        const left = [...actions];
        const change = () => {
          for (const [kind, file, number] of left.splice(0, 4)) changes[kind](file, number);
        };
        expect(digest(exported(vfs, change))).toEqual(expected);
      }),
      { numRuns: 25 },
    );
  }, 120_000);

  it('fails with the name of a file that has rotted', async () => {
    const { control, store, folder } = open();
    control.writeFile('/home/thesis', randomBytes(100_000));
    store.sync(null);
    await store.storeChecksums(0);
    store.close();
    const path = readdirSync(folder, { recursive: true })
      .map((name) => join(folder, name))
      .find((each) => statSync(each).size === 100_000);
    const bytes = readFileSync(path);
    bytes[99_999] ^= 1;
    writeFileSync(path, bytes);
    expect(() => exported(open(folder))).toThrow('/home/thesis is damaged');
  });
});

describe('An import', () => {
  function sample() {
    const vfs = open(undefined, 2_000_000);
    const { control, state, inode } = vfs;
    control.writeFile('/data', randomBytes(600_000), { offset: 1_200_000, mode: 0o4750 });
    control.writeFile('/home/a/b/empty', Buffer.alloc(0), { parents: true, mode: 0 });
    control.link('../nowhere', '/home/a/dangling');
    state.commit({
      kind: 'link',
      inode: inode('data').number,
      parent: inode('home').number,
      name: 'same',
      at: 5,
    });
    Object.assign(inode('data'), { uid: 4_000_000_000, gid: 7, modifiedMs: 123_456, modifiedNanos: 789 });
    return vfs;
  }

  it('replaces the files of a nearly full disk durably, with links, owners and times', () => {
    const vfs = sample();
    const archive = exported(vfs);
    vfs.control.writeFile('/data', Buffer.from('changed'));
    vfs.control.writeFile('/newer', Buffer.from('newer'));
    imported(vfs, archive);
    vfs.store.abandon();
    const reopened = open(vfs.folder);
    expect(digest(exported(reopened))).toEqual(digest(archive));
    expect(reopened.inode('data')).toMatchObject({
      links: 2,
      uid: 4_000_000_000,
      mode: 0o4750,
      modifiedNanos: 789,
    });
  });

  it('leaves the old files, and nothing else, when it is interrupted', () => {
    const vfs = open();
    vfs.control.writeFile('/home/mine', Buffer.from('mine'));
    const before = digest(exported(vfs));
    imported(vfs, exported(sample()), false);
    vfs.store.close();
    const reopened = open(vfs.folder);
    expect(digest(exported(reopened))).toEqual(before);
    expect(reopened.control.list('/.snapshots')).toEqual([]);
  });

  it('is refused when it does not fit', () => {
    expect(() => imported(open(undefined, 1_000_000), exported(sample()))).toThrow(
      'the backup has 1800000 bytes',
    );
  });

  it("is checked beforehand against the disk, the node's free space and the folder of snapshots", async () => {
    const { control, state, folder } = open();
    const check = async (more) => {
      const params = { files: 1, bytes: 1, dataBytes: 1, localBytes: 1, node: 'node1', ...more };
      return (await new Archives(state, folder).methods(control)['archive.checkImport'](params)).refusal
        ?.message;
    };
    expect(await check({})).toBeUndefined();
    expect(await check({ bytes: 2 ** 31 })).toMatch('the backup has');
    const { free } = hostFiles;
    // The store writes nothing into the last 32 MiB.
    hostFiles.free = () => 40 * 2 ** 20;
    const refusals = [await check({}), await check({ localBytes: 10 * 2 ** 20 })];
    hostFiles.free = free;
    expect(refusals).toEqual([undefined, expect.stringContaining('the disk of node1 is too full')]);
    control.writeFile('/.snapshots', Buffer.alloc(0));
    expect(await check({})).toMatch('is not a directory');
  });

  it.each(['../x', '/x', 'dev', 'home', 'home/..', 'home/a/dangling/x', 'x'.repeat(256)])(
    'refuses the entry %s',
    (path) => {
      const archive = exported(sample());
      const { entry } = archive.batches[0].pieces[0];
      archive.batches.at(-1).pieces.push({ entry: { ...entry, path }, offset: 0, length: 0 });
      expect(() => imported(open(), archive)).toThrow('the archive is malformed');
    },
  );
});
