// Which files `./drvs test --lab` runs.
import { globSync, readFileSync } from 'node:fs';
import { matchesGlob } from 'node:path';

/** @type {(path: string) => boolean} */
export const isLabOnly = (path) => path.endsWith('.lab.test.ts');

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
