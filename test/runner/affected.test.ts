import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { affectedTests } from './affected.mjs';

const root = join(import.meta.dirname, '../..');
const [UNIT, OTHER_UNIT] = ['libs/input/src/dates.test.ts', 'libs/policy/src/jobs/schedule-jobs.test.ts'];
const [PEOPLE, LINKS] = ['test/e2e/people.test.ts', 'test/api/manual-links.test.ts'];

test.each([
  ['test/e2e/people/locks.ts', [PEOPLE]],
  ['test/e2e/programs/allocate.c', [PEOPLE]],
  ['docs/testing.md', [LINKS]],
  ['libs/input/src/dates.ts', [UNIT, PEOPLE, LINKS]],
  ['package-lock.json', [UNIT, OTHER_UNIT, PEOPLE, LINKS]],
])(
  'a change of %s selects the tests that it can affect',
  (file, expected) => {
    const selected = affectedTests(root, [file]);
    expect([UNIT, OTHER_UNIT, PEOPLE, LINKS].filter((each) => selected.includes(each))).toEqual(expected);
  },
  60_000,
);
