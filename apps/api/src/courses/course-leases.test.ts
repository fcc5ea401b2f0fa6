import { expect, test } from '@jest/globals';
import { addLeases } from './course-leases.js';

test.each(['linux', 'vm'])('an idle %s DRVM of a course is suspended by default', async (dvos) => {
  let terms: string;
  const tx = { $executeRaw: async (_sql, ...values) => (terms = values.at(-1)) };
  await addLeases(tx, { endsAt: new Date(Date.now() + 86_400_000), request: { dvos } }, ['id']);
  expect(JSON.parse(terms)).toMatchObject({ idleAction: 'suspend', idleAfterSeconds: 3_600 });
});
