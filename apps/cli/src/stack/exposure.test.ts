import { resolve } from 'node:path';
import { expect, test } from '@jest/globals';
import { changedExposure, exposureVariables, publicUrlOf } from './exposure.js';

const SITE = { listen: '::', tls: true, tlsCert: resolve('a.crt'), tlsKey: resolve('a.key') };

test('a stack keeps its address and TLS until an option changes them', () => {
  expect(changedExposure(undefined, {})).toBeUndefined();
  expect(changedExposure({ listen: '::' }, { tlsCert: 'a.crt', tlsKey: 'a.key' })).toEqual(SITE);
  expect(changedExposure(SITE, {})).toEqual(SITE);
  expect(changedExposure(SITE, { listen: '127.0.0.1' })).toEqual({ ...SITE, listen: '127.0.0.1' });
  expect(changedExposure(SITE, { tls: true })).toEqual({ listen: '::', tls: true });
  expect(changedExposure(SITE, { tls: false })).toEqual({ listen: '::', tls: false });
  expect(() => changedExposure(undefined, { tlsCert: 'a.crt' })).toThrow('need each other');
});

test('the API gets them as its settings, and DRVS_LISTEN still works', () => {
  expect(exposureVariables(SITE, {})).toMatchObject({
    HOST: '::',
    DRVS_TLS: 'on',
    DRVS_TLS_KEY: SITE.tlsKey,
  });
  expect(exposureVariables(undefined, { DRVS_LISTEN: '0.0.0.0' })).toEqual({
    HOST: '0.0.0.0',
    DRVS_TLS: 'on',
    DRVS_SSH_PORT: '2222',
  });
  expect(publicUrlOf(undefined, 3000, {})).toBeNull();
  expect(publicUrlOf({ tls: true }, 3000, {})).toBe('https://localhost:3000');
});

test('a stack that serves other machines has TLS, unless --no-tls was given for that address', () => {
  const urlAfter = (kept, given) => publicUrlOf(changedExposure(kept, given), 3000, {});
  expect(urlAfter(undefined, { listen: '0.0.0.0' })).toMatch(/^https:/);
  expect(urlAfter({ tls: false }, { listen: '0.0.0.0' })).toMatch(/^https:/);
  expect(urlAfter({ listen: '::', tls: false }, { listen: '::' })).toMatch(/^http:/);
  expect(urlAfter({ listen: '::' }, { listen: '127.0.0.1' })).toBeNull();
});
