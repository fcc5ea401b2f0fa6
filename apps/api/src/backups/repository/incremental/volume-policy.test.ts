import { expect, test } from '@jest/globals';
import {
  MAX_LAYERS,
  originTags,
  removableVolumes,
  unusedVolumes,
  VERIFY_ROUNDS,
  volumesToCompact,
  volumesToVerify,
} from './volume-policy.js';

const uuid = (digit) => `00000000-0000-7000-8000-00000000000${digit}`;
const [CLUSTER, DRVM] = [uuid('c'), uuid('d')];
const volume = (name, bytes = 1, usedBytes = bytes) => ({ name, snapshot: 'abcdef12', bytes, usedBytes });
const manifest = (digit, names, round = 0) => ({
  format: 2,
  id: uuid(digit),
  clusterId: CLUSTER,
  createdAt: '2027-01-01T00:00:00Z',
  isScheduled: true,
  snapshot: 'abcdef12',
  files: 0,
  bytes: 0,
  drvm: null,
  incremental: { volumes: names.map((name) => volume(name)), round, jobs: 0, readBytes: 0 },
});
const stored = (each) => ({
  tags: [`backup:${each.id}`, `manifest:${Buffer.from(JSON.stringify(each)).toString('base64url')}`],
});
const origin = (digit, clusterId = CLUSTER) => originTags({ id: uuid(digit), clusterId, drvm: { id: DRVM } });
const written = (name, ...by) => ({ id: name, tags: [`volume:${name}`, ...origin(...by)] });

test('a year of daily backups keeps few layers, and copies new data only a few times', () => {
  let volumes = [volume('base.0', 1_000)];
  let copied = 0;
  for (let day = 0; day < 365; day++) {
    const names = volumesToCompact(volumes);
    const bytes = volumes.reduce((sum, each) => sum + (names.has(each.name) ? each.bytes : 0), 0);
    volumes = [...volumes.filter(({ name }) => !names.has(name)), volume(`${day}.0`, bytes + 1)];
    copied += bytes;
    expect(volumes.length).toBeLessThanOrEqual(MAX_LAYERS);
  }
  expect(copied / 365).toBeLessThan(5);
});

test('scheduled verifications read every new volume, and each older one once in their rotation', () => {
  const old = Array.from({ length: 2 * VERIFY_ROUNDS }, (_, number) => `a1.${number}`);
  const rounds = Array.from({ length: VERIFY_ROUNDS }, (_, round) =>
    volumesToVerify(manifest(2, [...old, 'b2.0'], round), [manifest(1, old)]).map(({ name }) => name),
  );
  for (const names of rounds) expect(names.slice(2)).toEqual(['b2.0']);
  expect(rounds.flatMap((names) => names.slice(0, 2)).sort()).toEqual(old.toSorted());
});

test('a prune removes only the volumes that no backup can need', () => {
  const second = stored(manifest(2, ['shared.0']));
  const volumes = [
    written('shared.0', 1),
    written('own.0', 1),
    written('failed.0', 5),
    written('foreign.0', 6, uuid('f')),
  ];
  const unused = unusedVolumes(
    [...volumes, stored(manifest(1, ['shared.0', 'own.0'])), second],
    [uuid(1)],
    CLUSTER,
  );
  const removable = (busy, ...more) =>
    removableVolumes(unused, busy, [...volumes, second, ...more]).map(({ id }) => id);
  expect(removable([])).toEqual(['own.0', 'failed.0']);
  expect(removable([DRVM])).toEqual([]);
  expect(removable([], stored(manifest(7, ['own.0'])))).toEqual(['failed.0']);
  expect(removable([], stored({ ...manifest(7, []), format: 99 }))).toEqual([]);
  expect(removable([], { tags: [`backup:${uuid(3)}`, ...origin(3)] })).toEqual(['failed.0']);
});
