import { expect, test } from '@jest/globals';
import { decodeRecords, encodeRecord } from './segments.js';

// Segments as release 0.2.0 wrote them.
test.each([
  ['checksummed', 'a103000000a60ecb496f6e65a203000000ec0f873174776f'],
  ['plain', 'a1000000036f6e65a20000000374776f'],
])('%s records are read and written as they were released', (format, hex) => {
  const pieces = decodeRecords(format, Buffer.from(hex, 'hex'), 10);
  expect(pieces.map(({ stream, offset, bytes }) => `${stream} ${offset} ${bytes}`)).toEqual([
    'stdout 10 one',
    'stderr 13 two',
  ]);
  const records = pieces.map(({ stream, bytes }) => encodeRecord(format, stream, [bytes]));
  expect(Buffer.concat(records).toString('hex')).toBe(hex);
});
