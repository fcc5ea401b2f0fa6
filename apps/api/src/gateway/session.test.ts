import { expect, test } from '@jest/globals';
import { Session } from './session.js';

/** Authorizes a session with one API process after another, which report these site accounts. */
async function resume(...siteAccounts) {
  const peers = siteAccounts.map((siteAccount) => {
    const asker = { id: '1', name: 'ana', access: 'use', siteAccount };
    const drvm = {
      id: crypto.randomUUID(),
      name: 'lab',
      isUp: true,
      isSuspended: false,
      primary: 'node1',
      asker,
    };
    return { call: async () => ({ result: { user: 'ana', drvm } }) };
  });
  const end = new AbortController();
  const control = { patiently: (_signal, work) => work(peers.shift()) };
  const session = new Session(control as never, null as never, { kind: 'key' } as never, end);
  await session.authorize();
  await Promise.allSettled([session.authorize()]);
  return end.signal.reason?.message;
}

test('a session ends if its site account has changed while the API was away', async () => {
  expect(await resume('agarcia', 'agarcia')).toBeUndefined();
  expect(await resume('agarcia', 'agomez')).toBe('the session has ended');
  expect(await resume('agarcia', undefined)).toBe('the session has ended');
});
