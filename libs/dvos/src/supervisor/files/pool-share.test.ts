import { spawnSync } from 'node:child_process';
import { expect, test } from '@jest/globals';
import { REQUIRE_SPARE } from '../../host/pool/pool-reserve.js';
import { DiskLimit } from '../../vm/primary/disk-limit.js';
import { PoolShare } from './pool-share.js';

const MIB = 2 ** 20;
/** A pool of 10,000 MiB, whose reserve is 1,000. */
const poolWith = (freeMiB, ffree = 1_000) => ({
  bsize: MIB,
  blocks: 10_000,
  bavail: freeMiB,
  files: 1_000,
  ffree,
});

test('the DRVM that grows into the reserve runs out of room while the others keep some', () => {
  const [greedy, other] = [new PoolShare(), new PoolShare()];
  const roomsAt = (freeMiB) => [
    greedy.of(poolWith(freeMiB), 9_000 * MIB, (5_000 - freeMiB) * MIB).roomBytes / MIB,
    other.of(poolWith(freeMiB), 9_000 * MIB, 5_000 * MIB).roomBytes / MIB,
  ];
  expect(roomsAt(3_000)).toEqual([2_437.5, 2_437.5]);
  expect(roomsAt(525)).toEqual([-37.5, 200]);
  expect(roomsAt(100)[1]).toBeLessThan(0);
});

test("once half of the inodes are used, a DRVM may have its disk's part of them, or as many as are free", () => {
  const allowed = (limitMiB, ffree) =>
    new PoolShare().of(poolWith(9_000, ffree), limitMiB * MIB, 0).allowedFiles;
  expect([allowed(1_000, 600), allowed(1_000, 400), allowed(7_000, 400)]).toEqual([Infinity, 400, 700]);
});

test('a copy that would reach into the reserve is refused', () => {
  const copy = (mib) => {
    const script = `stat() { echo 10000 3000 ${MIB}; }; ${REQUIRE_SPARE}require_spare . ${mib * MIB}; echo copied`;
    const { stdout, stderr } = spawnSync('sh', ['-c', script], { encoding: 'utf8' });
    return stdout + stderr;
  };
  expect([copy(2_000), copy(2_100)]).toEqual([
    'copied\n',
    'No space left in the storage pool: it lacks 101 MiB\n',
  ]);
});

test("guests pause when snapshots outgrow the DRVM's disk, or when they have taken their share of the reserve", async () => {
  const share = new PoolShare();
  const disk = { limitBytes: 1_000 * MIB, usedBytes: 0 };
  let now: { usedMiB: number; freeMiB: number };
  const limit = new DiskLimit({
    disk,
    isLeftToQuota: false,
    poolSpace: async () => share.of(poolWith(now.freeMiB), disk.limitBytes, disk.usedBytes),
    usedBytes: async () => Object.assign(disk, { usedBytes: now.usedMiB * MIB }).usedBytes,
  });
  const awaitedAt = async (usedMiB, freeMiB) => {
    now = { usedMiB, freeMiB };
    await limit.check();
    return limit.awaited;
  };
  expect(await awaitedAt(1_000, 5_000)).toBeNull();
  expect(await awaitedAt(1_200, 4_800)).toContain('a snapshot or the output of runs is deleted');
  expect(await awaitedAt(100, 5_900)).toBeNull();
  expect(await awaitedAt(100, 100)).toBeNull();
  expect(await awaitedAt(150, 50)).toBe('the storage pool has room');
});
