import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from '@jest/globals';
import { KNOWN_IMPORTS } from '../../libs/dvos/src/loader/imports.js';
import { describeWith } from '../support/requirements.js';
import { ROOT } from '../support/stack.js';
import {
  commandLineOf,
  commandLinePromises,
  guestPromises,
  libraryPromises,
  mandatoryFlags,
} from './interfaces.js';
import { RELEASE, RELEASE_BUILD_TIMEOUT_MS, releaseCheckout } from './release.js';

/** @param example one of the release's promises: shows that they were read at all */
function expectKept(released, current, example) {
  const promised = new Set(released);
  expect(promised).toContain(example);
  expect([...promised.difference(new Set(current))]).toEqual([]);
}

describeWith('release')(`what programs written for ${RELEASE} use`, () => {
  let release: string;
  beforeAll(async () => {
    release = await releaseCheckout();
  }, RELEASE_BUILD_TIMEOUT_MS);

  test.each(['openapi.json', 'schema.graphql'])(
    'the baseline of scripts/check-api.mjs is its whole %s',
    (name) => {
      const baseline = readFileSync(join(ROOT, 'docs/api/baseline', name));
      expect(baseline.equals(readFileSync(join(release, 'apps/api', name)))).toBe(true);
    },
  );

  test('every command, alias, argument and flag is still accepted, and no flag has become mandatory', async () => {
    const [released, current] = [await commandLineOf(release), await commandLineOf(ROOT)];
    expectKept(
      commandLinePromises(released),
      commandLinePromises(current),
      'drvs drvm create --replicas=VALUE',
    );
    const required = mandatoryFlags(current);
    for (const [path, flags] of mandatoryFlags(released)) {
      expect({ path, flags }).toEqual({ path, flags: expect.arrayContaining(required.get(path)) });
    }
  });

  test('every guest import keeps its signature, and every guest program is there', async () => {
    const released = await import(join(release, 'libs/dvos/dist/loader/imports.js'));
    expectKept(
      guestPromises(release, released.KNOWN_IMPORTS),
      guestPromises(ROOT, KNOWN_IMPORTS),
      'wasi_snapshot_preview1.fd_write(i32,i32,i32,i32): i32',
    );
  });

  test('every export of the libraries keeps its members and arguments', () => {
    expectKept(libraryPromises(release), libraryPromises(ROOT), '@drvs/contracts type DrvmView.nodes');
  }, 240_000);
});
