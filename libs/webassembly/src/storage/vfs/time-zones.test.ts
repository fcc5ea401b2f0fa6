import { expect, test } from '@jest/globals';
import { zoneTable } from './time-zones.js';

const seconds = (time: string): number => Date.parse(time) / 1_000;

test('a table has each change of the offset', () => {
  expect(zoneTable('America/New_York')).toContain(
    `${seconds('2024-03-10T07:00Z')} -14400 EDT\n${seconds('2024-11-03T06:00Z')} -18000 EST\n`,
  );
  expect(zoneTable('Etc/GMT+3')).toBe(`${seconds('1840-01-01T00:00Z')} -10800 -03\n`);
});

test('an unknown zone has no table', () => {
  expect(zoneTable('Mars/Olympus')).toBeNull();
});
