// What is too long for CI. `./drvs test --lab` runs the files named `*.lab.test.ts` and the test files that import this.
import { describe, test } from '@jest/globals';
import { testWith } from './requirements.js';

export const isLab = process.env.TEST_LAB === '1';
/** Defines nothing, so that the case counts as neither passed nor skipped. */
const omit = Object.assign(() => {}, { each: () => omit });

export const labTest = isLab ? test : omit;
export const labTestWith = isLab ? testWith : () => omit;
export const labDescribe = isLab ? describe : omit;

/** A number of repetitions, a size or a table of cases, by where the test runs. */
export const scaled = <T>(values: { ci: T; lab: T }): T => (isLab ? values.lab : values.ci);
