import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix, win32 } from 'node:path';
import { valueOr } from '@drvs/contracts';
import { describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { parsePlace } from '../commands/copy.js';
import { PathRules } from './path-rules.js';
import { uploadMode } from './upload-mode.js';

const windows = new PathRules(true);
const unix = new PathRules(false);
const PIECES = [
  '.',
  '..',
  '/',
  '\\',
  ':',
  'C:',
  ' ',
  '\0',
  '\n',
  '*',
  '"',
  'a',
  'é',
  '😀',
  'nul',
  'COM1',
  '.txt',
];
const anyName = fc.string({ unit: fc.constantFrom(...PIECES), maxLength: 4 });
const RUNS = { seed: 16, numRuns: 2_000 };

describe.each([
  [
    'Windows',
    windows,
    win32,
    ['C:\\Users\\ana', 'C:/out/', 'C:', 'C:\\', '.', '..\\out', '\\\\server\\share\\x'],
  ],
  ['POSIX', unix, posix, ['/home/ana', 'out/', '/', '.', '../out']],
] as const)('on %s', (_system, rules, path, directories) => {
  test('a name from the server is refused, or names an entry directly in the directory', async () => {
    let accepted = 0;
    const property = fc.property(fc.constantFrom(...directories), anyName, (directory, name) => {
      const local = valueOr(() => rules.below(directory, name), null);
      if (local === null) return;
      accepted++;
      expect(path.relative(directory, path.dirname(path.resolve(local)))).toBe('');
      expect(path.basename(path.resolve(local))).toBe(name);
    });
    await fc.assert(property, RUNS);
    expect(accepted).toBeGreaterThan(100);
  });

  test('every name has a usable form', async () => {
    await fc.assert(
      fc.property(anyName, (name) => expect(() => rules.below('out', rules.usableName(name))).not.toThrow()),
      RUNS,
    );
    expect(rules.usableName('práctica 1.zip')).toBe('práctica 1.zip');
  });
});

test.each([
  ['..\\notes.txt', 'does not allow \\ in'],
  ['C:notes.txt', 'does not allow : in'],
  ['notes.txt:stream', 'does not allow : in'],
  ['why?', 'does not allow ? in'],
  ['a\tb', 'a control character'],
  ['notes.', 'a dot or a space at the end'],
  ['.. ', 'a dot or a space at the end'],
  ['NUL', 'for a device'],
  ['aux.tar.gz', 'for a device'],
  ['con .txt', 'for a device'],
  ['com¹', 'for a device'],
  ['CONOUT$', 'for a device'],
])('only Windows refuses the name %j', (name, reason) => {
  expect(() => windows.below('out', name)).toThrow(reason);
  expect(unix.below('out', name)).toBe(`out/${name}`);
});

test.each(['console.txt', 'com10', '.bashrc', ' a', 'main.aux', '😀'])(
  'Windows accepts the name %j',
  (name) => {
    expect(windows.below('out', name)).toBe(`out\\${name}`);
  },
);

test('a drive is a local path on Windows, and a DRVM elsewhere', () => {
  for (const path of ['C:\\data', 'c:/data', 'D:data', '\\\\server\\share\\a'])
    expect(parsePlace(path, windows)).toEqual({ drvm: null, path });
  expect(parsePlace('physics~c:/data', windows)).toEqual({ drvm: 'physics~c', path: '/data' });
  expect(parsePlace('c:/data', unix)).toEqual({ drvm: 'c', path: '/data' });
});

test('a source on Windows is named by its last component', () => {
  const sources = ['.\\count.py', 'C:\\work\\data\\', 'C:count.py', 'data\\.', 'C:\\'];
  expect(sources.map((source) => windows.nameOf(source))).toEqual([
    'count.py',
    'data',
    'count.py',
    null,
    null,
  ]);
  expect(unix.nameOf('.\\count.py')).toBe('.\\count.py');
});

test('only relative links pass between Windows and a DRVM', () => {
  expect(windows.linkToDrvm('..\\data\\a')).toBe('../data/a');
  expect(() => windows.linkToDrvm('C:\\data')).toThrow('no meaning in a DRVM');
  expect(windows.linkFromDrvm('../data/a')).toBe('../data/a');
  for (const target of ['//host/share', '\\\\host\\share', 'C:/Windows', '/usr/bin', 'a/nul']) {
    expect(() => windows.linkFromDrvm(target)).toThrow('no meaning on Windows');
    expect(unix.linkToDrvm(unix.linkFromDrvm(target))).toBe(target);
  }
});

test('wildcards are expanded on Windows only', () => {
  const list = () => ['b.PY', 'a.py', 'apy', 'c(1).txt'];
  expect(windows.expand('src\\*.py', list)).toEqual(['src\\a.py', 'src\\b.PY']);
  expect(windows.expand('c(?).txt', list)).toEqual(['c(1).txt']);
  expect(windows.expand('*.c', list)).toEqual(['*.c']);
  expect(unix.expand('*.py', list)).toEqual(['*.py']);
});

test('from Windows, directories can be entered and programs can be run', () => {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-modes-'));
  try {
    const paths = ['#!/bin/sh\n', '\x7fELF\x02', '\0asm', 'text', ''].map((content, index) => {
      writeFileSync(join(folder, String(index)), content, { mode: 0o600 });
      return join(folder, String(index));
    });
    const modes = (isWindows: boolean) =>
      [folder, ...paths].map((path) => uploadMode(path, statSync(path), isWindows).toString(8));
    expect(modes(true)).toEqual(['755', '755', '755', '755', '644', '644']);
    expect(modes(false)).toEqual(['700', '600', '600', '600', '600', '600']);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
