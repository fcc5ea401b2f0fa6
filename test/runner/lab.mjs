// Which files `./drvs test --lab` runs.
import { globSync, readFileSync } from 'node:fs';
import { matchesGlob } from 'node:path';

/** @type {(path: string) => boolean} */
export const isLabOnly = (path) => path.endsWith('.lab.test.ts');

/** @type {(path: string) => boolean} */
const usesLab = (path) => /\/(support\/lab|stored-site)\.js';$/m.test(readFileSync(path, 'utf8'));

/** @type {(path: string) => string} the groups and helpers of `NAME.test.ts` may be in a folder `NAME` */
export const folderOf = (path) => `${path.replace(/(\.lab)?\.test\.ts$/, '')}/`;

/** @type {(path: string) => string[]} */
const sourcesOf = (path) => [path, ...globSync(`${folderOf(path)}*.ts`)];

/** @type {(path: string) => boolean} */
export const runsInLab = (path) => isLabOnly(path) || sourcesOf(path).some(usesLab);

/** The names of variables that change how much a test does. A seed changes only what it does. */
const SIZE_VARIABLE = /(^SEED|SEEDS|RUNS|ROUNDS|MINUTES|MOVES|MODULES|FAULTS|COUNT|ONLY|STEPS)$/;

/** @type {(path: string, environment: object) => boolean} whether the environment may shorten this test */
export function isResized(path, environment) {
  const names = Object.keys(environment).filter((name) => SIZE_VARIABLE.test(name));
  const words = new Set(sourcesOf(path).flatMap((source) => readFileSync(source, 'utf8').split(/\W+/)));
  return names.some((name) => words.has(name));
}

/** @type {Record<string, string[]>} by the name of each part, the patterns of its files */
export const LAB_PARTS = JSON.parse(readFileSync(new URL('lab-parts.json', import.meta.url), 'utf8'));

/** @type {(file: string) => string[]} the parts that claim a file, whose path is relative to the root */
export const partsOf = (file) =>
  Object.keys(LAB_PARTS).filter((part) => LAB_PARTS[part].some((pattern) => matchesGlob(file, pattern)));
