import { beforeAll } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { untilRunning } from '../support/stack.js';
import { ReleaseStack } from './release-stack.js';
import { assignmentTests } from './stored/assignments.js';
import { guestTests } from './stored/guests.js';
import { jobTests } from './stored/jobs.js';
import { loginTests } from './stored/logins.js';

describeAsRoot('A data folder', () => {
  describeWith(
    'release',
    'cc',
    'debian-sources',
    'ssh',
    'qemu',
  )('that 0.3.0 wrote', () => {
    // The hooks of these groups run first, with the release.
    const site = new ReleaseStack('0.3.0', ['node1', 'node2']);
    beforeAll(() => site.drvs('tenant allow physics linux'));
    const finishGuestTests = guestTests(site);
    assignmentTests(site);
    loginTests(site);
    jobTests(site);
    finishGuestTests();

    beforeAll(async () => {
      await site.drvs('down --data data');
      await site.upWithCurrentCode();
      await untilRunning(site.stack, 'queue');
    }, 240_000);
  });
});
