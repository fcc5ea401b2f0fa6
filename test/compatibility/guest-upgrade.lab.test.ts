import { expect, test } from '@jest/globals';
import { installTinyImage } from '../e2e/vm/tiny-image.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { ROOT, untilRunning } from '../support/stack.js';
import { LATEST_RELEASE } from './release.js';
import { ReleaseStack } from './release-stack.js';

const AGENT_PID = `${ROOT}/drvs status --data data --json | jq '.parts[] | select(.name == env.DRVS_NODE) | .pid'`;

describeAsRoot('A cluster', () => {
  describeWith(
    'release',
    'qemu',
    'jq',
  )(`with a guest of ${LATEST_RELEASE}`, () => {
    const site = new ReleaseStack(LATEST_RELEASE);

    test('is upgraded while the guest runs on with its remote memory, and keeps its identity at its next boot', async () => {
      await installTinyImage(site.stack);
      await site.drvs(
        'drvm create machine --tenant physics --dvos vm --cpu 2 --memory 1Gi --nodes node1,node2',
      );
      const counter = await site.startCounter('machine', 'counted');
      await site.shell('machine', 'echo kept | sudo tee /etc/machine-id');
      await site.upgradeApi();
      await untilRunning(site.stack, 'machine');
      await site.stack.json('upgrade', '--apply', '--allow-unprotected', '--run', `kill $(${AGENT_PID})`);
      await site.finishCounters([counter]);
      await site.drvs('guest restart machine');
      expect((await site.stack.drvs('run', 'machine', 'cat', '/etc/machine-id')).stdout).toBe('kept\n');
    }, 1_200_000);
  });
});
