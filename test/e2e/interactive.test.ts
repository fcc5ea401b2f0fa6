import { describe } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { applicationTests } from './interactive/applications.js';
import { continuityTests } from './interactive/continuity.js';
import { courseTests } from './interactive/course.js';
import { setUpSite } from './interactive/site.js';
import { sshTests } from './interactive/ssh.js';
import { transferTests } from './interactive/transfers.js';

describeAsRoot('People in a linux DRVM', () => {
  describeWith('ssh', 'curl')('with stock clients', () => {
    setUpSite();
    describe('SSH', sshTests);
    describe('a transfer', transferTests);
    describe('an application', applicationTests);
    describe('open sessions', continuityTests);
    describe('a course', courseTests);
  });
});
