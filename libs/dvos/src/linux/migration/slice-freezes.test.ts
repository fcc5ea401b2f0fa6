import { expect, test } from '@jest/globals';
import { SliceFreezes } from './slice-freezes.js';

test('a missed thaw is made up for, and never ends a freeze that is in force', async () => {
  const frozen = new Set();
  const agent = async (service, { uid }) => {
    for (const each of uid ? [uid] : [1, 2, 3]) frozen[service === 'slice.freeze' ? 'add' : 'delete'](each);
  };
  const freezes = new SliceFreezes(agent, (request) => request());
  await freezes.freeze(10, {});
  await freezes.freeze(11, { uid: 1 });
  await freezes.freeze(12, { uid: 2 });
  await freezes.thaw(10);
  expect([...frozen]).toEqual([1, 2]);
  await freezes.thawAllBut((pid) => pid === 12);
  expect([...frozen]).toEqual([2]);
});
