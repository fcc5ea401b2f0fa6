// What `./drvs test` runs without `--all`: the unit tests of every package, and the main flows at each level above.
import { readFileSync } from 'node:fs';
import { matchesGlob } from 'node:path';

const INCLUDED = [
  '{apps,libs}/*/src/**',
  'libs/webassembly/test/{batch,commands,primary-failover,processes,shell,terminals}.test.ts',
  'test/{portal,runner}/**',
  'test/packages/manifests.test.ts',
  'test/api/{accounts,allocation,apply,client,courses,database-code,graphql,manual-links,one-origin,processes-files}.test.ts',
  'test/conformance/{kinds,linux-on}.test.ts',
  'test/e2e/{main-job,portal}.test.ts',
];

/** Unit tests that take more than about ten seconds, or need a large outside program. */
const EXCLUDED = [
  'apps/api/src/backups/**',
  'apps/api/src/platform/background-jobs/ledger-session.test.ts',
  'apps/node-agent/src/{agent,guest,update}.test.ts',
  'libs/drvmm-core/src/{simulation/ipc-world,transport/link-session}.test.ts',
  'libs/dvos/src/supervisor/files/pool-files.test.ts',
  'libs/webassembly/src/loader/instrument.test.ts',
  'libs/webassembly/src/mol/cache/cache.test.ts',
  'libs/webassembly/src/storage/extents/simulation.test.ts',
  'libs/webassembly/src/wasm/wasi/differential.test.ts',
];

/** @type {(file: string) => boolean} */
export const isQuick = (file) =>
  INCLUDED.some((glob) => matchesGlob(file, glob)) && !EXCLUDED.some((glob) => matchesGlob(file, glob));

/** @type {(path: string) => string[]} the outside programs that a test file declares */
export function requirementsOf(path) {
  const calls = readFileSync(path, 'utf8').matchAll(/\b(?:describeWith|testWith)\(([^)]*)\)/g);
  return [...calls].flatMap(([, names]) => Array.from(names.matchAll(/'([^']+)'/g), ([, name]) => name));
}
