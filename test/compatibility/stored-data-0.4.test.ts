import { beforeAll } from '@jest/globals';
import { supervisorPidOf } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { untilRunning } from '../support/stack.js';
import { ReleaseStack } from './release-stack.js';
import { accountTests } from './stored/accounts.js';
import { addressTests } from './stored/addresses.js';
import { checkpointTests } from './stored/checkpoints.js';
import { environmentTests, serveChannel } from './stored/environments.js';
import { feedbackTests } from './stored/feedback.js';
import { importedGuestTests } from './stored/imported-guests.js';
import { publishedPortTests } from './stored/published-ports.js';
import { queuePolicyTests } from './stored/queue-policies.js';

describeAsRoot('A data folder', () => {
  describeWith(
    'release',
    'cc',
    'debian-sources',
    'micromamba',
    'ssh',
    'qemu',
  )('that 0.4.0 wrote', () => {
    // The hooks of these groups run first, with the release.
    const site = new ReleaseStack('0.4.0', ['node1', 'node2'], serveChannel());
    beforeAll(() => site.drvs('tenant allow physics linux'));
    importedGuestTests(site);
    feedbackTests(site);
    environmentTests(site);
    publishedPortTests(site, 'software');
    const { ana } = accountTests(site);
    queuePolicyTests(site, 'personal', ana);
    checkpointTests(site);

    beforeAll(async () => {
      // `crashed` is left with only its periodic checkpoint. `down` suspends the DRVMs of node1.
      await site.end('supervisor');
      await site.end('node2');
      process.kill(supervisorPidOf(site.stack, 'node2', (await site.show('crashed')).id), 'SIGKILL');
      await site.drvs('down --data data');
      await site.upWithCurrentCode();
      await untilRunning(site.stack, 'software', 'personal', 'campus', 'crashed');
    }, 240_000);
  });

  describeWith(
    'release',
    'cc',
    'debian-sources',
    'postgresql',
  )('that 0.4.0 wrote on a campus network', () => addressTests('0.4.0'));
});
