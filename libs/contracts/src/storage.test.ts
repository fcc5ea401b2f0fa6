import { expect, test } from '@jest/globals';
import { usableDiskGiB } from './storage.js';

test.each([
  ['mol', 1, [1, 1, 1], 3],
  ['mol', 2, [1, 1, 1], 1.5],
  ['mol', 3, [1, 1, 1], 1],
  ['mol', 3, [1, 1, 1, 1], 1.333],
  ['mol', 2, [1, 1, 10], 2],
  ['mol', 2, [10, 1, 1], 10],
  ['mol', 2, [1, 0, 0], 1],
  ['mol', 1, [500, 500], 756],
  ['batch', 1, [1, 1, 1], 1],
  ['linux', 1, [1, 2], 3],
])(
  '%s with %i replicas on slices of %j GiB, the first being the primary, can use %d GiB',
  (dvos, replicas, sizes, usable) => {
    const slices = sizes.map((diskGiB, index) => ({ diskGiB, isHome: index === 0 }));
    expect(usableDiskGiB({ dvos, replicas }, slices)).toBe(usable);
  },
);
