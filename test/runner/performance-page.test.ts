import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from '@jest/globals';
import { publishedRows, withFigures } from '../bench/support/performance-page.mjs';
import { mergeRounds, publishedBenchmarks } from '../bench/support/publish.mjs';
import { markdownTable, rowOf } from '../bench/support/report.mjs';

const MAIN = fileURLToPath(new URL('../bench/main.mjs', import.meta.url));
const tableOf = (...rows) =>
  markdownTable(['what;benchmark;DRVS;peer;ratio;target', ...rows].map((row) => row.split(';')));
const pageOf = (first, second) =>
  `# Performance\n\n${tableOf(...first)}\n\nA method.\n\n${tableOf(...second)}\n`;
const PAGE = pageOf(
  ['a copy;`ssh`;1 MiB/s;OpenSSH: 9 MiB/s;0.1;'],
  [
    'a copy;`ssh`;1 MiB/s;ssh2: 9 MiB/s;0.1;',
    'gone;`ssh/old`;1 s;;;',
    'a \\| b;`ssh`;;;;',
    'cat \\| wc;`pipeline`;2 s;;;',
  ],
);
const copy = { name: 'a copy', unit: 'MiB/s', ours: [50, 60, 40] };

test('a benchmark replaces its rows where they are, adds none, and leaves the others alone', () => {
  const rows = [
    { ...copy, peer: 'ssh2', peers: [100, 100, 100], wanted: { least: 0.6 } },
    { ...copy, peer: 'OpenSSH', peers: [100, 200, 100] },
    { name: 'a | b', unit: 'MiB', ours: [180, 190, 170], wanted: { most: 200 } },
    { name: 'a variant', unit: 's', ours: [1, 2, 3], wanted: { most: 5 } },
  ].map(rowOf);
  const written = withFigures(PAGE, 'ssh', publishedRows(PAGE, 'ssh', rows));
  expect(written).toBe(
    pageOf(
      ['a copy;`ssh`;50 MiB/s;OpenSSH: 100 MiB/s;0.400 (0.300 to 0.500);'],
      [
        'a copy;`ssh`;50 MiB/s;ssh2: 100 MiB/s;0.500 (0.400 to 0.600);≥ 0.6: **missed**',
        'a \\| b;`ssh`;180 MiB (170 to 190);;;≤ 200 MiB',
        'cat \\| wc;`pipeline`;2 s;;;',
      ],
    ),
  );
  expect(withFigures(written, 'ssh', publishedRows(written, 'ssh', rows))).toBe(written);
});

test('the rounds of several runs are joined by name and peer', () => {
  const [a, b] = ['a', 'b'].map((peer) => ({ name: 'x', peer, ours: [1], peers: [2] }));
  expect(mergeRounds([a, b, { ...a, ours: [3], peers: [4] }])).toEqual([
    { ...a, ours: [1, 3], peers: [2, 4] },
    b,
  ]);
});

test('each row of the manual names a benchmark that exists', () => {
  const list = execFileSync(process.execPath, [MAIN, '--list'], { encoding: 'utf8' });
  const names = publishedBenchmarks();
  expect(names.length).toBeGreaterThan(30);
  expect(list.split('\n')).toEqual(expect.arrayContaining(names));
});
