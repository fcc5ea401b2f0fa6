// The order of the test files. A long file that started last would leave the other workers idle.
import { statSync } from 'node:fs';

/** From long to short; other files follow. Within each, the size of the source has to stand for the duration. */
const LONG_FILES = [
  /\/test\/(e2e\/(portal|packages|cluster-guide|linux-cluster)|e2e\/packages|e2e\/cluster-guide|chaos\/operator\/operator|compatibility\/stored-data)\.test\.ts$/,
  /\/test\/(chaos|compatibility|e2e)\//,
  /\/test\/api\//,
];

/** @type {(path: string) => number} */
function rankOf(path) {
  const rank = LONG_FILES.findIndex((pattern) => pattern.test(path));
  return rank < 0 ? LONG_FILES.length : rank;
}

export default class LongestFirst {
  /** @param {{ path: string }[]} tests */
  sort(tests) {
    return tests.toSorted(
      (a, b) => rankOf(a.path) - rankOf(b.path) || statSync(b.path).size - statSync(a.path).size,
    );
  }

  /** Jest calls it after a run. The order depends on no earlier run, so that it is the same everywhere. */
  cacheResults() {}
}
