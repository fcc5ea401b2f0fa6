// Runs each batch of test files in a child process of its own: a crash then fails its file, not the whole run.
import { createRunner } from 'jest-light-runner';
import { batchesOf } from './batches.mjs';
import { secondsOf } from './longest-first.mjs';
import { runOnWorkers } from './workers.mjs';

const LightRunner = createRunner({ runtime: 'child_process' });

export default class ChildProcesses {
  #config;

  constructor(globalConfig) {
    this.#config = globalConfig;
  }

  async runTests(tests, ...listeners) {
    // Component tests share no process with other files: libraries look for a DOM once, when they are loaded.
    const kinds = Map.groupBy(tests, ({ path }) => path.endsWith('.tsx'));
    await runOnWorkers(
      [...kinds.values()].flatMap((files) => batchesOf(files, ({ path }) => secondsOf(path))),
      this.#config.maxWorkers,
      (batch) => this.#singleWorker().runTests(batch, ...listeners),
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
