// The order of the test files. A long file that started last would leave the other workers idle.
import { readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { LabRecord } from './lab-record.mjs';

const root = join(import.meta.dirname, '../..');
/** Seconds by file. `./drvs test --all` leaves a new record in .cache/durations.json. */
const RECORDED = JSON.parse(readFileSync(join(import.meta.dirname, 'durations.json'), 'utf8'));
/** The long forms take other times. */
const IN_LAB = process.env.TEST_LAB ? new LabRecord(root).entries() : new Map();
/** Seconds of a file that is not in a record. */
const ESTIMATES = [
  [/^test\/(chaos\/operator|compatibility\/stored|e2e\/(cluster-guide|linux-))/, 300],
  [/^test\/(chaos|compatibility|e2e|vm)\//, 150],
  [/^(test\/(api|conformance)|libs\/webassembly\/test)\//, 30],
  [/^/, 1],
];

/** @type {(path: string) => number} */
export function secondsOf(path) {
  const file = relative(root, path);
  return IN_LAB.get(file)?.seconds ?? RECORDED[file] ?? ESTIMATES.find(([pattern]) => pattern.test(file))[1];
}

export default class LongestFirst {
  /** @param {{ path: string }[]} tests */
  sort(tests) {
    return tests.toSorted(
      (a, b) => secondsOf(b.path) - secondsOf(a.path) || statSync(b.path).size - statSync(a.path).size,
    );
  }

  /** Jest calls it after a run. The order depends on no earlier run, so that it is the same everywhere. */
  cacheResults() {}
}
