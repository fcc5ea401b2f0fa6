import { execFileSync, spawn } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { ArchiveMethods, DrvsError, hostUidOf, TASK_UID, TreePage, WithBody } from '@drvs/contracts';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { describeAsRoot } from '../../../../../test/support/requirements.js';
import { parseParameters } from '../../driver/methods.js';
import { bytesOf, nameOf } from './names.js';
import { PoolFiles } from './pool-files.js';

const MIB = 1_048_576;
let root: string;
let drvms: Drvm[];

class Drvm {
  readonly folder;
  readonly home;
  readonly linux;
  readonly files;

  constructor(number = 1, homeGiB = 1, pool = root) {
    this.folder = join(pool, 'drvms', randomUUID());
    this.home = join(this.folder, 'home');
    for (const name of ['home', 'state']) fs.mkdirSync(join(this.folder, name), { recursive: true });
    this.linux = { number, image: null, homeGiB };
    this.files = new PoolFiles(this);
    drvms.push(this);
  }

  async call(method, params, body: Uint8Array | string = '') {
    const reply = await this.files.methods[method](parseParameters(method, params), {
      body: Buffer.from(body),
    });
    return reply instanceof WithBody ? { ...reply.result, body: Buffer.from(reply.body) } : reply;
  }

  sh(script: string) {
    return execFileSync('bash', ['-ec', script], { cwd: this.home, encoding: 'latin1' });
  }

  /** @param between runs after each batch */
  async backUp(between = (_pieces) => {}) {
    const session = randomUUID();
    await this.call('archive.beginExport', { session });
    const batches = [];
    for (let sequence = 0; ; sequence++) {
      const batch = await this.call('archive.read', { session, sequence });
      const { pieces, ...notes } = ArchiveMethods['archive.read'].result.parse(batch);
      if (pieces.length === 0) return { batches, ...notes };
      batches.push(batch);
      between(pieces);
    }
  }

  async stage(batches) {
    const session = randomUUID();
    await this.call('archive.beginImport', { session, files: 0, bytes: 0 });
    for (const { pieces, body } of batches) await this.call('archive.write', { session, pieces }, body);
    return session;
  }

  async restore(batches) {
    await this.call('archive.commitImport', { session: await this.stage(batches) });
  }

  listing() {
    return this.sh(`find . -mindepth 1 -printf '%p %y %m %l %Ts\\n' | sort
      find . -type f -printf '%p %n\\n' -exec cksum {} + | sort`);
  }
}

let lab: Drvm;
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'drvs-pool-'));
  drvms = [];
  lab = new Drvm();
  fs.mkdirSync(join(root, 'host'));
  fs.writeFileSync(join(root, 'host/secret'), 'secret');
});
afterEach(async () => {
  for (const { files } of drvms) {
    // Waits for the removal of what a restore has left.
    await files.methods['archive.beginImport']({ session: randomUUID(), files: 0, bytes: 0 }, {});
    files.close();
  }
  execFileSync('sh', ['-c', 'chmod -R u+rwX "$0"; rm -rf "$0"', root]);
});

const failure = (code: string, message = '') => ({ code, message: expect.stringContaining(message) });

test('every name converts to well-formed Unicode and back', async () => {
  const piece = fc.oneof(
    fc.uint8Array({ maxLength: 3 }),
    fc.constantFrom('é', '\uef80', '\uefff', '\ufffd', '\ufeff', '😀').map((each) => Buffer.from(each)),
  );
  const converts = (pieces) => {
    const name = nameOf(Buffer.concat(pieces));
    return name.isWellFormed() && bytesOf(name).equals(Buffer.concat(pieces));
  };
  await fc.assert(fc.property(fc.array(piece), converts), { seed: 1, numRuns: 2_000 });
  expect(nameOf(Buffer.from('año 😀'))).toBe('año 😀');
});

