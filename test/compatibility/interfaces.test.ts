import { globSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from '@jest/globals';
import { KNOWN_IMPORTS } from '../../libs/webassembly/src/loader/imports.js';
import { describeWith } from '../support/requirements.js';
import { ROOT } from '../support/stack.js';
import {
  commandLineOf,
  commandLinePromises,
  guestPromises,
  libraryPromises,
  mandatoryFlags,
} from './interfaces.js';
import { RELEASE_BUILD_TIMEOUT_MS, releaseCheckout, VERSIONS } from './release.js';

/** @param example one of the release's promises: shows that they were read at all */
function expectKept(released, current, example) {
  const promised = new Set(released);
  expect(promised).toContain(example);
  expect([...promised.difference(new Set(current))]).toEqual([]);
}

let currentLibraries: string[];

for (const version of VERSIONS)
  describeWith('release')(`what programs written for ${version} use`, () => {
    let release: string;
    beforeAll(async () => {
      release = await releaseCheckout(version);
    }, RELEASE_BUILD_TIMEOUT_MS);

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
      const [imports] = globSync('libs/*/dist/{,webassembly/}loader/imports.js', { cwd: release });
      const released = await import(join(release, imports));
      expectKept(
        guestPromises(release, released.KNOWN_IMPORTS),
        guestPromises(ROOT, KNOWN_IMPORTS),
        'wasi_snapshot_preview1.fd_write(i32,i32,i32,i32): i32',
      );
    });

    test('every export of the libraries keeps its members and arguments', () => {
      currentLibraries ??= [...libraryPromises(ROOT)];
      expectKept(libraryPromises(release), currentLibraries, '@drvs/contracts type DrvmView.nodes');
    }, 240_000);
  });
