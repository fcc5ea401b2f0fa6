import { posix } from 'node:path';
import { valueOr } from '@drvs/contracts';
import { describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { DownloadNames } from './download-names.js';

const NAMES = [
  'makefile',
  'Makefile',
  'MAKEFILE',
  '\u00e9',
  'e\u0301',
  '\u00c9',
  'E\u0301',
  'report-2.txt',
  'REPORT~1.TXT',
];
const same = (name: string): string => name;
const decomposed = (name: string): string => name.normalize('NFD');
const caseless = (name: string): string => name.toUpperCase().replace('REPORT-2', 'REPORT~1');

/** How each file system compares names and stores them, and whether it is one of macOS. */
describe.each([
  ['ext4', same, same, false],
  ['NTFS', caseless, same, false],
  ['APFS', (name: string) => decomposed(name).toUpperCase(), same, true],
  ['case-sensitive APFS', decomposed, same, true],
  ['HFS+', (name: string) => decomposed(name).toUpperCase(), decomposed, true],
] as const)('on a model of %s', (_system, keyOf, stored, mayDecompose) => {
  /** The name that each file was written with, by the key under which the file system finds it. */
  type Folder = Map<string, string>;

  /** @returns the names that were written */
  function download(folder: Folder, names: readonly string[]): string[] {
    const guard = new DownloadNames({
      mayDecompose,
      exists: (path) => folder.has(keyOf(posix.basename(path))),
      list: () => [...folder.values()].map(stored),
    });
    return names.filter(
      (name) => valueOr(() => guard.claim('out', name), null) && folder.set(keyOf(name), name),
    );
  }
  const someNames = fc.shuffledSubarray(NAMES);
  const RUNS = { seed: 16, numRuns: 300 };

  test('the first of the names that collide is written, also when the download is repeated', async () => {
    const property = fc.property(someNames, (names) => {
      const firsts = names.filter((name) => names.find((other) => keyOf(other) === keyOf(name)) === name);
      const folder: Folder = new Map();
      expect(download(folder, names)).toEqual(firsts);
      expect(download(folder, names)).toEqual(firsts);
    });
    await fc.assert(property, RUNS);
  });

  test('a file of another name is never replaced', async () => {
    const spelling = mayDecompose ? decomposed : same;
    const property = fc.property(someNames, someNames, (present, names) => {
      const before: Folder = new Map(present.map((name) => [keyOf(name), name]));
      const written = download(new Map(before), names);
      expect(new Set(written.map(keyOf)).size).toBe(written.length);
      for (const name of written) expect(spelling(before.get(keyOf(name)) ?? name)).toBe(spelling(name));
    });
    await fc.assert(property, RUNS);
  });
});