describe('the file API', () => {
  test('does not rename a file to the name of a missing directory', async () => {
    lab.sh('touch f');
    await expect(lab.call('file.rename', { from: '/home/f', to: '/home/missing/' })).rejects.toThrow(
      'not a directory',
    );
    expect(lab.sh('ls')).toBe('f\n');
  });

  test('with `noReplace`, renames only to a free name, and leaves nothing there after a failure', async () => {
    lab.sh('echo a > a; echo b > b; mkdir d; ln -s nowhere link');
    const rename = (from: string, to: string) =>
      lab.call('file.rename', { from: `/home/${from}`, to: `/home/${to}`, noReplace: true });
    for (const taken of ['b', 'd', 'link'])
      await expect(rename('a', taken)).rejects.toMatchObject({ code: 'AlreadyExists' });
    await expect(rename('missing', 'c')).rejects.toMatchObject({ code: 'NotFound' });
    await rename('a', 'c');
    await rename('d', 'e');
    expect(lab.sh('ls; cat b c')).toBe('b\nc\ne\nlink\nb\na\n');
  });

  test('writes, reads, lists, renames and removes, as the user of the tasks and without setuid', async () => {
    await lab.call('file.write', { path: '/home/a/b/f', parents: true, mode: 0o6444 }, 'hello');
    await lab.call('file.write', { path: '/home/a/b/f', offset: 5 }, ' world');
    await lab.call('file.rename', { from: '/home/a/b/f', to: '/home/a/../a/g' });
    const { body, eof } = await lab.call('file.read', { path: '/home/a/g', offset: 6 });
    expect([String(body), eof]).toEqual(['world', true]);
    expect(await text(await lab.files.openInput('/home/a/g', { start: 1 }))).toBe('ello world');
    expect(await lab.call('file.list', { path: '/' })).toMatchObject([{ path: '/home', kind: 'directory' }]);
    expect(await lab.call('file.list', { path: '/home/a/' })).toMatchObject([
      { path: '/home/a/b', kind: 'directory', mode: 0o755 },
      { path: '/home/a/g', kind: 'file', mode: 0o444, size: 11 },
    ]);
    const owner = process.getuid() || hostUidOf(lab.linux, TASK_UID);
    expect(lab.sh('find a -printf "%U\\n" | uniq')).toBe(`${owner}\n`);
    await expect(lab.call('file.remove', { path: '/home/a' })).rejects.toMatchObject(
      failure('StateConflict'),
    );
    lab.sh(`mv a ./$'-a\\xff\\n'; ln -s ${root}/host ./-a*/b; chmod 0 ./-a*/b`);
    await lab.call('file.remove', { path: '/home/-a\uefff\n', recursive: true });
    expect([fs.readdirSync(lab.home), fs.readdirSync(join(root, 'host'))]).toEqual([[], ['secret']]);
  });

  test.each([
    ['Timeout', 'first second'],
    ['NodeUnreachable', 'first second'],
    ['NotAllowed', 'NotAllowed'],
  ])('an input file whose second read fails with %s gives "%s"', async (code, expected) => {
    const [content, failures] = [Buffer.from('first second'), [new DrvsError(code, 'it is away')]];
    async function agent(_name, { method, params }) {
      if (method !== 'file.read') throw new DrvsError('NotFound', 'this agent only reads');
      if (params.offset > 0 && failures.length > 0) throw failures.pop();
      return { result: {}, body: content.subarray(params.offset, params.offset + 6) };
    }
    const { folder, linux } = new Drvm();
    const files = new PoolFiles({ folder, linux: { ...linux, accounts: 'personal' }, agent });
    const result = await text(await files.openInput('/home/ana/input')).catch((error) => error.code);
    files.close();
    expect(result).toBe(expected);
  });

  describe('with pieces of uploads in progress at once', () => {
    const draftOf = { path: '/home/target', mode: 0o644, modes: 'exact' };
    const piece = (drvm, name, offset, text) =>
      drvm.call('file.write', { path: `/home/${name}`, offset, mustExist: offset > 0, draftOf }, text);

    test('writes each to its own DRVM, file and offset before it responds', async () => {
      const uploads = [new Drvm(1), new Drvm(2)].flatMap((drvm) =>
        ['a', 'b'].map((name) => ({ drvm, name, content: randomBytes(64) })),
      );
      await Promise.all(
        uploads.map(async ({ drvm, name, content }) => {
          await piece(drvm, name, 0, content.subarray(0, 8));
          const send = async (offset, delayMs) => {
            const bytes = content.subarray(offset, offset + 8);
            await sleep(delayMs);
            await piece(drvm, name, offset, bytes);
            expect(fs.readFileSync(join(drvm.home, name)).subarray(offset, offset + 8)).toEqual(bytes);
          };
          await Promise.all([24, 8, 8, 56, 16, 48, 32, 40].map((offset, nth) => send(offset, nth >> 2)));
        }),
      );
      for (const { drvm, name, content } of uploads)
        expect(fs.readFileSync(join(drvm.home, name))).toEqual(content);
    });

    test('refuses all of them if the file was removed, and accepts a new upload', async () => {
      const drvm = new Drvm();
      await piece(drvm, 'a', 0, 'x');
      drvm.sh('rm a');
      const results = await Promise.allSettled([1, 2, 3].map((offset) => piece(drvm, 'a', offset, 'x')));
      expect(results.map(({ reason }) => reason?.code)).toEqual(['NotFound', 'NotFound', 'NotFound']);
      await piece(drvm, 'a', 0, 'y');
      await piece(drvm, 'a', 1, 'z');
      expect(drvm.sh('cat a')).toBe('yz');
    });
  });

  test('follows links as a task does, and reaches nothing outside /home', async () => {
    lab.sh(`mkdir d; echo ok > d/f; ln -s /home/d absolute; ln -s ../../../home/d/f relative; ln -s loop loop
      ln -s ${root}/host/secret host; ln -s ../state state; ln -s ../../../host up; mkfifo fifo`);
    for (const path of ['/home/absolute/f', '/home/relative', '/../home/absolute/../d/f'])
      expect(String((await lab.call('file.read', { path })).body)).toBe('ok\n');
    for (const [path, message] of [
      ['/home/host', 'leads outside /home'],
      ['/home/up/secret', 'leads outside /home'],
      ['/home/state/x', 'leads outside /home'],
      ['/home/../state/x', 'is outside /home'],
      ['/tmp/x', 'is outside /home'],
      ['/home/loop', 'too many levels'],
      ['/home/fifo', 'FIFO'],
      ['/home/d', 'is a directory'],
      ['/home/a\0b', 'NUL'],
      [`/home/${'x'.repeat(300)}`, '255 bytes'],
      ['home/x', 'not an absolute path'],
    ])
      for (const method of ['file.read', 'file.write'])
        await expect(lab.call(method, { path, parents: true })).rejects.toMatchObject(
          failure('InvalidInput', message),
        );
    expect(await lab.call('file.stat', { path: '/home/host' })).toMatchObject({ kind: 'symlink' });
    for (const path of ['/home', '/home/d/..', '/'])
      await expect(lab.call('file.remove', { path, recursive: true })).rejects.toMatchObject(
        failure('InvalidInput'),
      );
    await expect(lab.call('file.read', { path: '/home/none' })).rejects.toMatchObject(failure('NotFound'));
    expect(fs.readdirSync(join(lab.folder, 'state'))).toEqual([]);
  });

  test('stays in /home while a program keeps exchanging a directory and a link', async () => {
    lab.sh(`mkdir real; echo mine > real/secret; ln -s ${root}/host link`);
    const script = `const { renameSync } = require('fs'); console.log();
      while (process.ppid === ${process.pid}) for (const name of ['real', 'link']) { renameSync(name, 'd'); renameSync('d', name); }`;
    const guest = spawn(process.execPath, ['-e', script], { cwd: lab.home });
    await once(guest.stdout, 'data');
    const read = new Set();
    try {
      for (let round = 0; round < 200; round++) {
        await lab.call('file.write', { path: '/home/d/new' }, 'x').catch(() => {});
        read.add(String((await lab.call('file.read', { path: '/home/d/secret' }).catch(() => null))?.body));
      }
      expect(guest.exitCode).toBeNull();
    } finally {
      if (guest.kill()) await once(guest, 'exit');
    }
    expect(read).not.toContain('secret');
    expect(fs.readdirSync(join(root, 'host'))).toEqual(['secret']);
  });

  test('copies a tree in pages, and never writes through a link', async () => {
    lab.sh(
      `mkdir -p from/a/b to; cd from; touch a/b/{1..510}; echo x > $'z\\xe9'; ln -s nowhere a/link; chmod 555 a`,
    );
    let pages = 0;
    for (let after = null; pages === 0 || after !== null; pages++) {
      const page = await lab.call('file.readTree', { path: '/home/from', after });
      await lab.call(
        'file.writeTree',
        { path: '/home/to', entries: TreePage.parse(page).entries },
        page.body,
      );
      after = page.next;
    }
    const listing = (name) =>
      lab.sh(`cd ${name}; find . -printf '%p %y %m %l\\n' -type f -printf '%s %Ts\\n' | sort`);
    expect([pages, listing('to')]).toEqual([2, listing('from')]);
    lab.sh('ln -s /home/from to/link');
    const entries = [{ path: 'link/new', kind: 'file', mode: 0o644, modifiedMs: 0, inline: true }];
    await expect(lab.call('file.writeTree', { path: '/home/to', entries })).rejects.toMatchObject(
      failure('InvalidInput', '/home/to/link/new'),
    );
  });

  test('past a measured limit it refuses uploads and tasks, until files are removed', async () => {
    const small = new Drvm(2, 0);
    fs.writeFileSync(join(small.home, 'large'), randomBytes(2 * MIB));
    await small.files.serve(() => []);
    const refused = failure('InsufficientResources', '/home uses 2 of its 1 MiB');
    await expect(small.call('file.write', { path: '/home/x' }, randomBytes(MIB + 1))).rejects.toMatchObject(
      refused,
    );
    await expect(small.files.requireRoom()).rejects.toMatchObject(refused);
    expect(small.files.troubles().join()).toContain('uploads and new tasks are refused');
    await small.call('file.remove', { path: '/home/large' });
    await small.files.requireRoom();
    expect(await small.call('file.write', { path: '/home/x' }, 'x')).toEqual({ size: 1 });
  });

  test('removes old temporary uploads that no task needs', async () => {
    lab.sh(
      `mkdir -p .drvs/run; cd .drvs/run; touch -d '2 hours ago' old used unmarked; touch new; chmod +t old used new`,
    );
    await lab.files.serve(() => ['/home/.drvs/run/used']);
    expect(lab.sh('ls .drvs/run')).toBe('new\nunmarked\nused\n');
  });
});

