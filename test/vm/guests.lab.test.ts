// Scripts share a guest image, so they run in turn.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';

jest.setTimeout(30 * 60_000);

describeWith('qemu')('a QEMU guest with systemd and cgroup v2', () => {
  describeAsRoot('passes', () => {
    test.each(['cgroup-v2', 'agent-package', 'server-package', 'automount'])('%s', async (name) => {
      const script = spawn(process.execPath, [join(import.meta.dirname, `${name}.mjs`)], {
        stdio: 'inherit',
      });
      expect(await once(script, 'close')).toEqual([0, null]);
    });
  });
});
