// Runs test files in child processes, also with one worker: a crash then fails its file, not the whole run.
import { createRunner } from 'jest-light-runner';
import { Admission } from './admission.mjs';

export default class extends createRunner({ runtime: 'child_process' }) {
  #admission;

  constructor(globalConfig, ...rest) {
    // The base class chooses Jest's own process if it is constructed with one worker, and reads the number again later.
    const config = { ...globalConfig, maxWorkers: 2 };
    super(config, ...rest);
    // Spare workers get a file only while processors are idle.
    config.maxWorkers = globalConfig.maxWorkers + Number(process.env.TEST_SPARE_WORKERS ?? 0);
    this.#admission = new Admission(globalConfig.maxWorkers);
  }

  runTests(tests, watcher, onStart, onResult, onFailure) {
    const leaving = (report) => (test, outcome) => {
      this.#admission.leave(test);
      return report(test, outcome);
    };
    const entering = (test) => this.#admission.enter(test).then(() => onStart(test));
    return super.runTests(tests, watcher, entering, leaving(onResult), leaving(onFailure));
  }
}
