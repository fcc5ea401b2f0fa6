// Tests that need an outside program are skipped without it, and counted. In CI `./drvs test` fails on a missing one.
import { describe, test } from '@jest/globals';
import { describeSkipped } from '../runner/skipped-blocks.mjs';
import { isInstalled } from './installed-programs.js';

export const describeWith = (...programs: string[]) =>
  programs.every(isInstalled) ? describe : describeSkipped;

/** The file's `jest.setTimeout` does not apply: pass a longer limit as the third argument. */
export const testWith = (...programs: string[]) => (programs.every(isInstalled) ? test : test.skip);

/** For tests that create namespaces, mounts or cgroups. */
export const describeAsRoot = process.getuid?.() === 0 ? describe : describeSkipped;
