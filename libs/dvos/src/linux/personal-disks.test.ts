import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hostUidOf } from '@drvs/contracts';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { PoolFiles } from '../supervisor/files/pool-files.js';
import { OwnerBrakes } from './owner-brakes.js';
import { PersonalDisks } from './personal-disks.js';

const MIB = 2 ** 20;
const [ana, beto] = [
  { name: 'ana', uid: 2000 },
  { name: 'beto', uid: 2001 },
];
const linux = { number: 1, image: null, homeGiB: 1, accounts: 'personal' };
let folder: string;
let opened: PoolFiles[];

beforeEach(() => {
  [folder, opened] = [mkdtempSync(join(tmpdir(), 'drvs-disks-')), []];
  for (const name of ['home', 'state']) mkdirSync(join(folder, name));
});
afterEach(() => {
  for (const files of opened) files.close();
  rmSync(folder, { recursive: true });
});

/** A primary whose agent reports the MiB of ana and beto. */
async function primary(sizes: number[], { hasQuota = false, isOldAgent = false } = {}) {
  const agent = async () => {
    const owners = sizes.map((size, at) => ({ owner: hostUidOf(linux, 2000 + at), bytes: size * MIB }));
    return { result: { usedBytes: (sizes[0] + sizes[1]) * MIB, ...(!isOldAgent && { owners }) } };
  };
  const files = new PoolFiles({ folder, linux, agent, hasQuota });
  opened.push(files);
  const quotaSteps = [];
  const disks = new PersonalDisks({
    files,
    people: { table: { all: [ana, beto] } },
    spec: () => ({ linux }),
    slice: { agent: async (_, { steps }) => quotaSteps.push(steps) },
    stateFolder: { path: join(folder, 'state'), guard: (work) => files.guard(work) },
    signal: new AbortController().signal,
  });
  files.usage.attach({ listDeleted: async () => [], limits: disks });
  const measure = async (...next) => {
    Object.assign(sizes, next);
    await files.usedBytes();
    // The shares are stored in this queue.
    await files.guard(async () => {});
  };
  await measure();
  return { files, disks, measure, quotaSteps };
}

test('a pool’s quota grows for the others while one person has filled it', async () => {
  const { files, measure, quotaSteps } = await primary([0, 0], { hasQuota: true });
  await measure(2048, 0);
  await expect(files.reserveUpload(1, ana.uid)).rejects.toThrow(
    'ana uses 2048 MiB of /home and may use 921 MiB',
  );
  await files.reserveUpload(50 * MIB, beto.uid);
  await measure(100_000, 0);
  await measure(0, 0);
  expect(quotaSteps).toEqual([1, 2, 3, 1]);
});

test('the stored output of runs counts for its person and for the DRVM', async () => {
  const { files, disks, measure } = await primary([0, 0]);
  const listOutput = async () => [{ owner: disks.ownerOf(ana.uid), bytes: 1000 * MIB }];
  files.usage.attach({ listDeleted: async () => [], listOutput, limits: disks });
  await measure();
  expect(files.disk.usedBytes).toBe(1000 * MIB);
  await expect(files.requireRoom(ana.uid)).rejects.toThrow('ana uses 1000 MiB');
  await files.requireRoom(beto.uid);
});

test('the next primary still refuses the person who filled the disk, and not the larger one', async () => {
  await (await primary([0, 700])).measure(400, 700);
  const { files } = await primary([400, 700]);
  await expect(files.requireRoom(ana.uid)).rejects.toThrow('ana uses 400 MiB of /home and may use 221 MiB');
  await files.requireRoom(beto.uid);
});

test('with an agent that reports no owners, the limit of the DRVM holds', async () => {
  const { files } = await primary([2000, 0], { isOldAgent: true });
  expect(files.usage.diskOf(ana.uid)).toBeUndefined();
  await expect(files.requireRoom(beto.uid)).rejects.toThrow('/home uses 2000 of its 1024 MiB');
});

test('a brake takes in the task that enlarges its owner’s file, and tightens when growth goes on', async () => {
  const { disks, measure } = await primary([0, 0]);
  const brakes = new OwnerBrakes(disks);
  const owner = disks.ownerOf(ana.uid);
  const growTo = async (size) => {
    await measure(size, 0);
    brakes.tighten([
      { pid: 2, owner, inode: 'data', bytes: size * MIB },
      { pid: 3, owner, inode: 'log', bytes: size },
    ]);
    brakes.update([ana, beto, beto].map((account, at) => ({ pid: at + 1, account })));
    return brakes.inForce;
  };
  expect(await growTo(1000)).toMatchObject([{ uid: ana.uid, pids: [], round: 0 }]);
  expect(await growTo(1200)).toMatchObject([{ pids: [], round: 0 }]);
  expect(await growTo(1400)).toMatchObject([{ pids: [2], round: 0 }]);
  expect(await growTo(1600)).toMatchObject([{ pids: [2], round: 1 }]);
  expect(await growTo(100)).toEqual([]);
});
