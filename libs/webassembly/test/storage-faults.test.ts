import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ContainerSpec, UNVERSIONED } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { labDescribe, labTest } from '../../../test/support/lab.js';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';

const TIMEOUT_MS = 120_000;
let drvm: ProcessDrvm;
let all: number[];

const alive = () => all.filter((index) => drvm.isAlive(index));
const status = (at: number) => drvm.call('container.status', {}, { at });

async function until(what: string, isSo: () => Promise<unknown>) {
  const deadline = performance.now() + 45_000;
  while (!(await isSo().catch(() => false))) {
    if (performance.now() > deadline) {
      const states = (await Promise.all(alive().map(status))).map(
        ({ index, detail, home, storage, followers }) => ({ index, detail, home, storage, followers }),
      );
      throw new Error(`not in time: ${what}: ${JSON.stringify(states)}`);
    }
    await sleep(30);
  }
}

function useDrvm(options: { nodes: number; replicas?: number; scrubRestMs?: number }) {
  beforeAll(async () => {
    drvm = await startDrvm({ ...options, lostAfterMs: 20_000, slowLostAfterMs: 60_000 });
    all = Array.from({ length: options.nodes }, (_, index) => index);
  }, TIMEOUT_MS);
  afterAll(() => drvm?.stop());
}

async function roles() {
  let found = { primary: -1, replica: -1, other: -1 };
  await until('a replica is in sync', async () => {
    const { index: primary, followers } = (await Promise.all(alive().map(status))).find(
      (each) => each.followers,
    )!;
    const replica = followers!.indexes[0]!;
    found = { primary, replica, other: 3 - primary - replica };
    return alive().includes(replica);
  });
  return found;
}

async function blackout() {
  for (const index of alive()) drvm.signal(index, 'SIGSTOP');
  await Promise.all(alive().map((index) => drvm.kill(index)));
}

async function stop() {
  await Promise.all(alive().map((at) => drvm.call('container.stop', { graceMs: 5_000 }, { at })));
  await blackout();
}

/** By default as under a database that knows no version. */
const start = (indexes = all, storage: ContainerSpec['storage'] = { version: UNVERSIONED }) =>
  Promise.all(indexes.map((index) => drvm.startContainer(index, storage)));
const areReady = async () => (await Promise.all(all.map(status))).every(({ isReady }) => isReady);
const ready = () => until('all are ready', areReady);
const lost = (at = 0) => until('the storage is lost', async () => (await status(at)).storage?.isLost);

async function sh(script: string) {
  const at = alive()[0];
  const { pid } = await drvm.call(
    'process.start',
    { program: '/bin/sh', args: ['-c', script], env: { PATH: '/bin' } },
    { at },
  );
  let output = '';
  await drvm.call(
    'process.output',
    { pid, follow: true },
    { at, onChunk: (_params, body) => (output += body) },
  );
  return output;
}

async function read(path: string, offset = 0) {
  let text = '';
  await drvm.call('file.read', { path, offset }, { at: alive()[0], onBody: (body) => (text += body) });
  return text;
}

/** Writes and syncs some pages that no other file has. */
async function write(path: string) {
  const text = `content of ${path}\n`.repeat(3_000);
  await drvm.call('file.write', { path }, { at: alive()[0], body: Buffer.from(text) });
  expect(await sh('sync')).toBe('');
  return text;
}

