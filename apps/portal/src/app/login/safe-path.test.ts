import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { safePath } from './safe-path.js';

test.each([null, '/\t/host', '/\n\\host', '/.//host', '//host', 'javascript:0'])('%j leads home', (path) => {
  expect(safePath(path)).toBe('/');
});

test('a page of this site is kept with its query', () => {
  expect(safePath('/drvms/aula?id=1#files')).toBe('/drvms/aula?id=1#files');
});

test('no path leaves the site', async () => {
  const site = 'https://drvs.example';
  const unit = fc.constantFrom('/', '\\', '\t', '\n', '.', '%2e', '@', ':', ' ', 'host', 'here.invalid');
  await fc.assert(
    fc.property(fc.string({ unit }), (text) => new URL(safePath(`/${text}`), site).origin === site),
    { numRuns: 5_000 },
  );
});