describeAsRoot('a full pool', () => {
  test('refuses uploads and tasks, keeps its files, and recovers when space is freed', async () => {
    const pool = join(root, 'small');
    fs.mkdirSync(pool);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'tmpfs', pool]);
    const small = new Drvm(1, 1, pool);
    const untilFull = async (isFull: boolean) => {
      while (small.files.troubles().join().includes('is full') !== isFull) await sleep(50);
    };
    try {
      await small.call('file.write', { path: '/home/thesis' }, 'chapter 1');
      const refused = failure('InsufficientResources', 'is full');
      // It would fit, and leave nothing for other DRVMs.
      await expect(
        small.call('file.write', { path: '/home/big' }, randomBytes(3.875 * MIB)),
      ).rejects.toMatchObject(refused);
      expect(() => fs.writeFileSync(join(small.home, 'big'), randomBytes(5 * MIB))).toThrow('ENOSPC');
      await untilFull(true);
      await expect(small.files.requireRoom()).rejects.toMatchObject(refused);
      expect(String((await small.call('file.read', { path: '/home/thesis' })).body)).toBe('chapter 1');
      await small.call('file.remove', { path: '/home/big' });
      await untilFull(false);
      await small.files.requireRoom();
    } finally {
      drvms.pop().files.close();
      execFileSync('umount', ['--lazy', pool]);
    }
  }, 120_000);
});

