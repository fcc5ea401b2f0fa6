import { isLab } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { assignmentTests } from './stored/assignments.js';
import { environmentTests, serveChannel } from './stored/environments.js';
import { feedbackTests } from './stored/feedback.js';
import { guestTests } from './stored/guests.js';
import { importedGuestTests } from './stored/imported-guests.js';
import { loginTests } from './stored/logins.js';
import { severalDiskTests } from './stored/several-disks.js';
import { StoredSite } from './stored-site.js';

describeAsRoot('A data folder', () => {
  describeWith(
    'release',
    'cc',
    'debian-sources',
    'micromamba',
    'ssh',
    'qemu',
  )('with courses, guests and logins that 0.5.0 wrote', () => {
    const site = new StoredSite('0.5.0', {
      part: 'courses',
      nodes: ['node1', 'node2'],
      environment: serveChannel(),
    });
    site.store('kinds', () => site.drvs('tenant allow physics linux'));
    const finishGuestTests = isLab ? guestTests(site) : undefined;
    importedGuestTests(site);
    severalDiskTests(site);
    assignmentTests(site);
    feedbackTests(site);
    environmentTests(site);
    loginTests(site);
    finishGuestTests?.();
    site.upgrade('software');
  });
});
