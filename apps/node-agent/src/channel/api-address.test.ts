import { joinToken, parseFingerprint, parseJoinToken } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { parseConfig } from '../config.js';
import { apiAddress } from './api-address.js';

const [A, B, C] = ['a', 'b', 'c'].map((digit) => `sha256:${digit.repeat(64)}`) as [string, string, string];
const TOKEN = joinToken('drvs-enrol-x', A);
const pinned = (env: Record<string, string>, kept?: string) =>
  apiAddress(
    parseConfig([], { DRVS_API_URL: 'https://api.test', DRVS_DATA: '/d', DRVS_NODE_NAME: 'n', ...env }),
    kept,
  ).fingerprint;

test('the setting wins over the token, and the token over what was kept', () => {
  expect(pinned({ DRVS_ENROL_TOKEN: 'drvs-enrol-x' })).toBeNull();
  expect(pinned({ DRVS_ENROL_TOKEN: 'drvs-enrol-x' }, C)).toBe(C);
  expect(pinned({ DRVS_ENROL_TOKEN: TOKEN }, C)).toBe(A);
  expect(pinned({ DRVS_ENROL_TOKEN: TOKEN, DRVS_API_FINGERPRINT: Array(32).fill('BB').join(':') }, C)).toBe(
    B,
  );
  expect(pinned({ DRVS_ENROL_TOKEN: TOKEN, DRVS_API_FINGERPRINT: 'none' }, C)).toBeNull();
});

test('a fingerprint is not bypassed by plain HTTP, except on loopback', () => {
  expect(() => pinned({ DRVS_API_URL: 'http://api.test' }, A)).toThrow('the cluster uses TLS');
  expect(() => pinned({ DRVS_API_URL: 'http://127.0.0.1.api.test' }, A)).toThrow('the cluster uses TLS');
  expect(pinned({ DRVS_API_URL: 'http://[::1]:3000' }, A)).toBeNull();
  expect(pinned({ DRVS_API_URL: 'http://api.test' })).toBeNull();
});

test('a token or a fingerprint that is cut off is named', () => {
  expect(() => pinned({ DRVS_ENROL_TOKEN: TOKEN.slice(0, -1) })).toThrow(/DRVS_ENROL_TOKEN.*cut off/);
  expect(() => pinned({ DRVS_API_FINGERPRINT: A.slice(0, -1) })).toThrow('DRVS_API_FINGERPRINT');
});

test('a token with a dot has a whole fingerprint, or is refused', async () => {
  const damaged = fc.tuple(fc.nat(TOKEN.length), fc.nat(3), fc.string({ maxLength: 3, unit: 'binary' }));
  await fc.assert(
    fc.property(damaged, ([at, removed, added]) => {
      const token = TOKEN.slice(0, at) + added + TOKEN.slice(at + removed);
      const parsed = parseJoinToken(token);
      if (parsed === null || !token.includes('.')) return;
      expect(parsed.fingerprint).toMatch(/^sha256:[0-9a-f]{64}$/);
      expect(parseFingerprint(parsed.fingerprint!)).toBe(parsed.fingerprint);
    }),
    { seed: 1, numRuns: 500 },
  );
});
