// A Jest reporter that records each file of the lab as it ends, so that an interrupted run keeps its results.
import { relative } from 'node:path';
import { LabRecord } from './lab-record.mjs';

export default class LabReporter {
  #root;
  /** @type {Record<string, string>} the commit of each file that is to be recorded, from before the build */
  #commits = JSON.parse(process.env.TEST_LAB_COMMITS ?? '{}');

  constructor({ rootDir }) {
    this.#root = rootDir;
  }

  onTestResult({ path }, { numFailingTests, numPendingTests, numPassingTests, testExecError, perfStats }) {
    const file = relative(this.#root, path);
    const commit = this.#commits[file];
    if (commit === undefined) return;
    const isSkipped = numPendingTests > 0 || numPassingTests === 0;
    const result = numFailingTests > 0 || testExecError ? 'failed' : isSkipped ? 'skipped' : 'passed';
    const seconds = (perfStats.end - perfStats.start) / 1_000;
    new LabRecord(this.#root).add(file, { result, commit, seconds });
  }
}
