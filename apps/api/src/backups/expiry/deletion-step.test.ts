import { expect, test } from '@jest/globals';
import { nextDeletionStep } from './deletion-step.js';

test.each([
  [{}, 'delete'],
  [{ isOutdated: true }, 'back-up'],
])('after a verified final backup with %j, the next step is %s', (more, step) => {
  const params = { finalFor: 1, ...more };
  const latest = { kind: 'drvm.backup', state: 'succeeded', params, endedAt: new Date(0) };
  const facts = {
    leaseGeneration: 1,
    dueAtMs: 0,
    isStopped: true,
    isVerified: true,
    deletionFailedAtMs: null,
  };
  expect(nextDeletionStep({ ...facts, latest }, 1_000)).toEqual({ do: step });
});
