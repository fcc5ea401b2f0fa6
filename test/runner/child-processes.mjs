// Runs each batch of test files in a child process of its own: a crash then fails its file, not the whole run.
import { createRunner } from 'jest-light-runner';
import { Admission } from './admission.mjs';
import { batchesOf } from './batches.mjs';
import { secondsOf } from './longest-first.mjs';

const LightRunner = createRunner({ runtime: 'child_process' });

export default class ChildProcesses {
  #config;

  constructor(globalConfig) {
    this.#config = globalConfig;
  }

  async runTests(tests, ...listeners) {
    const { maxWorkers } = this.#config;
    const admission = new Admission(maxWorkers, maxWorkers + Number(process.env.TEST_SPARE_WORKERS ?? 0));
    await Promise.all(
      batchesOf(tests, ({ path }) => secondsOf(path)).map(async (batch) => {
        await admission.enter(batch);
        try {
          await this.#singleWorker().runTests(batch, ...listeners);
        } finally {
          admission.leave(batch);
        }
      }),
    );
  }

  #singleWorker() {
    // LightRunner chooses Jest's own process if it is constructed with one worker, and reads the number again later.
    const config = { ...this.#config, maxWorkers: 2 };
    const runner = new LightRunner(config);
    config.maxWorkers = 1;
    return runner;
  }
}
