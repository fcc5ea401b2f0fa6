import { execFileSync } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterAll, describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { describeWith } from '../../../../../test/support/requirements.js';
import { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { Restic } from './restic.js';
import { manifestsIn, mayHideNewer, writeBackup } from './stored-backup.js';
import { unusedImages } from './stored-image.js';
import { readOwnRunFiles, writeRuns } from './stored-runs.js';
import { fromTar, toTar } from './tar.js';

const folder = mkdtempSync(join(tmpdir(), 'drvs-archive-'));
afterAll(() => rmSync(folder, { recursive: true }));

const PLAIN = {
  kind: 'file',
  target: '',
  mode: 0o640,
  uid: 0,
  gid: 0,
  modifiedMs: 1_700_000_000_123,
  modifiedNanos: 0,
};
const batchOf = ({ body = Buffer.alloc(0), ...entry }) => ({
  pieces: [{ entry: { ...PLAIN, size: body.length, ...entry }, offset: 0, length: body.length }],
  body,
});
const packed = (batches) => buffer(toTar(Readable.from(batches)));
const unpacked = (bytes: Buffer) => Array.fromAsync(fromTar(Readable.from([bytes])));

describe('The runs of a backup', () => {
  it('reach a person without those of others', async () => {
    let archive: Buffer;
    const restic = {
      async store(_name, _tags, chunks) {
        archive = await buffer(chunks);
        return 'abcdef01';
      },
      read: (_snapshot, _name, use) => use(Readable.from([archive])),
    };
    async function* runs() {
      for (const [number, personId] of ['ana', 'beto', null].entries()) {
        const [startedAt, text] = [new Date(0), Buffer.from(`of ${personId}`)];
        const end = { endedAt: null, state: 'lost', exitCode: null, signal: null, reason: null };
        const run = { number, pid: 1, command: 'x', startedBy: 'x', personId, startedAt, ...end };
        yield {
          run: { ...run, outputBytes: text.length, isInPool: true },
          size: text.length,
          output: [text],
        };
      }
    }
    const manifest = { runs: await writeRuns(restic, { id: 'id', drvm: null }, runs()) };
    const paths = [];
    await readOwnRunFiles(restic, manifest, 'ana', ({ pieces }) =>
      paths.push(...pieces.map(({ entry }) => entry.path)),
    );
    expect(paths).toEqual(['0.json', '0.txt', '2.json', '2.txt'].map((name) => `drvs-runs/${name}`));
  });
});

describe('The ACLs of a backup', () => {
  const acl = 'user::rwx,user:2001:r-x,group::---,mask::r-x,other::---';
  const through = async (acls) =>
    unpacked(await packed([batchOf({ path: 'd', kind: 'directory', ...acls })]));

  it('are stored in its tar archive', async () => {
    const acls = { acl, defaultAcl: acl.replace('2001', '2002') };
    expect(await through(acls)).toMatchObject([{ pieces: [{ entry: acls }] }]);
  });

  it.each([`${acl},`, 'user:ana:rwx', 'mask:1:rwx'])('cannot be %s', (acl) =>
    expect(through({ acl })).rejects.toThrow('must match pattern'),
  );
});

describe('The tar archive of a backup', () => {
  const text = fc
    .string({ unit: 'binary', minLength: 1, maxLength: 300, size: 'max' })
    .filter((each) => !each.includes('\0'));
  const id = fc.integer({ min: 0, max: 2 ** 32 - 1 });
  const common = {
    path: text,
    mode: fc.nat(0o7777),
    uid: id,
    gid: id,
    modifiedMs: fc.maxSafeNat(),
    modifiedNanos: fc.nat(999_999),
  };
  const entry = fc.oneof(
    fc.record({ ...common, body: fc.uint8Array({ maxLength: 2_000, size: 'max' }) }),
    fc.record({ ...common, kind: fc.constant('directory') }),
    fc.record({ ...common, kind: fc.constantFrom('link', 'symlink'), target: text }),
  );

  it('keeps any name, owner, mode and time', async () =>
    await fc.assert(
      fc.property(fc.array(entry.map(batchOf)), async (batches) => {
        const read = await unpacked(await packed(batches));
        expect(read.flatMap(({ pieces }) => pieces)).toEqual(batches.flatMap(({ pieces }) => pieces));
        expect(
          Buffer.concat(read.map(({ body }) => body)).equals(Buffer.concat(batches.map(({ body }) => body))),
        ).toBe(true);
      }),
    ));

  it('is refused when it is cut inside a file', async () => {
    const whole = await packed([batchOf({ path: 'a', body: randomBytes(100_000) })]);
    for (const length of [1, 600, 1_536, 2_048, 100_000])
      await expect(unpacked(whole.subarray(0, length))).rejects.toThrow(/unexpected end/i);
  });

  it('is extracted by tar', async () => {
    const entries = [
      { path: 'año', kind: 'directory', mode: 0o755 },
      { path: 'año/a\nb', body: Buffer.from('text') },
      { path: 'hard', kind: 'link', target: 'año/a\nb' },
      { path: 'soft', kind: 'symlink', target: 'nowhere' },
    ];
    execFileSync('tar', ['xp', '-C', folder], { input: await packed(entries.map(batchOf)) });
    expect(readFileSync(join(folder, 'hard'), 'utf8')).toBe('text');
    expect(statSync(join(folder, 'año/a\nb'))).toMatchObject({
      nlink: 2,
      mode: 0o100640,
      mtimeMs: PLAIN.modifiedMs,
    });
    expect(readlinkSync(join(folder, 'soft'))).toBe('nowhere');
  });
});

it.each([
  { location: 'relative' },
  { location: 's3:http://127.0.0.1/bucket', password: 'without keys' },
  { location: '/srv/backups', password: '(set)' },
])('%j is refused as a repository', (setting) => {
  expect(RepositorySetting.safeParse(setting).success).toBe(false);
});

describeWith('restic')('A backup that is interrupted', () => {
  const location = join(folder, 'repository');
  const about = { id: randomUUID(), clusterId: randomUUID(), isScheduled: false, drvm: null };
  const write = (restic: Restic, batches) =>
    writeBackup(restic, about, { totals: { files: 2, bytes: 2_000_000 }, batches }, async () => {});
  async function* halfThen(end: () => void) {
    yield batchOf({ path: 'a', body: randomBytes(1_000_000) });
    end();
  }

  it('reports the cause, and leaves neither a backup nor a lock', async () => {
    const { signal } = new AbortController();
    const restic = new Restic('restic', { location }, signal);
    await restic.init();
    const lost = () => {
      throw new Error('the node is lost');
    };
    await expect(write(restic, halfThen(lost))).rejects.toThrow('the node is lost');
    await expect(
      write(
        restic,
        halfThen(() => {}),
      ),
    ).rejects.toThrow('instead of 2 of 2000000');
    await expect(
      write(new Restic('restic', { location, password: 'x' }, signal), halfThen(lost)),
    ).rejects.toThrow('wrong password');
    await expect(
      write(new Restic(join(folder, 'none'), { location }, signal), halfThen(lost)),
    ).rejects.toThrow('cannot be run');
    expect(readdirSync(join(location, 'locks'))).toEqual([]);
    // What restic stores when the API is killed: an archive without a manifest.
    await restic.store('files.tar', [`backup:${about.id}`], [randomBytes(100)]);
    const snapshots = await restic.snapshots();
    expect(snapshots).toHaveLength(1);
    expect(manifestsIn(snapshots)).toEqual([]);
  }, 120_000);
});

describe('restic', () => {
  const id = 'a'.repeat(64);
  const standIn = (script: string) => {
    const command = join(folder, `restic-${randomUUID()}`);
    writeFileSync(command, `#!/bin/sh\n${script}`, { mode: 0o755 });
    return new Restic(command, { location: folder, password: 'x' }, new AbortController().signal);
  };

  it('has not removed a snapshot that is still listed, whatever its exit code', async () => {
    const listing = JSON.stringify([{ id, time: new Date(), hostname: 'drvs' }]);
    await expect(standIn(`[ "$2" != snapshots ] || echo '${listing}'`).forget([id])).rejects.toThrow(
      'could not be removed',
    );
  });

  it.each([
    'Fatal: no such repository\nIs there one?',
    '{"message_type":"exit_error","code":10,"message":"Fatal: no such repository\\nIs there one?"}',
    '{"message_type":"error","error":{"message":"no such repository"},"during":"archival"}',
  ])('gives its cause in words for %j', async (stderr) => {
    await expect(standIn(`printf '%s' '${stderr}' >&2; exit 1`).snapshots()).rejects.toMatchObject({
      message: `backup repository ${folder}: no such repository`,
    });
  });

  it('gets proxies that are set in lower case', async () => {
    const { no_proxy: before } = process.env;
    process.env.no_proxy = 'nas.test';
    const probe = standIn('echo "$no_proxy" >&2; exit 1').probe();
    if (before === undefined) delete process.env.no_proxy;
    else process.env.no_proxy = before;
    await expect(probe).rejects.toThrow(': nas.test');
  });
});

describe('Among the snapshots of a repository', () => {
  const clusterId = randomUUID();
  const digest = `sha256:${'d'.repeat(64)}`;
  const image = {
    digest,
    snapshot: '11111111',
    name: 'a',
    sizeBytes: 1,
    files: 1,
    architecture: '',
    environment: [],
    source: '',
    origin: '',
    commands: [],
  };
  const manifestOf = (snapshot: string) => ({
    ...{
      format: 1,
      id: randomUUID(),
      clusterId,
      createdAt: '2026-01-02T00:00:00.000Z',
      isScheduled: true,
      snapshot,
      files: 0,
      bytes: 0,
    },
    drvm: {
      ...{
        id: randomUUID(),
        name: 'lab',
        tenantId: randomUUID(),
        tenant: 'physics',
        request: {},
        placement: {},
        image,
      },
      grants: { outbound: [], cpuWeight: null, diskMiBps: null },
    },
  });
  const snapshotOf = (manifest: object) => ({
    id: 'f',
    tags: [`manifest:${Buffer.from(JSON.stringify(manifest)).toString('base64url')}`],
  });
  const [first, second] = [manifestOf('aaaaaaaa'), manifestOf('bbbbbbbb')];

  it('an image is removed with the last backup that names it, unless it is in use', () => {
    const imageOf = (id: string, cluster: string) => ({
      id,
      tags: [`image:${digest}`, `cluster:${cluster}`],
    });
    const all = [
      imageOf('11111111', clusterId),
      imageOf('2', clusterId),
      imageOf('3', 'other'),
      ...[first, second].map(snapshotOf),
    ];
    const unused = (removed, inUse = [], more = []) =>
      unusedImages([...all, ...more], removed, clusterId, inUse).map(({ id }) => id);
    expect(unused([first.id])).toEqual(['2']);
    expect(unused([first.id, second.id])).toEqual(['11111111', '2']);
    expect(unused([first.id, second.id], [digest])).toEqual([]);
    expect(unused([first.id, second.id], [], [snapshotOf({ format: 99 })])).toEqual([]);
  });

  it('unreadable ones cast doubt only on the backups that they may supersede', () => {
    const archive = (subject: string, time: string) => ({
      id: 'c',
      time: new Date(time),
      tags: [`backup:${randomUUID()}`, subject],
    });
    const hides = (unreadable, ...snapshots) =>
      mayHideNewer({ snapshots, unreadable }, [first, second], first);
    expect(hides(['e'], archive('drvm:physics/lab', '2026-01-03'))).toBe(true);
    expect(
      hides(['e'], archive('drvm:physics/lab', '2026-01-01'), archive('control-plane', '2026-01-03')),
    ).toBe(false);
    expect(hides(['e', 'f'])).toBe(true);
    expect(hides(['bbbbbbbb0', '111111110'], archive('drvm:physics/lab', '2026-01-03'))).toBe(false);
  });
});
