import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { DrvsError } from '@drvs/contracts';
import { afterAll, describe, expect, jest, test } from '@jest/globals';
import * as fc from 'fast-check';
import { dockerSave, ociLayout, symlink, tarOf } from '../../../../../test/support/image-archives.js';
import { describeWith } from '../../../../../test/support/requirements.js';
import { convert } from './converter/convert.js';
import { linesOf } from './image-job.js';
import { ImagePool } from './image-pool.js';
import { ImageStore } from './image-store.js';
import { ARCHITECTURE } from './manifests.js';

jest.setTimeout(180_000);
const MIB = 2 ** 20;
const scratch = fs.mkdtempSync(join(tmpdir(), 'drvs-images-'));
afterAll(() => fs.rmSync(scratch, { recursive: true }));
const newFolder = () => fs.mkdtempSync(join(scratch, 'folder-'));
const { signal } = new AbortController();
const archivePath = join(scratch, 'image.tar');

async function converted(archive, limits = {}) {
  const fds = { spool: fs.openSync(join(scratch, 'spool'), 'w+'), output: fs.openSync(archivePath, 'w') };
  try {
    return await convert(
      [await archive],
      fds,
      { maxBytes: 8 * MIB, maxFiles: 100, ...limits },
      async (name) => name,
    );
  } finally {
    for (const fd of Object.values(fds)) fs.closeSync(fd);
  }
}

async function stored(archive) {
  const [pool, cache] = [newFolder(), join(newFolder(), 'images')];
  const store = new ImageStore(cache, new ImagePool(() => pool));
  const facts = await converted(archive);
  await store.pool.store('first', facts.digest, archivePath, signal);
  return {
    ...facts,
    store,
    cache,
    files: () => fs.readdirSync(join(pool, 'images')).map((name) => join(pool, 'images', name)),
  };
}

/** Each path of the unpacked root with its mode and a link's target. */
async function unpacked(archive) {
  const { store, digest } = await stored(archive);
  const root = await store.rootOf(digest);
  const lines = execFileSync('find', [root, '-mindepth', '1', '-printf', '%P %m %l\\n'], {
    encoding: 'utf8',
  });
  return { root, store, digest, listing: lines.trim().split(/ ?\n/).sort() };
}

const SHELL = { 'bin/sh': { content: 'shell', mode: 0o755 } };
const rootWith = (entries) => tarOf({ ...SHELL, ...entries });
const layerWith = async (entries) => tarOf(ociLayout([await rootWith(entries)]));

describe('A root tarball', () => {
  test('is unpacked readable by all, without setuid bits, /dev entries and pipes', async () => {
    const long = `etc/${'ñ'.repeat(100)}`;
    const { root, listing } = await unpacked(
      rootWith({
        './': { type: 'directory' },
        './bin/su': { content: 'su', mode: 0o6711 },
        'bin/again': { type: 'link', linkname: './bin/su' },
        etc: { type: 'directory', mode: 0o1700 },
        'etc/passwd': symlink('/etc/shadow'),
        [long]: { content: 'long', mode: 0o600, uid: 42 },
        'dev/null': { type: 'character-device', devmajor: 1, devminor: 3 },
        pipe: { type: 'fifo' },
      }),
    );
    expect(listing).toEqual([
      'bin 755',
      'bin/again 755',
      'bin/sh 755',
      'bin/su 755',
      'etc 755',
      'etc/passwd 777 /etc/shadow',
      `${long} 644`,
    ]);
    expect(fs.statSync(join(root, 'bin/su'))).toMatchObject({ nlink: 2, mtimeMs: 1e12 });
    expect(fs.statSync(join(root, 'bin/su')).uid).not.toBe(0);
    expect(fs.readFileSync(join(root, long), 'utf8')).toBe('long');
  });

  describeWith('compressors')('compressed', () => {
    const compressions = {
      gzip: gzipSync,
      zstd: zstdCompressSync,
      xz: (input) => execFileSync('xz', ['-0'], { input }),
    };

    test.each(Object.keys(compressions))(
      'with %s has the same digest, and is refused when cut or a bomb',
      async (name) => {
        const plain = await rootWith({ data: 'x'.repeat(5_000) });
        const packed = compressions[name](plain);
        expect((await converted(packed)).digest).toBe((await converted(plain)).digest);
        await expect(converted(packed.subarray(0, -5))).rejects.toThrow(/truncated or damaged/);
        const bomb = compressions[name](Buffer.concat([plain, Buffer.alloc(4 * MIB)]));
        await expect(converted(bomb, { maxBytes: MIB })).rejects.toThrow('needs more than 1 MiB');
      },
    );
  });

  test('has a digest that does not depend on the order of its entries', async () => {
    const { digest } = await converted(tarOf({ a: '1', b: '2' }));
    expect((await converted(tarOf({ b: '2', a: '1' }))).digest).toBe(digest);
    expect((await converted(tarOf({ a: '1', b: '3' }))).digest).not.toBe(digest);
  });

  test('is refused wherever it is cut', async () => {
    const whole = await rootWith({ zeros: Buffer.alloc(1_024), año: 'has a pax header', last: 'x' });
    for (let length = 0; length <= whole.length - 1_024; length += 256)
      await expect(converted(whole.subarray(0, length))).rejects.toThrow(
        /truncated or damaged|not a tar archive/,
      );
  });
});

