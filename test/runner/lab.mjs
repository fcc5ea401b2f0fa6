// Which files `./drvs test --lab` runs.
import { globSync, readFileSync } from 'node:fs';

/** @type {(path: string) => boolean} */
export const isLabOnly = (path) => path.endsWith('.lab.test.ts');

/** @type {(path: string) => boolean} */
const usesLab = (path) => /\/support\/lab\.js';$/m.test(readFileSync(path, 'utf8'));

/** @type {(path: string) => boolean} the groups of `NAME.test.ts` may be in a folder `NAME` */
export const runsInLab = (path) =>
  isLabOnly(path) || [path, ...globSync(path.replace(/\.test\.ts$/, '/*.ts'))].some(usesLab);