const filesOf = (index: number, part: string) =>
  readdirSync(drvm.folderOf(index), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((path) => path.includes(part) && !path.includes('.removed'));
const dataOf = (index: number, text: string) =>
  filesOf(index, '/vfs/data/').find((path) => readFileSync(path, 'utf8').startsWith(text.slice(0, 100)))!;
const journalOf = (index: number) =>
  filesOf(index, '/vfs/metadata').find((path) => !path.includes('lost+found'))!;
const wipe = (index: number) => rmSync(drvm.folderOf(index), { recursive: true });

function flip(path: string, at = 20_000) {
  const bytes = readFileSync(path).subarray(0, at + 1);
  bytes[at]! ^= 1;
  writeFileSync(path, bytes, { flag: 'r+' });
}

/** @returns what rolls the node's disk back to now */
function image(index: number) {
  const saved = `${drvm.folderOf(index)}-image`;
  cpSync(drvm.folderOf(index), saved, { recursive: true });
  return () => {
    wipe(index);
    cpSync(saved, drvm.folderOf(index), { recursive: true });
    rmSync(saved, { recursive: true });
  };
}

const told = (kind: string, path: string) =>
  until(`${kind} of ${path}`, async () =>
    drvm.events.some((event) => event.kind === kind && event.data?.path === path),
  );

describe('a cold start with replicas', () => {
  useDrvm({ nodes: 3, replicas: 2 });

  test.each([
    ['a blackout', 'is empty', blackout, wipe],
    ['a stop', 'is empty', stop, wipe],
    ['a stop', 'has a damaged journal', stop, (index: number) => flip(journalOf(index), 200)],
    [
      'a blackout',
      'has a journal that is cut short',
      blackout,
      (index: number) => truncateSync(journalOf(index), 500),
    ],
  ])(
    'after %s, the replica takes over from a primary that %s',
    async (how, what, end, damage) => {
      const { primary, replica } = await roles();
      const text = await write(`/${how} ${what}`);
      await end();
      damage(primary);
      await start();
      expect((await roles()).primary).toBe(replica);
      expect(await read(`/${how} ${what}`)).toBe(text);
    },
    TIMEOUT_MS,
  );

  test(
    'the replica takes over from a primary that stays away',
    async () => {
      const { primary, replica, other } = await roles();
      const text = await write('/before the absence');
      await blackout();
      await start([replica, other]);
      expect((await roles()).primary).toBe(replica);
      await start([primary]);
      await ready();
      expect(await read('/before the absence')).toBe(text);
    },
    TIMEOUT_MS,
  );

  labTest(
    'the replica takes over from a rolled-back primary, although the third disk is empty',
    async () => {
      const { primary } = await roles();
      await stop();
      const rollBack = image(primary);
      await start();
      const now = await roles();
      const text = await write('/after the image');
      await blackout();
      rollBack();
      wipe(now.other);
      await start();
      // The two damaged voters may elect a leader first. Whoever has applied an entry that the next leader replaces
      // stops by design, and its agent starts it again.
      await until('all are ready', async () => {
        await start(all.filter((index) => !drvm.isAlive(index)));
        return areReady();
      });
      await roles();
      expect(await read('/after the image')).toBe(text);

      // The next failover needs the three logs to agree.
      const later = await write('/after the takeover');
      const last = await roles();
      await drvm.kill(last.primary);
      expect((await roles()).primary).toBe(last.replica);
      expect(await read('/after the takeover')).toBe(later);
    },
    TIMEOUT_MS,
  );
});

labDescribe('a cold start with an outdated replica', () => {
  useDrvm({ nodes: 3, replicas: 2 });

  test(
    'a replica that has missed an acknowledged write is used only on request',
    async () => {
      await ready();
      const { primary, replica, other } = await roles();
      const text = await write('/on both');
      await drvm.kill(replica);
      await write('/missed');
      await blackout();
      wipe(primary);
      for (const journal of filesOf(other, '/vfs/metadata')) rmSync(journal);
      await start();
      await lost();
      await expect(read('/on both')).rejects.toMatchObject({
        code: 'StorageLost',
        message: expect.stringContaining('outdated'),
      });
      await blackout();
      await start(all, { version: UNVERSIONED, reset: { lineage: 1, from: 'stale' } });
      await roles();
      expect(await read('/on both')).toBe(text);
    },
    TIMEOUT_MS,
  );
});

describe('damage with replicas', () => {
  useDrvm({ nodes: 3, replicas: 2 });
  /** Pushes all other pages out of the primary's cache. */
  const evict = () => sh('head -c 18000000 /dev/zero > /large; sync; rm /large');

  test(
    'reads, appends and programs are repaired from the replica, which stays in sync',
    async () => {
      const before = await roles();
      const texts = [await write('/a'), await write('/b'), await write('/c')];
      const script = `#!/bin/sh\necho ran\n${'#'.repeat(200)}\n`;
      await drvm.call('file.write', { path: '/script', mode: 0o755 }, { body: Buffer.from(script) });
      await evict();
      for (const text of [...texts, script]) flip(dataOf(before.primary, text), text.length - 5);
      expect(await read('/a')).toBe(texts[0]);
      expect(await sh('cat /b; echo more >> /c; /script')).toBe(`${texts[1]}ran\n`);
      expect(await read('/c')).toBe(`${texts[2]}more\n`);
      expect(readFileSync(dataOf(before.primary, texts[0]!), 'utf8')).toBe(texts[0]);
      await told('storage.repaired', '/b');
      expect(await roles()).toEqual(before);
    },
    TIMEOUT_MS,
  );

  labTest(
    'a move of the primary onto its replica carries the right bytes, and a whole journal',
    async () => {
      const { primary, replica } = await roles();
      const text = await write('/moved');
      await evict();
      flip(dataOf(primary, text));
      flip(journalOf(primary), 200);
      await drvm.call('home.move', { to: replica, requestKey: 'drain' });
      expect(await read('/moved')).toBe(text);
    },
    TIMEOUT_MS,
  );

  test(
    'a data file that vanishes while the DRVM is stopped comes back before the replica is renewed',
    async () => {
      const { primary } = await roles();
      const text = await write('/vanished');
      await stop();
      rmSync(dataOf(primary, text));
      await start();
      const { replica } = await roles();
      expect(readFileSync(dataOf(replica, text), 'utf8')).toBe(text);
      expect(await read('/vanished')).toBe(text);
    },
    TIMEOUT_MS,
  );
});

labDescribe('the scrub', () => {
  useDrvm({ nodes: 3, replicas: 2, scrubRestMs: 300 });

  test.each(['primary', 'replica'] as const)(
    'repairs the %s without a read',
    async (role) => {
      const index = (await roles())[role];
      const text = await write(`/${role}`);
      flip(dataOf(index, text));
      await told('storage.repaired', `/${role}`);
      expect(readFileSync(dataOf(index, text), 'utf8')).toBe(text);
    },
    TIMEOUT_MS,
  );
});

describe('without replicas', () => {
  useDrvm({ nodes: 2 });

  test(
    'damage lasts through writes, a snapshot, its restore, a move and a restart, until the file is removed',
    async () => {
      const text = await write('/rotten');
      await stop();
      flip(dataOf(0, text));
      await start();
      await ready();
      await drvm.call('file.write', { path: '/rotten' }, { body: Buffer.from('C') });
      await drvm.call('file.makeDirectory', { path: '/.snapshots/one', parents: true });
      await drvm.call('file.rename', { from: '/.snapshots/one', to: '/' });
      await drvm.call('home.move', { to: 1, requestKey: 'drain' });
      await stop();
      await start();
      await ready();
      for (const offset of [0, 19_999])
        await expect(read('/rotten', offset)).rejects.toMatchObject({
          code: 'StorageDamaged',
          message: expect.stringContaining('/rotten'),
        });
      expect(await sh('cat /rotten > /dev/null')).toMatch(/rotten: .*error/i);
      await told('storage.damaged', '/rotten');
      expect(await status(1)).toMatchObject({
        state: 'degraded',
        isReady: true,
        detail: expect.stringContaining('/rotten'),
      });
      await sh('rm /rotten; rmdir /.snapshots/one; sync');
      await until('it is healthy', async () => (await status(1)).state === 'running');
    },
    TIMEOUT_MS,
  );

  test(
    'a rolled-back disk is refused, and a fresh start keeps it aside and counts once',
    async () => {
      const text = await write('/old');
      await stop();
      const rollBack = image(1);
      await start();
      await ready();
      await write('/new');
      await stop();
      rollBack();
      await start(all, {
        version: drvm.events.findLast(({ kind }) => kind === 'storage.closed')!.storageVersion!,
      });
      await lost();
      await blackout();
      const fresh = { version: UNVERSIONED, reset: { lineage: 1, from: 'empty' } } as const;
      await start(all, {
        ...fresh,
        version: drvm.events.findLast(({ kind }) => kind === 'storage.closed')!.storageVersion!,
      });
      await ready();
      await expect(read('/old')).rejects.toMatchObject({ code: 'NotFound' });
      expect(dataOf(1, text)).toContain('lost+found');
      await stop();
      rmSync(join(drvm.folderOf(1), 'vfs'), { recursive: true });
      await start(all, fresh);
      await lost();
    },
    TIMEOUT_MS,
  );
});
