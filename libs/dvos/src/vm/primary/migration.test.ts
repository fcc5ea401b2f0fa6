import { expect, test } from '@jest/globals';
import { isNotConverging } from './migration.js';

test.each([
  ['in its second round, which QEMU has counted every 5 s', { seconds: 900, syncs: 62, sentGiB: 96 }, false],
  ['after a few quick rounds', { seconds: 3, syncs: 12, sentGiB: 65 }, false],
  ['after many quick rounds', { seconds: 8, syncs: 33, sentGiB: 70 }, true],
  ['after four times its size', { seconds: 2_500, syncs: 380, sentGiB: 257 }, true],
])('whether a moving guest of 64 GiB is paused %s', (_, { seconds, syncs, sentGiB }, isPaused) => {
  const ram = { total: 64 * 2 ** 30, transferred: sentGiB * 2 ** 30, 'dirty-sync-count': syncs };
  expect(isNotConverging({ ram, 'total-time': seconds * 1_000 })).toBe(isPaused);
});
