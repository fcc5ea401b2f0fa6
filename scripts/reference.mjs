// Writes again what is printed from the code and kept in the repository: the description of REST, the SDL, the reference
// of the API and of the command line. The tests that hold these files to the code do the writing (UPDATE_SCHEMA=1).
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

const root = join(import.meta.dirname, '..');
const tests = [
  'apps/api/src/print-openapi.test.ts',
  'apps/api/src/server/graphql/print-schema.test.ts',
  'apps/api/src/server/openapi/reference.test.ts',
  'apps/cli/src/reference.test.ts',
];
const { status } = spawnSync(
  process.execPath,
  [join(root, 'node_modules/jest/bin/jest.js'), '--runInBand', ...tests],
  { cwd: root, stdio: 'inherit', env: { ...process.env, UPDATE_SCHEMA: '1' } },
);
process.exit(status ?? 1);
