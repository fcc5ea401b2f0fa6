// Tests that need an outside program are skipped without it, and counted. In CI `./drvs test` fails on a missing one.
import { describe, test } from '@jest/globals';
import { describeSkipped } from '../runner/skipped-blocks.mjs';
import { isInstalled, REQUIREMENTS } from './installed-programs.js';

/** CI does not install the lab's programs, which a developer's machine may have all the same. */
function isAvailable(program: string): boolean {
  if (REQUIREMENTS[program]?.labOnly && process.env.TEST_LAB !== '1')
    throw new Error(
      `Only the lab installs ${program}. Use labTestWith, or remove labOnly in requirements.json.`,
    );
  return isInstalled(program);
}

export const describeWith = (...programs: string[]) =>
  programs.every(isAvailable) ? describe : describeSkipped;

/** The file's `jest.setTimeout` does not apply: pass a longer limit as the third argument. */
export const testWith = (...programs: string[]) => (programs.every(isAvailable) ? test : test.skip);

/** For tests that create namespaces, mounts or cgroups. */
export const describeAsRoot = process.getuid?.() === 0 ? describe : describeSkipped;
