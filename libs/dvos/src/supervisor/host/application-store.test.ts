import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { describeAsRoot } from '../../../../../test/support/requirements.js';
import { EnvironmentStore } from '../../host/environments/environment-store.js';
import { installApplication } from './application-store.js';

describeAsRoot('In a pool of 20 MiB', () => {
  const { PATH } = process.env;
  let folder: string;
  let store: string;

  /** An installer that writes that much, and then runs `next`. */
  function installWith(mib: number, next: string): Promise<void> {
    const script = `#!/bin/sh\nfor draft; do :; done; mkdir "$draft"; head -c ${mib}M /dev/zero >"$draft/data"; ${next}`;
    writeFileSync(join(folder, 'micromamba'), script, { mode: 0o755 });
    return installApplication(store, 'jupyterlab');
  }

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'drvs-applications-'));
    store = join(folder, 'pool/applications');
    mkdirSync(join(folder, 'pool'));
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=20m', 'tmpfs', join(folder, 'pool')]);
    process.env.PATH = `${folder}:${PATH}`;
  });
  afterAll(() => {
    process.env.PATH = PATH;
    execFileSync('umount', ['--lazy', join(folder, 'pool')]);
    rmSync(folder, { recursive: true });
  });

  test('an application that runs into the reserve is ended and removed, and a smaller one is installed', async () => {
    await expect(installWith(19, 'exec sleep 600')).rejects.toThrow('No space left in the storage pool');
    expect(readdirSync(store)).toEqual([]);
    await installWith(1, 'true');
    expect(readdirSync(store)).toEqual(['jupyterlab']);
  }, 30_000);

  test('an environment gets no room in the reserve', async () => {
    const environments = new EnvironmentStore(store);
    await environments.begin('version');
    await environments.requireSpare(16 * 2 ** 20);
    await expect(environments.requireSpare(19 * 2 ** 20)).rejects.toThrow(
      'No space left in the storage pool',
    );
  }, 30_000);
});
