import { beforeAll, describe } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { addPerson, rest, SLOW_MS, setUpSite } from './interactive/site.js';
import { accountTests, conversionTests } from './people/accounts.js';
import { applicationJobTests } from './people/application-jobs.js';
import { containerTests } from './people/containers.js';
import { diskTests } from './people/disks.js';
import { convertedFileTests, fileTests, refusedConversionTests } from './people/files.js';
import { guardTests } from './people/guards.js';
import { retirementTests } from './people/identity-changes.js';
import { limitTests } from './people/limits.js';
import { lockTests } from './people/locks.js';
import { policyTests } from './people/policy.js';
import { privacyTests } from './people/privacy.js';
import { queueTests } from './people/queue.js';
import { reachTests } from './people/reach.js';
import { siteAccountTests } from './people/site-accounts.js';

describeAsRoot('A linux DRVM that ana and beto use, and carla manages', () => {
  describeWith(
    'acl',
    'ssh',
    'curl',
    'busybox',
    'squashfs',
  )('with personal accounts', () => {
    setUpSite(
      'drvm create lab --tenant fisica --owner ana --dvos linux --cpu 4 --memory 1600Mi --disk 2Gi --nodes node1,node2',
    );
    beforeAll(async () => {
      await addPerson('carla');
      await rest('PUT', 'drvms/lab/owner', { owner: 'carla' });
      for (const name of ['ana', 'beto']) await rest('PUT', `drvms/lab/shares/${name}`, { access: 'use' });
    }, SLOW_MS);
    describe('a refused conversion', refusedConversionTests);
    describe('its conversion', conversionTests);
    describe('the converted /home', convertedFileTests);
    describe('its guards', guardTests);
    describe('privacy', privacyTests);
    describe('a move with a file lock', lockTests);
    describe('its jobs', queueTests);
    describe('its queue', policyTests);
    describe('reaching a job', reachTests);
    describe('an application as a job', applicationJobTests);
    describe('its disks', diskTests);
    describe('apptainer', containerTests);
    describe('beto logs in, saves a file and finishes a job', limitTests);
    describe('its files', fileTests);
    describe('an account', accountTests);
    describe('a retired account', retirementTests);
    describe('and then with the site’s accounts', siteAccountTests);
  });
});
