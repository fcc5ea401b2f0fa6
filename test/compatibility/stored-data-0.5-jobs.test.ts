import { describeAsRoot, describeWith } from '../support/requirements.js';
import { personalAccountTests } from './stored/accounts.js';
import { incrementalBackupTests } from './stored/incremental-backups.js';
import { jobTests } from './stored/jobs.js';
import { loanTests } from './stored/loans.js';
import { parkedSliceTests } from './stored/parked-slices.js';
import { projectTests } from './stored/projects.js';
import { queuePolicyTests } from './stored/queue-policies.js';
import { StoredSite } from './stored-site.js';

describeAsRoot('A data folder', () => {
  describeWith(
    'release',
    'restic',
    'cc',
    'debian-sources',
  )('with jobs and accounts that 0.5.0 wrote', () => {
    const site = new StoredSite('0.5.0', { part: 'jobs' });
    site.store('kinds', () => site.drvs('tenant allow physics linux'));
    parkedSliceTests(site);
    jobTests(site);
    incrementalBackupTests(site, 'queue');
    loanTests(site);
    const ana = personalAccountTests(site);
    projectTests(site, 'personal', ana);
    queuePolicyTests(site, 'personal', ana);
    site.upgrade('queue', 'personal', 'lender', 'borrower');
  });
});
