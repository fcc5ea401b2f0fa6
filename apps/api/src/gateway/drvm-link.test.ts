import { expect, test } from '@jest/globals';
import { DrvmLink } from './drvm-link.js';

test.each([
  [undefined, undefined],
  [290, 5],
  [-5, 1],
  [-20, 0],
])(
  'a class that ends in %s seconds has %s minutes left, and the API is asked once',
  async (seconds, minutes) => {
    let asked = 0;
    const drvm = { classEndsAt: seconds && Date.now() + seconds * 1_000 };
    const link = new DrvmLink({ drvm, refresh: async () => asked++ }, new AbortController().signal);
    expect([await link.minutesOfClass(), await link.minutesOfClass(), asked]).toEqual([minutes, minutes, 1]);
  },
);
