import { DrvsError } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import ssh2 from 'ssh2';
import { hostKeyOf, readPublicKey, sshFingerprint } from './keys.js';

const { blob, privateKey } = hostKeyOf(Buffer.alloc(32, 7));
const BASE64 = blob.toString('base64');
const LINE = `ssh-ed25519 ${BASE64} ana at home`;

test.each([
  `\uFEFF${LINE}\r\n`,
  `---- BEGIN SSH2 PUBLIC KEY ----\r\nComment: "ana at home"\r\n${BASE64}\r\n---- END SSH2 PUBLIC KEY ----\r\n`,
])('a key is read from %j', (text) => {
  expect(readPublicKey(text)).toEqual({
    type: 'ssh-ed25519',
    fingerprint: sshFingerprint(blob),
    comment: 'ana at home',
  });
});

test.each([
  ['a private key', privateKey, 'private key'],
  ['two keys', `${LINE}\n${LINE}`, 'not one'],
  ['options, which would not be enforced', `command="true" ${LINE}`, 'not one'],
  ['a cut key', LINE.slice(0, 60), 'not one'],
  ['a short key', ssh2.utils.generateKeyPairSync('rsa', { bits: 1024 }).public, '2048 bits'],
])('%s: refused', (_, text, cause) => expect(() => readPublicKey(text)).toThrow(cause));

test('a damaged key is refused, or has the fingerprint of its own bytes', async () => {
  const property = fc.property(
    fc.nat(blob.length),
    fc.nat(3),
    fc.uint8Array({ maxLength: 3 }),
    (at, count, bytes) => {
      const damaged = Buffer.from([...blob].toSpliced(at, count, ...bytes));
      try {
        return (
          readPublicKey(`ssh-ed25519 ${damaged.toString('base64')}`).fingerprint === sshFingerprint(damaged)
        );
      } catch (error) {
        return error instanceof DrvsError;
      }
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 500 });
});
