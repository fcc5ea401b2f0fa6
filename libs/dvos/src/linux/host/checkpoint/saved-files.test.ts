import { describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { externalPeers } from '../../../host/network/external-peers.js';
import { entriesOf, integerIn, messagesIn } from './criu-tables.js';
import { differenceOf } from './file-identity.js';
import { savedLocks, withoutLocks } from './file-locks.js';
import { sharingObstacles } from './obstacles.js';
import { holdsSharedLock } from './open-files.js';
import {
  isRemovedFolder,
  remappedFiles,
  reopenedNames,
  socketPaths,
  watchesOf,
  withoutFifoData,
  withoutSocketFiles,
} from './shared-files.js';
import { withTerminalNames } from './terminals.js';
import { withCorrectTimers } from './timerfds.js';

const varint = (value) => (value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))]);
/** Numbers are varints; strings and objects are delimited. */
const message = (fields) =>
  Object.entries(fields).flatMap(([number, value]) => {
    if (typeof value === 'number') return [...varint(number * 8), ...varint(value)];
    const body = typeof value === 'string' ? [...Buffer.from(value)] : message(value);
    return [...varint(number * 8 + 2), ...varint(body.length), ...body];
  });
const entry = (fields) => [message(fields).length, 0, 0, 0, ...message(fields)];
const tableOf = (...records) => Buffer.from([...Buffer.from('MAGICNUM'), ...records.flat()]);

describe('a timerfd', () => {
  const corrected = (ticks, flags, left, period) => {
    const timer = { 5: ticks, 6: flags, 7: left[0], 8: left[1], 9: period[0], 10: period[1] };
    const [result] = messagesIn(entriesOf(withCorrectTimers(tableOf(entry({ 12: timer }))))[0], 12);
    return [5, 6, 7, 8].map((field) => integerIn(result, field));
  };

  test('is armed again only if it is periodic and has an unread tick', () => {
    expect(corrected(1, 0, [0, 0], [2, 500])).toEqual([1, 0, 2, 500]);
    expect(corrected(1, 0, [0, 0], [0, 0])).toEqual([1, 0, 0, 0]);
    expect(corrected(0, 0, [0, 0], [2, 500])).toEqual([0, 0, 0, 0]);
    expect(corrected(1, 0, [0, 7], [2, 500])).toEqual([1, 0, 0, 7]);
  });

  test('with a deadline never fires early', () => {
    expect(corrected(0, 1, [3, 9], [0, 0])).toEqual([0, 0, 3, 9]);
    expect(corrected(0, 3, [3, 9], [0, 0])).toEqual([0, 3, 4, 9]);
    expect(corrected(0, 3, [0, 0], [0, 0])).toEqual([0, 0, 0, 0]);
  });
});

describe("CRIU's tables", () => {
  const files = tableOf(
    ...['/home/plain', '/home/deleted', '/home/unlinked', '/home/link_remap.4', '/tmp/private'].map(
      (name, at) => entry({ 3: { 1: at + 1, 6: name } }),
    ),
    entry({ 13: { 5: { 3: 2, 7: { 4: './home/log' } } } }),
    entry({ 16: { 11: 'relative\0', 14: '/home/run' } }),
    entry({ 16: { 11: '\0abstract' } }),
    entry({ 16: { 11: '/home/gone\0', 15: 1 } }),
    entry({ 12: { 5: 1, 6: 0, 7: 0, 8: 0, 9: 1, 10: 0 } }),
  );
  const remaps = tableOf(entry({ 1: 2, 2: 1, 3: 1 }), entry({ 1: 3, 2: 4, 3: 0 }));

  test('name the files, watches and sockets of /home', () => {
    expect(reopenedNames(files, remaps)).toEqual({ direct: ['/home/plain'], links: ['/home/link_remap.4'] });
    expect(watchesOf(files)).toEqual([{ path: '/home/log', mask: 2, inode: 0 }]);
    expect(socketPaths(files)).toEqual(['/home/run/relative']);
  });

  test('lose the data of the FIFOs that are named, by 32 bits of their inodes', () => {
    const [first, second] = [
      [...entry({ 1: 7, 2: 2 }), 1, 2],
      [...entry({ 1: 8, 2: 1 }), 3],
    ];
    expect(withoutFifoData(tableOf(first, second), [String(2 ** 32 + 7)])).toEqual(tableOf(second));
  });

  test('are read or refused with a RangeError, however they are damaged', async () => {
    const readers = [
      withCorrectTimers,
      watchesOf,
      socketPaths,
      savedLocks,
      withoutLocks,
      withoutSocketFiles,
      isRemovedFolder,
      (table) => remappedFiles(table, table),
      (table) => withTerminalNames(table, table),
      (table) => reopenedNames(table, table),
      (table) => withoutFifoData(table, []),
    ];
    const damage = fc.array(fc.tuple(fc.nat(files.length - 1), fc.nat(255)), { maxLength: 4 });
    await fc.assert(
      fc.property(damage, fc.constantFrom(...readers), (changes, read) => {
        const table = Buffer.from(files);
        for (const [at, byte] of changes) table[at] = byte;
        try {
          read(table);
        } catch (error) {
          expect(error.name).toBe('RangeError');
        }
      }),
      { numRuns: 2_000 },
    );
  });
});

