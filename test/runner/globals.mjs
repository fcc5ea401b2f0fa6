// What `import … from '@jest/globals'` gives a test file: Jest's functions, with a limit to how long each test and hook may
// take. Every module has its own copy of this one. A module that sets no limit has that of the test file which runs it.
import { fileURLToPath } from 'node:url';
import { isInSkippedBlock } from './skipped-blocks.mjs';
import { limitsMs } from './time-limits.mjs';

const { describe, expect } = globalThis;
const SECOND_MS = 1000;
const SLOW_SECONDS = 10;
/** Limits are written for an idle machine. The whole suite runs several clusters at once, even on two processors. */
const LOAD_FACTOR = 3;
/** A test waits for what it wants to see: this only ends what hangs, on a machine that does much else, too. */
const DEFAULT_LIMIT_MS = 60 * SECOND_MS;
const importer = fileURLToPath(new URL(import.meta.url).searchParams.get('for'));
const limitMs = () => limitsMs.get(importer) ?? limitsMs.get(expect.getState().testPath) ?? DEFAULT_LIMIT_MS;

/** `run`, refused after `ownLimitMs` (or the file's limit). Takes any arguments, so that Jest never waits for a callback. */
function limited(run, ownLimitMs) {
  return async (...values) => {
    const ms = LOAD_FACTOR * (ownLimitMs ?? limitMs());
    let timer;
    const late = new Promise((_, reject) => {
      timer = setTimeout(() => reject(new Error(`not done after ${ms / SECOND_MS} s`)), ms);
    });
    try {
      await Promise.race([run(...values), late]);
    } finally {
      clearTimeout(timer);
    }
  };
}

/** Jest reports a file when it ends, which in the lab can take half an hour. So each slow or failed test says so at once. */
function reported(run) {
  if (!process.env.TEST_LAB) return run;
  return async (...values) => {
    const [name, start] = [expect.getState().currentTestName, performance.now()];
    const seconds = () => Math.round((performance.now() - start) / SECOND_MS);
    await run(...values).catch((error) => {
      console.error(`failed after ${seconds()} s: ${name}\n${error?.stack}`);
      throw error;
    });
    if (seconds() >= SLOW_SECONDS) console.error(`passed in ${seconds()} s: ${name}`);
  };
}

const limitedTest = (define) => (name, run, ms) => define(name, reported(limited(run, ms)));
const limitedHook = (define) => (run, ms) => {
  if (!isInSkippedBlock()) define(limited(run, ms));
};
const currentTest = () => (isInSkippedBlock() ? globalThis.test.skip : globalThis.test);

const test = Object.assign(
  limitedTest((name, run) => currentTest()(name, run)),
  {
    each: (table) => limitedTest(currentTest().each(table)),
    only: limitedTest(globalThis.test.only),
    skip: globalThis.test.skip,
  },
);
const jest = {
  ...globalThis.jest,
  setTimeout(ms) {
    limitsMs.set(importer, ms);
  },
};
const afterAll = limitedHook(globalThis.afterAll);
const afterEach = limitedHook(globalThis.afterEach);
const beforeAll = limitedHook(globalThis.beforeAll);
const beforeEach = limitedHook(globalThis.beforeEach);

export { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test as it, test };
