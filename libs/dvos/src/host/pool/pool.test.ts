import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { poll } from '@drvs/drvmm-core/async';
import { initPool, POOL_MARKER } from '@drvs/drvmm-core/storage';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { describeAsRoot } from '../../../../../test/support/requirements.js';
import { Pool } from './pool.js';

const created = { drvmId: 'id1', drvmName: 'lab', uid: 200_001, homeGiB: 1 };
const started = { ...created, storage: { version: [0, 0, 0] } };
const reset = (lineage: number, from = 'empty') => ({
  ...created,
  storage: { version: [0, 0, 0], reset: { lineage, from } },
});
const LOST = { code: 'StorageLost', message: expect.stringContaining('has no folder drvms/id1/home') };

let root: string;
let path: string;
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'drvs-pool-'));
  path = join(root, 'a "pool" $x');
  fs.mkdirSync(path);
});
afterEach(() => fs.rmSync(root, { recursive: true, force: true, maxRetries: 3 }));

function node(name: string) {
  fs.mkdirSync(join(root, name, 'id1'), { recursive: true });
  return new Pool(path, join(root, name), { warn() {} });
}

test('a folder without a valid marker is refused, and nothing is stored in it', async () => {
  const pool = node('node1');
  await expect(pool.folderOf(created)).rejects.toMatchObject({ hint: expect.stringContaining('init-pool') });
  await expect(pool.deleteFolder('id1')).rejects.toThrow('is not a storage pool');
  expect([pool.traits, fs.readdirSync(path)]).toEqual([[], []]);
  for (const [text, message] of [
    ['', 'is damaged'],
    ['{"version":1,"id":"x"}', 'is damaged'],
    ['{"version":2}', 'has version 2'],
  ]) {
    fs.writeFileSync(join(path, POOL_MARKER), text);
    await expect(pool.folderOf(created)).rejects.toThrow(message);
    expect(() => initPool(path)).toThrow(message);
    expect(pool.notes.join()).toContain(message);
  }
  expect(() => initPool(join(root, 'missing'))).toThrow('cannot be a storage pool');
});

