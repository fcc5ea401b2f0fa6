import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { ciphersOf } from './client-ciphers.js';

const sized = (bytes) =>
  Buffer.concat([Buffer.from(bytes.length.toString(16).padStart(8, '0'), 'hex'), bytes]);
const offerOf = (software, ...lists) =>
  Buffer.concat([
    Buffer.from(`SSH-2.0-${software}\r\n`),
    sized(
      Buffer.concat([
        Buffer.of(4, 20),
        Buffer.alloc(16, '\n'),
        ...lists.map((list) => sized(Buffer.from(list))),
      ]),
    ),
  ]);
const OFFER = offerOf('OpenSSH_9.2p1 Debian-2', 'curve25519-sha256', 'ssh-ed25519', 'a,b,c', 'c,b');

test('are those of both directions, once the offer is whole', () => {
  expect(ciphersOf(OFFER)).toEqual(['b', 'c']);
  for (let length = 0; length < OFFER.length; length++)
    expect(ciphersOf(OFFER.subarray(0, length))).toBeUndefined();
});

test('are not awaited from another client, or past the limit', () => {
  expect(ciphersOf(Buffer.from('SSH-2.0-P'))).toEqual([]);
  expect(ciphersOf(Buffer.from(`SSH-2.0-OpenSSH_${'9'.repeat(20_000)}`))).toEqual([]);
  expect(ciphersOf(offerOf('OpenSSH_9.2', 'x'.repeat(20_000)).subarray(0, 100))).toEqual([]);
});

test('of a damaged offer are a list or undefined, never an error', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(OFFER.length - 1), fc.nat(255))),
      fc.nat(OFFER.length),
      (changes, length) => {
        const bytes = Buffer.from(OFFER);
        for (const [at, value] of changes) bytes[at] = value;
        expect(ciphersOf(bytes.subarray(0, length)) ?? []).toBeInstanceOf(Array);
      },
    ),
  );
});
