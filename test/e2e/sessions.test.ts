import { describe } from '@jest/globals';
import { labDescribe } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { setUpSite } from './interactive/site.js';
import { differentialTests } from './sessions/differential.js';
import { workingDayTests } from './sessions/working-day.js';

describeAsRoot('Work in a linux DRVM', () => {
  describeWith(
    'ssh',
    'sqlite3',
    'busybox',
    'squashfs',
  )('on two nodes', () => {
    setUpSite();
    describe('generated sessions', () => differentialTests());
    labDescribe('with personal accounts, scratch and containers', () =>
      differentialTests({ isPersonal: true }),
    );
    describe('a login', workingDayTests);
  });
});
