import { execFileSync } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterAll, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { describeWith } from '../../../../../test/support/requirements.js';
import { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { Restic } from './restic.js';
import { manifestsIn, writeBackup } from './stored-backup.js';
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

  it('keeps any name, owner, mode and time', () =>
    fc.assert(
      fc.asyncProperty(fc.array(entry.map(batchOf)), async (batches) => {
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
      await expect(unpacked(whole.subarray(0, length))).rejects.toThrow();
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
