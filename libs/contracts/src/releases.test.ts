import { expect, test } from '@jest/globals';
import { areNeighbours, canUpgrade, hasOldProcessFormat, isOlderVersion, isVersion } from './releases.js';

test.each([
  ['0.2.0', '0.2.7', true],
  ['0.1.9', '0.2.0', true],
  ['0.10.0', '0.9.0', true],
  ['0.3.0-rc.1', '0.2.0', true],
  ['0.1.0', '0.3.0', false],
  ['1.2.0', '0.2.0', false],
  ['latest', '0.2.0', false],
])('%s and %s are neighbours: %s', (a, b, expected) => {
  expect([areNeighbours(a, b), areNeighbours(b, a)]).toEqual([expected, expected]);
});

test.each([
  ['0.1.0', '0.2.0', true],
  ['0.1.0', '0.6.4', true],
  ['0.2.0', '0.3.0', true],
  ['0.3.1', '0.3.0', true],
  ['0.3.0', '0.2.0', false],
  ['0.4.0', '0.7.0', false],
  ['latest', '0.3.0', false],
])('%s can be upgraded to %s: %s', (from, to, expected) => {
  expect(canUpgrade(from, to)).toBe(expected);
});

test('versions are ordered by their numbers, not as text', () => {
  const ordered = ['0.2.0', '0.2.9', '0.2.10', '0.10.0', '1.0.0'];
  for (const [at, a] of ordered.entries())
    expect(ordered.map((b) => isOlderVersion(a, b))).toEqual(ordered.map((_, other) => at < other));
});

test('only the first release has the old process format', () => {
  expect(['0.1.0', '0.1.5', '0.2.0', '0.10.0'].map(hasOldProcessFormat)).toEqual([true, true, false, false]);
});

test.each(['', '0.2', 'v0.2.0', '0.2.0\n', '0.2.0, 0.1.0', `0.2.0-${'x'.repeat(99)}`])(
  '%j is no version',
  (text) => {
    expect(isVersion(text)).toBe(false);
  },
);
