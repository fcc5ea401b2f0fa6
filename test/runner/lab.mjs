// Which files `./drvs test --lab` runs.
import { globSync, readFileSync } from 'node:fs';
import { matchesGlob, relative, resolve } from 'node:path';

const ROOT = resolve(import.meta.dirname, '../..');

/** They take too much of CI's time. Each comment names the shorter related tests that CI has. */
const SLOW_FILES = [
  // The frozen WebAssembly kinds: processes, primary-failover, slice-move and storage-faults in test/conformance, and
  // the simulation of extents.
  'test/conformance/{coordination,fleet,gnu,large-processes,poll,sdk,task-faults,vcpus,wasi}.test.ts',
  'test/conformance/{extents,node-loss,primary-loss,process-replication}.test.ts',
  'libs/dvos/src/webassembly/loader/{compile-cost,guest-programs}.test.ts',
  // The simulator itself, which CI runs with four seeds.
  'test/{sim/protocols,api/roster}.test.ts',
  // test/chaos/operator, and operations, operations-engine and allocation in test/api.
  'test/{chaos/kills,api/crash,api/job-backends,api/ledger-sequences}.test.ts',
  // test/api/plans and test/e2e/drain-requests.
  'test/e2e/plans.test.ts',
  // maintenance in test/api and in test/e2e.
  'test/api/{process,upgrade}.test.ts',
  // stored-data-0.2 in test/compatibility.
  'test/e2e/disaster-recovery.test.ts',
  // interfaces in test/compatibility, and scripts/check-api.mjs.
  'test/compatibility/json-output.test.ts',
  'apps/cli/src/commands/completion-shells.test.ts',
];

/** @type {(path: string) => boolean} the path is absolute, or relative to the root */
export const isLabOnly = (path) =>
  path.endsWith('.lab.test.ts') ||
  SLOW_FILES.some((pattern) => matchesGlob(relative(ROOT, resolve(ROOT, path)), pattern));

/** @type {(path: string) => boolean} */
const usesLab = (path) => /\/support\/lab\.js';$/m.test(readFileSync(path, 'utf8'));

/** @type {(path: string) => boolean} the groups of `NAME.test.ts` may be in a folder `NAME` */
export const runsInLab = (path) =>
  isLabOnly(path) || [path, ...globSync(path.replace(/\.test\.ts$/, '/*.ts'))].some(usesLab);

/** @type {Record<string, string[]>} by the name of each part, the patterns of its files */
export const LAB_PARTS = JSON.parse(readFileSync(new URL('lab-parts.json', import.meta.url), 'utf8'));

/** @type {(file: string) => string[]} the parts that claim a file, whose path is relative to the root */
export const partsOf = (file) =>
  Object.keys(LAB_PARTS).filter((part) => LAB_PARTS[part].some((pattern) => matchesGlob(file, pattern)));
