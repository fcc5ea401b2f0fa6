import { afterEach, expect, jest, test } from '@jest/globals';
import { requireAccess } from '../../platform/grants/drvm-access.js';
import { CredentialWatch } from './credential-watch.js';

afterEach(() => jest.restoreAllMocks());

test('many credentials take turns at the check of their access, and all are authenticated in each round', async () => {
  const now = jest.spyOn(performance, 'now').mockReturnValue(0);
  let access = 'use';
  const tx = { $queryRaw: async () => [{ id: 'lab', access }] };
  const authenticate = jest.fn(async ({ admitted }) => admitted);
  const watch = new CredentialWatch({ authenticate }, { read: tx.$queryRaw });
  const ended = new Set();
  for (let tokenId = 0; tokenId < 120; tokenId++) {
    const admitted = { actor: { role: 'member', tokenId } };
    await requireAccess(tx, admitted.actor, { id: 'lab', isPrivate: true }, 'use');
    watch.watch({ admitted }, admitted, () => ended.add(tokenId));
  }
  access = 'view';
  for (const [round, count] of [50, 100, 120].entries()) {
    now.mockReturnValue(500 * (round + 1));
    await watch.rounds.now();
    expect([ended.size, authenticate.mock.calls.length]).toEqual([count, 120 * (round + 1)]);
  }
});
