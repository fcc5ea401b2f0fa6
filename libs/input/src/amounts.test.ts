import { describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import {
  InputError,
  parseCpu,
  parseDiskGiB,
  parseDurationSeconds,
  parseMemoryMiB,
  parseNetworkMbps,
  parseNumber,
  parsePercent,
  parseWholeNumber,
} from './index.js';

describe('numbers', () => {
  test.each([
    ['0.5', 0.5],
    ['0,5', 0.5],
    ['0,125', 0.125],
    ['1.125', 1.125],
    ['-3', -3],
    ['\u22123', -3],
    [' +2 ', 2],
    ['1e6', 1e6],
    ['1\u00a0024', 1024],
    ['1,234.5', 1234.5],
    ['1.234,5', 1234.5],
    ['1.234.567', 1_234_567],
  ])('%s is %d', (text, value) => expect(parseNumber(text)).toBe(value));

  test.each(['', ' ', '.', '1 2', '1,2,3', '1.23.456', '0x10', 'Infinity', '1e999', '2 apples'])(
    '"%s" is refused',
    (text) => expect(() => parseNumber(text)).toThrow('is not a number'),
  );

  test('a separator before three digits is not guessed', () => {
    expect(() => parseNumber('1,500')).toThrow('1,500 is ambiguous: it can mean 1500 or 1.5');
    expect(() => parseWholeNumber('1.000')).toThrow('ambiguous');
    expect(() => parseMemoryMiB('1.024 MiB')).toThrow('ambiguous');
    expect(() => parseDiskGiB('1.000 GB')).toThrow('ambiguous');
    expect(parseMemoryMiB('1.125Gi')).toBe(1152);
  });

  test('whole numbers and percentages', () => {
    expect(parseWholeNumber('3,0')).toBe(3);
    expect(() => parseWholeNumber('3.5')).toThrow('not a whole number');
    expect(parsePercent('12,5 %')).toBe(12.5);
  });
});

describe('amounts', () => {
  test.each([
    ['2', 2],
    ['0.5', 0.5],
    ['0,5', 0.5],
    ['.25', 0.25],
    ['500m', 0.5],
    ['50 m', 0.05],
    ['1.125', 1.125],
    ['2 vCPU', 2],
    ['2 núcleos', 2],
  ])('%s is %d vCPUs', (text, cpus) => expect(parseCpu(text)).toBe(cpus));

  test.each(['', '0', '0m', '-1', '1.5m', 'two', '1e3', '0.0001', '1 2', '500M', '4 GiB'])(
    '"%s" is not an amount of CPU',
    (text) => expect(() => parseCpu(text)).toThrow('not an amount of CPU'),
  );

  test.each(['2.00005', '0.1234'])('%s vCPUs are not rounded', (text) =>
    expect(() => parseCpu(text)).toThrow('not a whole number of thousandths'),
  );

  test.each([
    ['512Mi', 512],
    ['4 GiB', 4096],
    ['4gi', 4096],
    ['1,5Gi', 1536],
    ['1G', 954],
    ['4g', 3815],
    ['500 MB', 477],
    ['1Ti', 1_048_576],
    ['100K', 1],
  ])('%s is %d MiB, rounded up', (text, mib) => expect(parseMemoryMiB(text)).toBe(mib));

  test('a size needs a unit, its own or that of its field', () => {
    expect(() => parseMemoryMiB('512')).toThrow('512 has no unit');
    expect(parseMemoryMiB('512', { unit: 'MiB' })).toBe(512);
    expect(parseMemoryMiB('4 GiB', { unit: 'MiB' })).toBe(4096);
    expect(parseDiskGiB('500 MB', { unit: 'GiB' })).toBe(1);
    for (const text of ['512Xi', '-1Gi', 'Gi']) expect(() => parseMemoryMiB(text)).toThrow('not a size');
  });

  test('zero is taken only where it is allowed', () => {
    expect(() => parseMemoryMiB('0Mi')).toThrow('not an amount of memory');
    expect(() => parseNetworkMbps('0')).toThrow('not a bandwidth');
    expect(parseDiskGiB('0', { allowsZero: true })).toBe(0);
    expect(() => parseCpu('0.0001', { allowsZero: true })).toThrow('not an amount of CPU');
  });

  test('disk is in whole GiB, and bandwidth in Mbit/s', () => {
    expect(['4Gi', '512Mi', '4.1Gi'].map((text) => parseDiskGiB(text))).toEqual([4, 1, 5]);
    expect(['100', '100 Mbps', '1G', '2,5 Gbit/s'].map((text) => parseNetworkMbps(text))).toEqual([
      100, 100, 1000, 2500,
    ]);
    expect(() => parseNetworkMbps('100 MB/s')).toThrow('not a bandwidth');
  });

  test.each([
    ['15m', 900],
    ['30d', 2_592_000],
    ['30 días', 2_592_000],
    ['30D', 2_592_000],
    ['1h30m', 5400],
    ['1,5 h', 5400],
    ['2 weeks', 1_209_600],
  ])('%s is %d seconds', (text, seconds) => expect(parseDurationSeconds(text)).toBe(seconds));

  test.each(['', '30', '0s', '-1d', '6M', '6 months', '1y', '1h30', '1 000d'])(
    '"%s" is not a duration',
    (text) => expect(() => parseDurationSeconds(text)).toThrow('not a duration'),
  );
});

test('every amount is read as it was written, with either separator', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 1 << 24 }), fc.constantFrom('.', ','), (count, separator) => {
      expect(parseMemoryMiB(`${count}Mi`)).toBe(count);
      expect(parseCpu((count / 100).toFixed(2).replace('.', separator))).toBe(count / 100);
    }),
  );
});

test('any text gives a positive amount or an InputError', async () => {
  const piece = fc.constantFrom(
    ...'0 1 9 000 99999999999999999999 . , - + e m M Gi b d h % é'.split(' '),
    ' ',
  );
  const parsers = [parseCpu, parseMemoryMiB, parseDiskGiB, parseNetworkMbps, parseDurationSeconds];
  await fc.assert(
    fc.property(fc.string({ unit: piece, maxLength: 6 }), fc.constantFrom(...parsers), (text, parse) => {
      try {
        return parse(text) > 0 && parse(text) <= Number.MAX_SAFE_INTEGER;
      } catch (error) {
        return error instanceof InputError;
      }
    }),
    { numRuns: 5_000 },
  );
});
