import { isLab } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { assignmentTests } from './stored/assignments.js';
import { guestTests } from './stored/guests.js';
import { jobTests } from './stored/jobs.js';
import { loginTests } from './stored/logins.js';
import { StoredSite } from './stored-site.js';

describeAsRoot('A data folder', () => {
  describeWith(
    'release',
    'cc',
    'debian-sources',
    'ssh',
    'qemu',
  )('that 0.3.0 wrote', () => {
    const site = new StoredSite('0.3.0', { nodes: ['node1', 'node2'] });
    site.store('kinds', () => site.drvs('tenant allow physics linux'));
    const finishGuestTests = isLab ? guestTests(site) : undefined;
    assignmentTests(site);
    loginTests(site);
    jobTests(site);
    finishGuestTests?.();
    site.upgrade('queue');
  });
});
