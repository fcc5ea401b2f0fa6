import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';

test('an older Node.js, which cannot parse `using`, is told which release it needs', () => {
  const { status, stderr } = spawnSync(
    process.execPath,
    [
      '--no-js-explicit-resource-management',
      '--import=data:text/javascript,Object.defineProperty(process.versions,"node",{value:"22.1.0"})',
      join(import.meta.dirname, '../dist/main.js'),
      '--version',
    ],
    { encoding: 'utf8' },
  );
  expect([status, stderr]).toEqual([1, expect.stringContaining('Node.js 22.1.0 is too old: 26 or newer')]);
});
