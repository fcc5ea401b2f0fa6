// Runs test files in child processes, also with one worker: a crash then fails its file, not the whole run.
import { createRunner } from 'jest-light-runner';

export default class extends createRunner({ runtime: 'child_process' }) {
  constructor(globalConfig, ...rest) {
    // The base class chooses Jest's own process if it is constructed with one worker, and reads the number again later.
    const config = { ...globalConfig, maxWorkers: 2 };
    super(config, ...rest);
    config.maxWorkers = globalConfig.maxWorkers;
  }
}