test('slices prove that they share a folder, and a copy of it fails', async () => {
  const peer = new PoolFiles(lab);
  await lab.files.verifyProof(await peer.offerProof(), 'node2');
  peer.close();
  await expect(lab.files.verifyProof(await new Drvm().files.offerProof(), 'node3')).rejects.toMatchObject(
    failure('StateConflict', 'node3 does not share the storage pool'),
  );
});

describe('a backup', () => {
  const entry = (path, kind, target = '') => ({
    entry: { path, kind, target, size: 0, mode: 0o755, uid: 0, gid: 0, modifiedMs: 0, modifiedNanos: 0 },
    offset: 0,
    length: 0,
  });

  test('restores every kind of file into a DRVM with other uids, and names what it left out', async () => {
    lab.sh(`mkdir -p d/e empty; head -c 700000 /dev/urandom > d/e/large; ln d/e/large hard; ln d/e/large d/z
      echo a > $'latin\\xe9'; ln -s $'/x\\xff' link; touch -d 2001-01-01 none; chmod 555 d
      truncate -s 8M sparse; echo x >> sparse; truncate -s 16M sparse`);
    const before = lab.listing();
    lab.sh('mkfifo fifo');
    const { batches, warnings, warningTexts, harmlessWarnings } = await lab.backUp();
    expect(warnings).toEqual(['/home/fifo is a FIFO, socket or device, and was left out']);
    expect(harmlessWarnings).toEqual(warnings);
    expect(warningTexts).toMatchObject([{ values: ['home/fifo', { id: expect.stringContaining('FIFO') }] }]);
    const other = new Drvm(2, 0);
    other.sh('mkdir d; echo old > d/old');
    const { ino } = fs.statSync(other.home);
    await other.restore(batches);
    expect(other.listing()).toBe(before);
    expect(fs.statSync(other.home).ino).toBe(ino);
    expect(fs.statSync(join(other.home, 'sparse')).blocks * 512).toBeLessThan(MIB);
    const owner = process.getuid() || hostUidOf(other.linux, TASK_UID);
    expect(other.sh('find . -mindepth 1 -printf "%U\\n" | uniq')).toBe(`${owner}\n`);
  });

  test('of a tree that changes can be restored, and warns of each change', async () => {
    lab.sh('head -c 2000000 /dev/urandom > a; echo b > b; echo c > c; touch -d 2001-01-01 .');
    let isChanged = false;
    const { batches, warnings, harmlessWarnings } = await lab.backUp(() => {
      if (!isChanged) lab.sh('truncate -s 1 a; rm b');
      isChanged = true;
    });
    expect(harmlessWarnings).toEqual([]);
    expect(warnings).toEqual([
      '/home/a changed while it was read, and its copy may be inconsistent',
      '/home/b was removed or renamed before it was read',
      '/home had entries added, removed or renamed while it was read',
    ]);
    await lab.restore(batches);
    expect(lab.sh('ls; cat c')).toBe('a\nc\nc\n');
  });

  test('that cannot be read to its end fails, also for reads that were requested ahead', async () => {
    lab.sh(`for i in {1..70}; do mkdir ${'x'.repeat(250)}; cd x*; done 2>/dev/null`);
    const session = randomUUID();
    await lab.call('archive.beginExport', { session });
    const reads = [0, 1, 2, 3].map((sequence) => lab.call('archive.read', { session, sequence }));
    const outcomes = await Promise.allSettled(reads);
    expect(outcomes.find(({ reason }) => reason).reason).toMatchObject(
      failure('InvalidInput', 'is longer than'),
    );
    expect(outcomes.at(-1).status).toBe('rejected');
  });

  test('that is malformed, incomplete or too large changes nothing', async () => {
    const small = new Drvm(2, 0);
    small.sh('echo old > old');
    const before = small.listing();
    const home = entry('home', 'directory');
    for (const pieces of [
      [home, entry('home/../../x', 'file')],
      [home, entry('home/..', 'directory')],
      [home, entry('home/l', 'symlink', join(root, 'host')), entry('home/l/x', 'file')],
      [home, entry('home/l', 'symlink', join(root, 'host')), entry('home/x', 'link', 'home/l/secret')],
      [home, entry('home/x', 'file'), entry('home/x', 'file')],
      [home, entry('bin', 'directory')],
      [],
    ])
      await expect(small.restore([{ pieces, body: '' }])).rejects.toMatchObject(failure('InvalidInput'));
    fs.writeFileSync(join(lab.home, 'large'), randomBytes(2 * MIB));
    const { batches } = await lab.backUp();
    await expect(small.restore(batches.slice(0, 1))).rejects.toMatchObject(
      failure('InvalidInput', 'malformed'),
    );
    await expect(small.restore(batches)).rejects.toMatchObject(failure('InsufficientResources'));
    expect([small.listing(), fs.readdirSync(join(root, 'host'))]).toEqual([before, ['secret']]);
  });

  test.each([
    ['before the commit', 'true', 'a\nb\nold\n'],
    ['while old files move aside', 'mv $staged committed; mkdir old-1; mv $home/a old-1', 'a\nc\nnew\n'],
    [
      'while new files move in',
      'mkdir old-1; mv $home/* old-1; mv $staged filling; mv filling/a $home',
      'a\nc\nnew\n',
    ],
  ])('whose restore crashed %s leaves one whole tree', async (_when, crash, expected) => {
    lab.sh('echo new > a; touch c');
    const { batches } = await lab.backUp();
    lab.sh('echo old > a; mv c b');
    const session = await lab.stage(batches);
    lab.files.stopServing();
    lab.sh(`home=$PWD; staged=${session}; cd ../state/import; ${crash}`);
    await lab.files.serve(() => []);
    expect(lab.sh('ls; cat a')).toBe(expected);
  });
});

