import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from '@jest/globals';

const folder = fileURLToPath(new URL('.', import.meta.url));
const sources = globSync('**/*.ts', { cwd: folder })
  .filter((path) => !path.startsWith('gen/') && !path.endsWith('.test.ts'))
  .map((path) => [path, readFileSync(join(folder, path), 'utf8')] as const);

test.each([
  ['drvm', ['drvms/state/drvm.repository.ts']],
  // One statement records a failover in both tables.
  ['slice', ['cluster/slices/slice.repository.ts', 'drvms/state/drvm.repository.ts']],
  // The platform layer, which lies below the repository, extends the nodes' grace period after an outage of the API.
  ['node', ['cluster/nodes/node.repository.ts', 'platform/api-processes/api-processes.ts']],
])('only its owners write to the table %s', (table, repositories) => {
  const write = new RegExp(
    `\\.${table}\\s*\\.(create|update|upsert|delete)\\w*\\(|(INSERT INTO|UPDATE|DELETE FROM)\\s+"?${table}\\b`,
  );
  const writers = sources.filter(([, text]) => write.test(text)).map(([path]) => path);
  expect(writers.sort()).toEqual(repositories);
});