describe.each([
  ['An OCI layout', ociLayout],
  ['A docker save archive', dockerSave],
])('%s', (_, format) => {
  test('has its layers applied in order, with whiteouts and links inside the image', async () => {
    const outside = newFolder();
    const layers = [
      await rootWith({
        gone: '',
        'opaque/old': '',
        'opaque/sub/old': '',
        'usr/lib/a': '',
        lib: symlink('usr/lib'),
        out: symlink(outside),
      }),
      await tarOf({
        '.wh.gone': '',
        'opaque/sub/new': '',
        'opaque/.wh..wh..opq': '',
        'lib/b': '',
        'lib/.wh.a': '',
        '/out/x': '',
      }),
    ];
    const { listing, store, digest } = await unpacked(
      tarOf(format(layers, { config: { Env: ['PATH=/opt/bin', 'A=b=c'] } })),
    );
    expect(listing.filter((line) => line.endsWith(' 644'))).toEqual(
      ['opaque/sub/new 644', `${outside.slice(1)}/x 644`, 'usr/lib/b 644'].sort(),
    );
    expect(fs.readdirSync(outside)).toEqual([]);
    expect(await store.environmentOf(digest)).toEqual(['SHELL=/bin/sh', 'PATH=/opt/bin', 'A=b=c']);
  });

  test.each([
    [{ architecture: 's390x' }, `the image is for linux/s390x, but the node is linux/${ARCHITECTURE}`],
    [{ os: 'windows' }, 'the image is for windows/'],
    [{ rootfs: { diff_ids: ['sha256:0'] } }, 'a layer does not match its digest'],
    [{ rootfs: { diff_ids: [] } }, 'truncated or damaged'],
    [{ config: { Env: ['A=\0'] } }, 'configuration is invalid'],
  ])('with %j is refused', async (configuration, message) => {
    await expect(converted(tarOf(format([await rootWith({})], configuration)))).rejects.toThrow(message);
  });

  test('may hold nothing but the folder of one program', async () => {
    const layer = await tarOf({ 'app/etc/settings': '', 'app/manifest.json': '' });
    expect(await converted(tarOf(format([layer])))).toMatchObject({ files: 4 });
  });

  test('counts all its layers against the limits', async () => {
    const layer = await rootWith({ big: Buffer.alloc(600_000) });
    await expect(converted(tarOf(format([layer, layer])), { maxBytes: MIB })).rejects.toThrow(
      'needs more than 1 MiB',
    );
  });
});