test("a restore is checked beforehand against the DRVM's disk, without holes, and the pool's free space", async () => {
  const check = async (drvm, bytes, dataBytes) =>
    (
      await drvm.call('archive.checkImport', {
        files: 1,
        bytes,
        dataBytes,
        localBytes: dataBytes,
        node: 'node1',
      })
    ).refusal;
  expect(await check(lab, 2 ** 40, 1)).toBeUndefined();
  expect(await check(lab, 2 ** 31, 2 ** 31)).toMatchObject(
    failure('InsufficientResources', "of the DRVM's disk"),
  );
  expect(await check(new Drvm(2, 2 ** 21), 2 ** 50, 2 ** 50)).toMatchObject(
    failure('InsufficientResources', 'is too full'),
  );
});

test('files and the output of runs share one limit, also where a quota covers only the files', async () => {
  const MIB = 2 ** 20;
  const { folder, home, linux } = new Drvm(1, 100 / 1_024);
  const files = new PoolFiles({ folder, linux, hasQuota: true });
  let outputMiB = 0;
  files.usage.attach({ listDeleted: async () => [], listOutput: async () => [{ bytes: outputMiB * MIB }] });
  try {
    fs.writeFileSync(join(home, 'data'), Buffer.alloc(10 * MIB, 1));
    await files.usage.measureAnew();
    await files.reserveUpload(200 * MIB);
    outputMiB = 80;
    await files.usage.measureAnew();
    expect(files.isLeftToQuota).toBe(false);
    await expect(files.reserveUpload(20 * MIB)).rejects.toThrow('with 80 MiB of output');
    await expect(files.reserveOutput(20 * MIB)).rejects.toThrow('the output does not fit');
    await files.reserveOutput(4 * MIB);
  } finally {
    files.close();
  }
});
