import { describe, expect, test } from '@jest/globals';
import { formatBytes, formatMs, parseAmounts, parseExpiry } from './quantities.js';

describe('amounts as people write them', () => {
  test('an expiry is a duration or a future date', () => {
    const before = Date.now();
    expect(parseExpiry('3600s').getTime()).toBeGreaterThanOrEqual(before + 3_600_000);
    expect(parseExpiry('15/07/2127')).toEqual(new Date(2127, 6, 15, 23, 59, 59, 999));
    expect(() => parseExpiry('2020-01-01')).toThrow('is in the past');
    expect(() => parseExpiry('01/07/2127')).toThrow('ambiguous');
  });

  test('a list of amounts names each at most once', () => {
    expect(parseAmounts(['cpu=4', 'memory=4Gi', 'disk=none'])).toEqual({
      cpu: 4,
      memoryMiB: 4096,
      diskGiB: null,
    });
    expect(() => parseAmounts(['cpu=1', 'cpu=2'])).toThrow(/twice/);
    expect(() => parseAmounts(['cores=1'])).toThrow(/not an amount/);
    expect(() => parseAmounts(['cpu'])).toThrow(/not an amount/);
  });
});

describe('amounts as they are shown', () => {
  test.each([
    [0, '0 B'],
    [1023, '1023 B'],
    [1024, '1 KiB'],
    [1536, '1.5 KiB'],
    [196_608, '192 KiB'],
    [5 * 2 ** 40, '5120 GiB'],
  ])('%d bytes are %s', (bytes, text) => expect(formatBytes(bytes)).toBe(text));

  test.each([
    [0, '0ms'],
    [999, '999ms'],
    [3_200, '3.2s'],
    [252_000, '4m12s'],
    [11_100_000, '3h05m'],
    [187_200_000, '2d04h'],
  ])('%d ms are %s', (ms, text) => expect(formatMs(ms)).toBe(text));
});
