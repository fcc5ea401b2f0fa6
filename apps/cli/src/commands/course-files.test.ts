import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { batchOf } from './course-files.js';

test.each([
  ['tp2', 'main.c'],
  ['other', 'tp2/main.c'],
  [undefined, 'tp2/main.c'],
])('the folder tp2, handed out for the assignment %s, gives %s', (target, path) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'hand-out-'));
  mkdirSync(join(folder.path, 'tp2'));
  writeFileSync(join(folder.path, 'tp2/main.c'), '');
  expect(String(batchOf([join(folder.path, 'tp2')], target))).toContain(`"path":"${path}"`);
});
