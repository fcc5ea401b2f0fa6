// With RECORD_RELEASE=1, the interfaces of the latest release are recorded first.
import { writeFile } from 'node:fs/promises';
import { beforeAll, describe, expect, test } from '@jest/globals';
import { ROOT } from '../support/stack.js';
import { interfacesOf } from './interfaces.js';
import {
  INTERFACES,
  IS_RECORDING,
  LATEST_RELEASE,
  RELEASE_BUILD_TIMEOUT_MS,
  recordedInterfaces,
  releaseCheckout,
} from './release.js';

describe(`what programs written for ${LATEST_RELEASE} use`, () => {
  let released: Record<string, string[]>;
  let current: Record<string, string[]>;

  /** @param example one of the release's promises: shows that they were read at all */
  function expectKept(part: string, example: string) {
    expect(released[part]).toContain(example);
    expect([...new Set(released[part]).difference(new Set(current[part]))]).toEqual([]);
  }

  beforeAll(async () => {
    if (IS_RECORDING) {
      const interfaces = await interfacesOf(await releaseCheckout(LATEST_RELEASE));
      await writeFile(INTERFACES, `${JSON.stringify(interfaces, null, 2)}\n`);
    }
    released = recordedInterfaces();
    current = await interfacesOf(ROOT);
  }, RELEASE_BUILD_TIMEOUT_MS);

  test('every command, alias, argument and flag is still accepted', () =>
    expectKept('commandLine', 'drvs drvm create --replicas=VALUE'));

  test('no flag has become mandatory', () => {
    const isOfReleasedCommand = (line: string) =>
      released.commandLine.some((promise) => promise.startsWith(line.replace(/--.*/, 'with ')));
    expect(released.mandatoryFlags).toEqual(
      expect.arrayContaining(current.mandatoryFlags.filter(isOfReleasedCommand)),
    );
  });

  test('every guest import keeps its signature, and every guest program is there', () =>
    expectKept('guest', 'wasi_snapshot_preview1.fd_write(i32,i32,i32,i32): i32'));

  test('every export of @drvs/client keeps its members and arguments', () =>
    expectKept('client', '@drvs/client value DrvsClient'));
});
