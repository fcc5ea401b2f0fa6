import { describe } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { setUpSite } from './interactive/site.js';
import { differentialTests } from './sessions/differential.js';
import { workingDayTests } from './sessions/working-day.js';

describeAsRoot('Work in a linux DRVM', () => {
  describeWith('ssh', 'sqlite3')('on two nodes', () => {
    setUpSite();
    describe('generated sessions', differentialTests);
    describe('a login', workingDayTests);
  });
});