describe('The converter refuses', () => {
  const foreign = Buffer.alloc(64);
  foreign.write('\x7fELF\x02\x01', 'latin1');
  foreign.writeUInt16LE(22, 18);
  const HOSTILE = [
    [{ '../escape': '' }, 'leads outside'],
    [{ 'a/../../escape': '' }, 'leads outside'],
    [{ 'a/link': symlink('../../etc') }, 'leads outside'],
    [{ link: symlink('/../etc') }, 'leads outside'],
    [{ hard: { type: 'link', linkname: '../../etc/passwd' } }, 'leads outside'],
    [{ out: symlink('/etc'), hard: { type: 'link', linkname: 'out/passwd' } }, 'names no file in the image'],
    [{ loop: symlink('loop'), 'loop/x': '' }, 'leads through a file or a link'],
    [{ 'bin/sh/x': '' }, 'leads through a file or a link'],
    [{ '.': symlink('/') }, 'root is not a folder'],
    [{ disk: { type: 'block-device', devmajor: 8 } }, '"disk" is a device node'],
    [{ [`${'a/'.repeat(200)}x`]: '' }, 'too long'],
    [{ ['a'.repeat(256)]: '' }, 'too long'],
    [{ holes: { content: '', pax: { 'GNU.sparse.major': '1' } } }, 'sparse'],
    [{ 'bin/sh': { content: foreign, mode: 0o755 } }, 'the image is for linux/s390x'],
    [Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`f${at}`, ''])), 'more than 100 files'],
    [
      Object.fromEntries(['a', 'b'].map((top) => [`${top}/`.repeat(60), { type: 'directory' }])),
      'more than 100 files',
    ],
  ];

  test.each(HOSTILE.map(([entries, message], at) => [at, message, entries]))(
    'hostile archive %i, as a root and as a layer: %s',
    async (_, message, entries) => {
      await expect(converted(rootWith(entries))).rejects.toThrow(message);
      await expect(converted(layerWith(entries))).rejects.toThrow(message);
    },
  );

  test.each([
    [{ '/etc/passwd': '' }, 'leads outside'],
    [{ out: symlink('/tmp'), 'out/x': '' }, 'leads through a file or a link'],
    [{ 'rootfs/etc/passwd': '' }, 'inside the folder "rootfs"'],
    [{ 'metadata.yaml': '', 'rootfs/usr/bin/sh': '' }, 'inside the folder "rootfs"'],
    [{ '._saved': '', 'saved/manifest.json': '[]' }, 'inside the folder "saved"'],
    [{}, 'the image is empty'],
    [{ 'manifest.json': '[]' }, 'holds 0 images'],
    [{ 'manifest.json': '[{"Config":"../../etc/passwd","Layers":[]}]' }, 'is missing'],
    [{ 'oci-layout': '', 'index.json': symlink('/etc/passwd') }, 'is missing'],
  ])('%j: %s', async (entries, message) => {
    await expect(converted(tarOf(entries))).rejects.toThrow(message);
  });

  test('a file that announces too many bytes, before they come', async () => {
    const header = (await tarOf({ big: Buffer.alloc(2 * MIB) })).subarray(0, 1_024);
    await expect(converted(header, { maxBytes: MIB })).rejects.toMatchObject({ code: 'PayloadTooLarge' });
  });

  test('a layout with a changed blob, and what is no archive', async () => {
    const files = ociLayout([await rootWith({})]);
    const blob = Object.keys(files).find((name) => Buffer.isBuffer(files[name]));
    await expect(converted(tarOf({ ...files, [blob]: 'other' }))).rejects.toThrow(
      'does not match its digest',
    );
    await expect(converted(Buffer.from('FROM debian\n'.repeat(100)))).rejects.toThrow('not a tar archive');
  });
});

test('any archive is either refused with a hint, or unpacks inside its folder', async () => {
  const outside = newFolder();
  const path = fc
    .array(fc.constantFrom('a', 'a', 'b', 'b', 'c', '..', '.', '.wh.a', '.wh..wh..opq'), {
      minLength: 1,
      maxLength: 3,
    })
    .map((parts) => parts.join('/'));
  const entry = fc.oneof(
    fc.constantFrom('text', { type: 'directory' }, symlink(outside)),
    path.map(symlink),
    path.map((linkname) => ({ type: 'link', linkname })),
  );
  const layers = fc.array(fc.array(fc.tuple(path, entry), { maxLength: 3 }), { minLength: 1, maxLength: 3 });
  let accepted = 0;
  await fc.assert(
    fc.property(layers, async (entries) => {
      const archive = await tarOf(dockerSave(await Promise.all(entries.map(tarOf))));
      const refusal = await converted(archive).then(
        () => null,
        (error) => error,
      );
      if (refusal)
        return void expect(refusal).toMatchObject({ code: 'InvalidInput', hint: expect.any(String) });
      execFileSync('tar', ['-xf', archivePath, '-C', newFolder()]);
      expect(fs.readdirSync(outside)).toEqual([]);
      accepted++;
    }),
    { seed: 1, numRuns: 150 },
  );
  expect(accepted).toBeGreaterThan(20);
});

