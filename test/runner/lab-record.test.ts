import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { isResized } from './lab.mjs';
import { LabRecord } from './lab-record.mjs';
import LabReporter from './lab-reporter.mjs';
import { labStatus } from './lab-status.mjs';

const [PLAIN, GUIDE] = ['test/runner/plain.lab.test.ts', 'test/runner/guide.lab.test.ts'];
let root: string;

const git = (...args) =>
  execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.org', ...args], {
    cwd: root,
    encoding: 'utf8',
  }).trim();

function write(path, text = 'changed') {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

function commit(path, text?) {
  write(path, text);
  git('add', '.');
  git('commit', '-qm', path);
  return git('rev-parse', '--short=8', 'HEAD');
}

function pass(file) {
  const record = new LabRecord(root);
  record.add(file, { result: 'passed', commit: record.commitFor(file), seconds: 90 });
}

const states = (since?) => [PLAIN, GUIDE].map((file) => new LabRecord(root).statusOf(file, since).state);

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'drvs-lab-'));
  git('init', '-q');
  write(GUIDE, "read('docs/tutorial.md')");
  commit(PLAIN, 'first');
  pass(PLAIN);
  pass(GUIDE);
});
afterEach(() => rmSync(root, { recursive: true }));

test.each([
  ['test/bench/ssh.mjs', 'passed', 'passed'],
  ['libs/other.test.ts', 'passed', 'passed'],
  ['docs/tutorial.md', 'passed', 'stale'],
  [PLAIN, 'stale', 'passed'],
  ['test/bench/support/ports.mjs', 'stale', 'stale'],
  ['test/support/stack.ts', 'stale', 'stale'],
  ['libs/source.ts', 'stale', 'stale'],
])('a change of %s leaves a test %s, and one that reads the manual %s', (path, ...expected) => {
  write(path);
  expect(states()).toEqual(expected);
  commit(path);
  expect(states()).toEqual(expected);
});

test.each([PLAIN, 'test/runner/plain/helper.ts'])(
  'a pass since a commit outlasts later fixes, but not a change of %s',
  (path) => {
    const feature = commit('libs/feature.ts');
    pass(PLAIN);
    commit('libs/fix.ts');
    expect(states(feature)).toEqual(['passed', 'stale']);
    commit(path);
    expect(states(feature)).toEqual(['stale', 'stale']);
  },
);

test.each([
  ['PLAIN_MINUTES', true],
  ['PLAIN_COUNT', true],
  ['PLAIN_SEED', false],
  ['OTHER_COUNT', false],
])('%s in the environment may shorten a test: %s', (name, expected) => {
  write(PLAIN, 'process.env.PLAIN_MINUTES');
  write('test/runner/plain/helper.ts', 'const { PLAIN_SEED, PLAIN_COUNT } = process.env;');
  expect(isResized(join(root, PLAIN), { [name]: '1' })).toBe(expected);
});

test('a pass with uncommitted changes never counts', () => {
  write('libs/source.ts');
  pass(PLAIN);
  rmSync(join(root, 'libs'), { recursive: true });
  expect([states(), states('HEAD')]).toEqual(Array(2).fill(['stale', 'passed']));
});

test.each([
  ['failed', { numPassingTests: 3, numFailingTests: 1 }],
  ['failed', { numPassingTests: 0, testExecError: {} }],
  ['skipped', { numPassingTests: 3, numPendingTests: 1 }],
  ['skipped', { numPassingTests: 0 }],
])('a part is %s after the result %j', (state, result) => {
  const head = git('rev-parse', '--short=8', 'HEAD');
  process.env.TEST_LAB_COMMITS = JSON.stringify({ [PLAIN]: head });
  new LabReporter({ rootDir: root }).onTestResult(
    { path: join(root, PLAIN) },
    { ...result, perfStats: { start: 0, end: 30_000 } },
  );
  const { lines, isComplete } = labStatus(new LabRecord(root), {
    both: [PLAIN, GUIDE],
    one: [GUIDE],
    none: ['new.lab.test.ts'],
  });
  expect(isComplete).toBe(false);
  expect(lines.slice(1).map((line) => line.replace(/ +/g, ' '))).toEqual([
    `both ${state} 1/2 2.0 ${head}`,
    ` ${PLAIN}: ${state}`,
    `one passed 1/1 1.5 ${head}`,
    'none missing 0/1',
    '1 of 3 parts passed',
  ]);
});
