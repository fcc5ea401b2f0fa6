import { expect, test } from '@jest/globals';
import { areNeighbours, isOlderVersion, isTooOld, isVersion, releaseBefore } from './releases.js';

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

test('a rolling upgrade starts from the release before', () => {
  expect(releaseBefore('0.6.2')).toBe('0.5.0');
  const versions = ['0.1.0', '0.4.9', '0.5.0', '0.6.0', '0.9.0'];
  expect(versions.filter((version) => isTooOld(version, '0.6.2'))).toEqual(['0.1.0', '0.4.9']);
});

test('versions are ordered by their numbers, not as text', () => {
  const ordered = ['0.2.0', '0.2.9', '0.2.10', '0.10.0', '1.0.0'];
  for (const [at, a] of ordered.entries())
    expect(ordered.map((b) => isOlderVersion(a, b))).toEqual(ordered.map((_, other) => at < other));
});

test.each(['', '0.2', 'v0.2.0', '0.2.0\n', '0.2.0, 0.1.0', `0.2.0-${'x'.repeat(99)}`])(
  '%j is no version',
  (text) => {
    expect(isVersion(text)).toBe(false);
  },
);
