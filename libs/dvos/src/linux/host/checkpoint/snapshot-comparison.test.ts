import { constants } from 'node:os';
import { expect, test } from '@jest/globals';
import { messageOf, tableOfEntries } from './criu-tables.js';
import { heldLocks, savedLocks } from './file-locks.js';
import { differencesOf, NEEDS_ENTRIES } from './snapshot-comparison.js';
import { mappingsOf } from './task-snapshot.js';

const { SIGALRM, SIGCHLD, SIGHUP } = constants.signals;
const mapped = (maps) => mappingsOf(maps, 2, new Map());
const MAPS = `1000-3000 r--p 00000000 08:01 7    /usr/bin/sh
3000-5000 rw-p 00000000 00:00 0    [heap]
9000-a000 r-xp 00000000 00:00 0    [vdso]`;
const shell = {
  pid: 2,
  name: 'sh',
  facts: { umask: '0022' },
  pending: [SIGALRM],
  mappings: mapped(MAPS),
};
const saved = { facts: { 'next pid': '9' }, processes: [shell], locks: ['2 3 POSIX WRITE 0 1'] };
const found = (change, timers = []) =>
  [...differencesOf(saved, { ...saved, ...change }, () => timers)].map(({ what }) => what);
const inShell = (change) => ({ processes: [{ ...shell, ...change }] });

test.each([
  ['process 2', { processes: [] }],
  ['process 3', { processes: [shell, { ...shell, pid: 3 }] }],
  ['next pid', { facts: { 'next pid': '3' } }],
  ['POSIX lock at byte 0 of descriptor 3 of process 2', { locks: ['2 3 POSIX READ 0 1'] }],
  ['descriptor 9 of process 2 (sh)', inShell({ facts: { ...shell.facts, 'descriptor 9': '/etc' } })],
  [`signal ${SIGALRM} of process 2 (sh)`, inShell({ pending: [] })],
  [`signal ${SIGHUP} of process 2 (sh)`, inShell({ pending: [SIGHUP, SIGALRM] })],
  ['memory at 3000 of process 2 (sh)', inShell({ mappings: mapped(MAPS.replace('5000', '4000')) })],
  ['memory at 1000 of process 2 (sh)', inShell({ mappings: mapped(MAPS.replace('00000000', '00001000')) })],
])('a change of %s is a difference', (what, change) => {
  expect(found(change)).toEqual([what]);
});

test('the fact that makes release 0.5.0 refuse a task is no difference', () => {
  const marked = { ...saved, facts: { ...saved.facts, [NEEDS_ENTRIES]: '0.6.0' } };
  expect([...differencesOf(marked, saved, () => [])]).toEqual([]);
});

test('split mappings, another vDSO, notifications and the signal of a saved timer are none', () => {
  const mappings = mapped(`1000-2000 r--p 00000000 08:02 9    /usr/bin/sh
2000-3000 r--p 00001000 08:02 9    /usr/bin/sh
3000-5000 rw-p 00000000 00:00 0
9000-a000 r-xp 00000000 00:00 0`);
  expect(found(inShell({ mappings, pending: [SIGCHLD] }), [SIGALRM])).toEqual([]);
});

test("a lock reads the same from an earlier release's checkpoint as from the kernel", () => {
  const table = tableOfEntries(Buffer.alloc(8), [messageOf({ 1: 1, 2: 1, 3: 2, 4: 3, 5: 2 ** 62, 6: 2 })]);
  const info = `lock:\t1: POSIX  ADVISORY  WRITE 77 fe:00:5 ${2n ** 62n} ${2n ** 62n + 1n}\n`;
  const expected = ['2 3 POSIX WRITE 4611686018427387904 2'];
  expect([savedLocks(table), heldLocks(2, '3', info)]).toEqual([expected, expected]);
});