describe('a restored file', () => {
  const saved = {
    path: '/home/f',
    link: '',
    device: '1',
    inode: '5',
    bornAt: '10.5',
    version: '3@11',
    isFifo: false,
    isLocked: true,
  };
  const compare = (change, options = {}) =>
    differenceOf([saved], [{ ...saved, ...change }], {
      hasSameInodes: true,
      hasLostLocks: false,
      ...options,
    });

  test('may have been written, and may be on another mount', () => {
    expect(compare({ version: '9@12', device: '2', bornAt: '0.000000000' })).toBeUndefined();
  });

  test('must not be another file, even with the same inode number', () => {
    for (const change of [{ inode: '6' }, { bornAt: '12.5' }, { path: '/home/g' }])
      expect(String(compare(change))).toContain('/home/f was replaced');
  });

  test('must be unchanged in a pool that was copied', () => {
    expect(compare({ inode: '6' }, { hasSameInodes: false })).toBeUndefined();
    expect(String(compare({ version: '3@12' }, { hasSameInodes: false }))).toContain('replaced');
  });

  test('must be unchanged if the task has lost its lock on it', () => {
    expect(compare({}, { hasLostLocks: true })).toBeUndefined();
    expect(String(compare({ version: '9@12' }, { hasLostLocks: true }))).toContain(
      'locked when it was saved',
    );
  });
});

test('only locks on files that other tasks can open need a freeze', () => {
  const needsFreeze = (path) => holdsSharedLock([{ path, isLocked: true }]);
  expect(['/home/db', '/usr/bin/env', '/tmpfile'].every(needsFreeze)).toBe(true);
  expect(['/tmp/db', '/dev/shm/db', '/memfd:db'].some(needsFreeze)).toBe(false);
});

test('only established connections that leave the DRVM pin a task', () => {
  const row = (peer, state = '01') =>
    `   0: 050112C6:9C40 ${peer} ${state} 00000000:00000000 00:00000000 00000000  1000        0 4711`;
  const table = [
    row('0100007F:0050'),
    row('070112C6:0050'),
    row('010200C0:01BB'),
    row('010200C0:0050', '08'),
    row('0000000000000000FFFF0000020200C0:0016'),
    row('00000000000000000000000001000000:0016'),
  ];
  expect(externalPeers(table.join('\n'))).toEqual(['192.0.2.1:443', '192.0.2.2:22']);
});

test('memory that two tasks share through a file ties them only if one writes', () => {
  const mapping = (isWritable, inode = '5') => ({
    path: '/home/db-shm',
    inode,
    isSharedMapping: true,
    isWritable,
  });
  const obstacles = (own, other) => sharingObstacles([own], [other], new Set());
  expect(obstacles(mapping(false), mapping(true))).toEqual({
    mapping: expect.objectContaining({ values: expect.arrayContaining(['/home/db-shm']) }),
  });
  expect(obstacles(mapping(false), mapping(false))).toEqual({});
  expect(obstacles(mapping(true), mapping(true, '6'))).toEqual({});
});