test('an archive with changed bytes never fails in another way than by a refusal', async () => {
  const whole = await layerWith({ link: symlink('bin') });
  const changes = fc.array(fc.tuple(fc.nat(whole.length - 1), fc.nat(255)), { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(changes, async (bytes) => {
      const changed = Buffer.from(whole);
      for (const [at, value] of bytes) changed[at] = value;
      await converted(changed).catch((error) => expect(error).toBeInstanceOf(DrvsError));
    }),
    { seed: 1, numRuns: 150 },
  );
});

describe("A layer's whiteouts", () => {
  const FOLDER = { type: 'directory' };
  const lower = { 't/f': '', 't/g': '', 't/u/h': '', 'usr/lib/a': '', lib: symlink('usr/lib'), file: '' };
  const permutations = (items) =>
    items.length < 2
      ? [items]
      : items.flatMap((item, at) => permutations(items.toSpliced(at, 1)).map((rest) => [item, ...rest]));
  const T = 't t/f t/g t/u t/u/h';

  test.each([
    [{ '.wh.t': '', 't/.wh.f': '' }, T, ''],
    [{ '.wh.t': '', 't/u/.wh.h': '', 't/.wh..wh..opq': '' }, T, ''],
    [{ '.wh.t': '', 't/.wh.f': '', 't/new': '' }, 't/f t/g t/u t/u/h', 't/new'],
    [{ '.wh.t': '', t: FOLDER, 't/.wh.f': '' }, 't/f t/g t/u t/u/h', ''],
    [{ 't/.wh..wh..opq': '', 't/u/.wh.h': '', 't/f': 'new' }, 't/g t/u t/u/h', ''],
    [{ t: 'now a file', 't/.wh.f': '' }, 't/f t/g t/u t/u/h', ''],
    [{ t: symlink('usr/lib'), 't/.wh.a': '' }, 't/f t/g t/u t/u/h', ''],
    [{ '.wh.lib': '', 'lib/.wh.a': '' }, 'lib', ''],
    [{ '.wh.lib': '', 'lib/b': '' }, '', 'lib/b'],
    [{ lib: FOLDER, 'lib/.wh..wh..opq': '' }, '', ''],
    [{ '.wh.file': '', 'file/.wh.x': '', 'file/y': '' }, '', 'file/y'],
    [{ '.wh.file': '', moved: { type: 'link', linkname: 'file' } }, 'file', 'moved'],
    [{ 'new/.wh..wh..opq': '', '.wh.none': '' }, '', 'new'],
  ])('%j have the same effect in any order', async (entries, removed, added) => {
    const base = await rootWith(lower);
    const pathsAfter = async (...layers) => {
      const { digest } = await converted(tarOf(ociLayout([base, ...layers])));
      const names = execFileSync('tar', ['-tf', archivePath], { encoding: 'utf8' });
      return { digest, paths: Array.from(names.matchAll(/^root\/(.+?)\/?$/gm), ([, path]) => path).sort() };
    };
    const kept = (await pathsAfter()).paths.filter((path) => !removed.split(' ').includes(path));
    const results = [];
    for (const order of permutations(Object.entries(entries)))
      results.push(await pathsAfter(await tarOf(order)));
    const expected = { digest: results[0].digest, paths: [...kept, ...(added ? [added] : [])].sort() };
    expect(results).toEqual(results.map(() => expected));
  });
});

describe('The store', () => {
  test('keeps the file of a deleted image for another of that digest, whose own was lost', async () => {
    const { store, digest, files } = await stored(rootWith({}));
    await store.pool.remove('first', signal, ['heir']);
    expect(files()).toEqual([expect.stringMatching(/\.heir\.tar$/)]);
    expect(await store.pool.digests(signal)).toEqual(new Set([digest]));
    expect(await store.pool.isIntact(digest, signal)).toBe(true);
    fs.appendFileSync(files()[0], 'x');
    expect(await store.pool.isIntact(digest, signal)).toBe(false);
    expect(await new ImagePool(newFolder).digests(signal)).toEqual(new Set());
  });

  test('keeps equal images once, until the last of them is deleted', async () => {
    const { store, digest, files } = await stored(rootWith({}));
    await store.pool.store('second', digest, archivePath, signal);
    expect(files().map((file) => fs.statSync(file).nlink)).toEqual([2, 2]);
    await store.pool.remove('first', signal);
    expect(fs.readdirSync(await store.rootOf(digest))).toEqual(['bin']);
    await store.pool.remove('second', signal);
    expect(files()).toEqual([]);
  });

  test('unpacks once, out of reach of other users, and removes what is unused', async () => {
    const { store, digest, cache } = await stored(rootWith({}));
    const [root] = await Promise.all([
      store.rootOf(digest),
      store.rootOf(digest),
      store.keepOnly(() => [digest]),
    ]);
    expect(fs.statSync(cache).mode & 0o777).toBe(0o700);
    await store.keepOnly(() => [digest]);
    expect(fs.existsSync(root)).toBe(true);
    await store.keepOnly(() => []);
    expect(fs.readdirSync(cache)).toEqual([]);
  });

  test('reports a missing or damaged image, and a new import repairs it', async () => {
    const { store, digest, cache, files } = await stored(rootWith({}));
    await expect(store.rootOf(`sha256:${'0'.repeat(64)}`)).rejects.toMatchObject({ code: 'NotFound' });
    const [file] = files();
    fs.writeFileSync(file, fs.readFileSync(file, 'latin1').replace('shell\0', 'smell\0'), 'latin1');
    fs.utimesSync(file, 1, 1);
    await expect(store.rootOf(digest)).rejects.toMatchObject({ code: 'StorageDamaged' });
    expect(fs.readdirSync(cache)).toEqual([]);
    await store.pool.store('second', digest, archivePath, signal);
    expect(fs.readFileSync(join(await store.rootOf(digest), 'bin/sh'), 'utf8')).toBe('shell');
  });
});

test("a command's output becomes short lines without control characters", async () => {
  const lines = await Array.fromAsync(
    linesOf(['a\0\x1b[0m\r\nb', 'c\n', 'x'.repeat(5_000), 'x'.repeat(5_000)]),
  );
  expect(lines).toEqual(['a  [0m', 'bc', 'x'.repeat(1_000)]);
});
