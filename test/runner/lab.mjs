// Which files `./drvs test --lab` runs.
import { readFileSync } from 'node:fs';

/** @type {(path: string) => boolean} */
export const isLabOnly = (path) => path.endsWith('.lab.test.ts');

/** @type {(path: string) => boolean} */
export const runsInLab = (path) => isLabOnly(path) || /\/lab\.js';$/m.test(readFileSync(path, 'utf8'));
