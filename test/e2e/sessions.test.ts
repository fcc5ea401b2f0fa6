import { describe } from '@jest/globals';
import { labDescribe, scaled } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { setUpSite } from './interactive/site.js';
import { differentialTests } from './sessions/differential.js';
import { setUpPoolViews } from './sessions/pool-views.js';
import { workingDayTests } from './sessions/working-day.js';

describeAsRoot('Work in a linux DRVM', () => {
  describeWith(
    'ssh',
    'sqlite3',
    'busybox',
    'squashfs',
  )('on two nodes', () => {
    setUpSite();
    labDescribe('generated sessions', () => differentialTests());
    labDescribe('with personal accounts, scratch and containers', () =>
      differentialTests({ count: 48, isPersonal: true }),
    );
    labDescribe('a login', workingDayTests);
    // Last, so that the drains above cannot choose these nodes.
    describeWith('bindfs')('with separate mounts of the pool', () => {
      setUpPoolViews();
      describe('generated sessions', () =>
        differentialTests({ count: scaled({ ci: 4, lab: 120 }), isOnViews: true }));
    });
  });
});
