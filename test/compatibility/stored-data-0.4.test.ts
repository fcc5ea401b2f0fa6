import { isLab } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { personalAccountTests, siteAccountTests } from './stored/accounts.js';
import { addressTests } from './stored/addresses.js';
import { checkpointTests } from './stored/checkpoints.js';
import { environmentTests, serveChannel } from './stored/environments.js';
import { feedbackTests } from './stored/feedback.js';
import { importedGuestTests } from './stored/imported-guests.js';
import { publishedPortTests } from './stored/published-ports.js';
import { queuePolicyTests } from './stored/queue-policies.js';
import { StoredSite } from './stored-site.js';

describeAsRoot('A data folder', () => {
  describeWith(
    'release',
    'cc',
    'debian-sources',
    'micromamba',
    'ssh',
    'qemu',
  )('that 0.4.0 wrote', () => {
    const site = new StoredSite('0.4.0', { nodes: ['node1', 'node2'], environment: serveChannel() });
    site.store('kinds', () => site.drvs('tenant allow physics linux'));
    importedGuestTests(site);
    feedbackTests(site);
    environmentTests(site);
    const ana = personalAccountTests(site);
    queuePolicyTests(site, 'personal', ana);
    if (isLab) {
      publishedPortTests(site, 'software');
      siteAccountTests(site, ana);
      checkpointTests(site);
    }
    site.upgrade('software', 'personal', ...(isLab ? ['campus'] : []));
  });

  if (isLab)
    describeWith(
      'release',
      'cc',
      'debian-sources',
      'postgresql',
    )('that 0.4.0 wrote on a campus network', () => addressTests('0.4.0'));
});
