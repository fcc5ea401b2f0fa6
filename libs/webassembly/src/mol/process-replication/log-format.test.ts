import { MESSAGE_BYTES, World } from '@drvs/drvmm-core';
import { expect, test } from '@jest/globals';
import { isAfter } from './call-ledger.js';
import { LogReader, LogWriter } from './log-format.js';

test('sequence numbers are compared across their wrap-around', () => {
  expect([isAfter(1, 0), isAfter(0, 0x7fff_ffff), isAfter(0x7fff_ffff, 0), isAfter(5, 5)]).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

test('a damaged log gives no entry instead of an error', () => {
  const { random } = new World(1, 0, 0);
  const writer = new LogWriter();
  writer.number(1.5);
  writer.bytes(3, Uint8Array.of(1, 2, 3));
  writer.reply({ outcome: -4, sequence: 9, message: new Uint8Array(MESSAGE_BYTES), data: Uint8Array.of(7) });
  const log = writer.take();
  const read = (bytes: Uint8Array) => {
    const reader = new LogReader([bytes]);
    return [reader.number(), reader.bytes()?.result, reader.reply()?.data, reader.isAtEnd];
  };
  expect(read(log)).toEqual([1.5, 3, Uint8Array.of(7), true]);
  for (let round = 0; round < 2_000; round++) {
    const damaged = new Uint8Array(log.subarray(0, random.below(log.length)));
    damaged[random.below(log.length)] = random.below(256);
    expect(() => read(damaged)).not.toThrow();
  }
});