describeAsRoot('the folder of a DRVM', () => {
  test('has a quota only if a write past it has failed', async () => {
    initPool(path);
    const poolWith = async (script: string) => {
      const command = join(root, 'quota');
      fs.writeFileSync(command, `#!/bin/sh\n${script}`, { mode: 0o755 });
      fs.mkdirSync(join(root, 'node1/id1'), { recursive: true });
      const pool = new Pool(path, join(root, 'node1'), { warn() {} }, command);
      await pool.folderOf(created);
      return [pool.hasQuota('id1'), (await pool.diagnose())!.detail];
    };
    expect(await poolWith('true')).toEqual([
      false,
      expect.stringContaining('a write past the limit has succeeded'),
    ]);
    // A full device stands in for the file server, as this kernel may have no quotas.
    const enforcing = `echo "$2 $3" >>${root}/calls; case $1 in */trash/*) ln -s /dev/full "$1/256" ;; esac`;
    expect(await poolWith(enforcing)).toEqual([
      true,
      expect.stringContaining("a write past the site's quota has failed"),
    ]);
    expect(fs.readFileSync(join(root, 'calls'), 'utf8')).toContain(`${2 ** 30 + 2 ** 24} ${created.uid}\n`);
    const pool = new Pool(path, join(root, 'node1'), { warn() {} }, join(root, 'quota'));
    const personal = { ...created, hasPersonalAccounts: true };
    await pool.folderOf(personal);
    await pool.setLimit(personal, 2);
    await pool.setLimit(personal);
    expect(fs.readFileSync(join(root, 'calls'), 'utf8').trim().split('\n').slice(-2)).toEqual(
      [2, 3].map((gib) => `${gib * 2 ** 30} ${created.uid}`),
    );
  });

  test('shares its quota with the folder of a restore, which doubles it', async () => {
    initPool(path);
    const command = join(root, 'quota');
    const script = `echo "\${1##*/} $2 $3" >>${root}/calls; case $1 in */trash/*) ln -s /dev/full "$1/256" ;; esac`;
    fs.writeFileSync(command, `#!/bin/sh\n${script}`, { mode: 0o755 });
    fs.mkdirSync(join(root, 'node1/id1'), { recursive: true });
    const pool = new Pool(path, join(root, 'node1'), { warn() {} }, command);
    const imports = join(await pool.folderOf(created), 'state/import');
    fs.mkdirSync(join(imports, 'new'), { recursive: true });
    fs.symlinkSync(root, join(imports, 'link'));
    const calls = () => fs.readFileSync(join(root, 'calls'), 'utf8').trim().split('\n');
    const quota = (name, times) => `${name} ${times * (2 ** 30 + 2 ** 24)} ${created.uid}`;

    await expect(pool.shareQuota(created, 'link')).rejects.toThrow('cannot be given a quota');
    await pool.shareQuota(created, 'new');
    expect(calls().slice(-2)).toEqual([quota('home', 2), quota('new', 2)]);
    fs.rmSync(imports, { recursive: true });
    expect(
      await poll(() => calls().at(-1) === quota('home', 1), { timeoutMs: 50_000, intervalMs: 100 }),
    ).toBe(true);
  }, 60_000);

  test('is created once by nodes that race, and follows a change of its uids', async () => {
    const id = initPool(path);
    expect(initPool(path)).toBe(id);
    const pools = ['node1', 'node2', 'node3'].map(node);
    const [folder] = await Promise.all(pools.map((pool) => pool.folderOf(created)));
    expect([pools[0].traits, fs.readdirSync(join(path, 'drvms'))]).toEqual([[`pool:${id}`], ['id1']]);
    const owners = (...names) => names.map((name) => fs.lstatSync(join(folder, name)).uid);
    const { uid } = created;
    expect(owners('.', 'home', 'state')).toEqual([0, uid, uid]);
    fs.symlinkSync(root, join(folder, 'home/link'));
    await pools[0].folderOf({ ...started, uid: uid + 1 });
    expect([...owners('home/link'), fs.statSync(root).uid]).toEqual([uid + 1, 0]);
  });

  test.each(['drvms', 'drvms/id1'])(
    'keeps the first `home` when nodes race to create it in %s',
    async (parent) => {
      initPool(path);
      const pools = ['node1', 'node2', 'node3', 'node4'].map(node);
      const home = join(path, 'drvms/id1/home');
      for (let lineage = 1; lineage <= 5; lineage++) {
        fs.rmSync(join(path, 'drvms/id1'), { recursive: true, force: true });
        fs.mkdirSync(join(path, parent), { recursive: true });
        // A mount holds the folder in the same way.
        let first: number | undefined;
        const hold = () => (first ??= fs.existsSync(home) ? fs.openSync(home, 'r') : undefined);
        const timer = setInterval(hold, 1);
        await Promise.all(pools.map((pool) => pool.folderOf(reset(lineage)))).finally(() =>
          clearInterval(timer),
        );
        expect(fs.fstatSync(hold())).toMatchObject({ ino: fs.statSync(home).ino, uid: created.uid });
        fs.closeSync(first);
      }
    },
  );

  test('that is missing is replaced only once for each --fresh', async () => {
    initPool(path);
    const pool = node('node1');
    const folder = await pool.folderOf(created);
    fs.writeFileSync(join(folder, 'home/thesis'), 'x');
    await pool.folderOf(reset(1));
    expect(fs.readdirSync(join(folder, 'home'))).toEqual(['thesis']);
    fs.rmSync(folder, { recursive: true });
    for (const spec of [created, started, reset(1), reset(2, 'stale')])
      await expect(pool.folderOf(spec)).rejects.toMatchObject(LOST);
    await expect(node('node2').folderOf(started)).rejects.toMatchObject(LOST);
    await pool.folderOf(reset(3));
    fs.rmdirSync(join(folder, 'home'));
    await expect(pool.folderOf(reset(3))).rejects.toMatchObject(LOST);
    await pool.folderOf(reset(4));
    expect(fs.readdirSync(join(folder, 'home'))).toEqual([]);
  });

  test('is deleted by any node, and only by its id', async () => {
    initPool(path);
    await node('node1').folderOf(created);
    const pool = node('node2');
    await expect(pool.deleteFolder('..')).rejects.toMatchObject({ code: 'InvalidInput' });
    expect([await pool.deleteFolder('id1'), await pool.deleteFolder('id1')]).toEqual([true, false]);
    expect(fs.readdirSync(join(path, 'drvms'))).toEqual([]);
  });
});
