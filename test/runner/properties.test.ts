import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';

const ROOT = join(import.meta.dirname, '../..');

test('each property is awaited, since its test would otherwise end before it fails', () => {
  const files = globSync(['test/**/*.{ts,tsx}', '{apps,libs}/*/{src,test}/**/*.{ts,tsx}'], { cwd: ROOT });
  const calls = files.flatMap((file) =>
    [...readFileSync(join(ROOT, file), 'utf8').matchAll(/(await )?\bfc\.assert\(/g)].map(([, awaited]) => ({
      file,
      awaited,
    })),
  );
  expect(calls.length).toBeGreaterThan(100);
  expect(calls.filter(({ awaited }) => !awaited)).toEqual([]);
});
