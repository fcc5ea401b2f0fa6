import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { PoolShell } from '../../supervisor/files/pool-shell.js';
import { StoredCheckpoints } from './stored-checkpoints.js';

const path = mkdtempSync(join(tmpdir(), 'drvs-state-'));
const shell = new PoolShell();
afterAll(() => {
  shell.close();
  rmSync(path, { recursive: true });
});

test('a checkpoint that was discarded before it could be stored leaves nothing in the pool', async () => {
  const stored = new StoredCheckpoints({ path, guard: (work) => work() }, shell);
  await expect(stored.store('late', join(path, 'discarded'), { files: [] })).rejects.toThrow(
    'cannot be written to the pool',
  );
  expect(readdirSync(join(path, 'checkpoints'))).toEqual([]);
});
