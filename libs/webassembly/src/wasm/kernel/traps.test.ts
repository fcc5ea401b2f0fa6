import { expect, test } from '@jest/globals';
import { endingOfTrap } from './traps.js';

test('a stack overflow is reported as such, in the guest and while it is unwound', () => {
  expect(endingOfTrap(new RangeError('Maximum call stack size exceeded'), false).reason).toMatch(
    /too deeply/,
  );
  expect(endingOfTrap(new Error('unreachable'), true).reason).toMatch(/too deep/);
});
