// What `./drvs test --changed` runs: the test files that a change can affect. Jest follows the imports. This file adds what no import shows.
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename, dirname, join, matchesGlob, relative } from 'node:path';

const TEST_CODE = [':(glob)test/**/*.ts*', ':(glob)test/**/*.mjs', ':(glob)libs/*/test/**/*.ts', '*.test.ts'];

/** For a changed file, the first rule that matches gives a pattern of the test code that can use it without importing it. */
const RULES = [
  ['**/*.test.{ts,tsx}', () => null],
  ['{docs/**,**/*.md}', () => String.raw`docs/|\.md\b`],
  ['apps/portal/**', () => 'apps/portal|playwright|portal-main'],
  // The CLI, agents and servers run as built programs, and some tests read the source as text.
  ['{apps,libs,deploy}/**', () => 'node:child_process|node:worker_threads|globSync'],
  ['test/runner/**', () => '@jest/globals'],
  ['test/**/*.{ts,tsx,mjs}', (file) => `['/]${basename(file)}'`],
  ['test/**', (file) => `['/](${basename(file)}|${basename(dirname(file))})['/]`],
  ['**', () => '@jest/globals'],
];

/** @type {(file: string) => string | null} */
const indirectUsersOf = (file) => (RULES.find(([glob]) => matchesGlob(file, glob)) ?? RULES.at(-1))[1](file);

/** @type {(root: string, ...args: string[]) => string[]} */
const git = (root, ...args) =>
  spawnSync('git', args, { cwd: root, encoding: 'utf8' }).stdout.split('\0').filter(Boolean);

/** @type {(root: string, commit: string) => string[]} with uncommitted and new files */
export const changedFiles = (root, commit) => [
  ...git(root, 'diff', '-z', '--name-only', '--no-renames', commit, '--'),
  ...git(root, 'ls-files', '-z', '--others', '--exclude-standard'),
];

/** @type {(root: string) => Record<string, string | string[]>} how Jest finds the sources, which it never loads itself */
function moduleNames(root) {
  const { paths } = JSON.parse(readFileSync(join(root, 'tsconfig.json'), 'utf8')).compilerOptions;
  return {
    ...Object.fromEntries(Object.entries(paths).map(([name, [path]]) => [`^${name}$`, join(root, path)])),
    '^@/(.*)$': join(root, 'apps/portal/src/$1'),
    '^(\\.\\.?/.*)\\.js$': ['$1.ts', '$1.tsx', '$1.js'],
  };
}

/** @type {(root: string, changed: string[]) => string[]} all paths are relative to the root */
export function affectedTests(root, changed) {
  if (changed.length === 0) return [];
  const patterns = [...new Set(changed.map(indirectUsersOf))].filter(Boolean);
  const users = patterns.flatMap((pattern) =>
    git(root, 'grep', '-zlE', '--untracked', pattern, '--', ...TEST_CODE),
  );
  const found = execFileSync(
    process.execPath,
    [
      join(root, 'node_modules/jest/bin/jest.js'),
      ...['--listTests', '--json', `--moduleNameMapper=${JSON.stringify(moduleNames(root))}`],
      ...['--findRelatedTests', ...new Set([...changed, ...users])],
    ],
    { cwd: root, encoding: 'utf8' },
  );
  return JSON.parse(found)
    .map((path) => relative(root, path))
    .sort();
}
