import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { LAB_PARTS, partsOf, runsInLab } from './lab.mjs';

const ROOT = join(import.meta.dirname, '../..');
const files = globSync(['test/**/*.test.ts', '{apps,libs}/*/{src,test}/**/*.test.ts'], { cwd: ROOT }).filter(
  (file) => runsInLab(join(ROOT, file)),
);

test('each file of the lab is in exactly one part, and each part has a file', () => {
  expect(files.filter((file) => partsOf(file).length !== 1)).toEqual([]);
  expect(new Set(files.flatMap(partsOf))).toEqual(new Set(Object.keys(LAB_PARTS)));
});
