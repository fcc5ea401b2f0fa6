// Each group has a new DRVM, so that it also runs alone: `./drvs test -- test/e2e/people.test.ts -t 'its disks'`.
import { afterAll, beforeAll, describe } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { addPerson, rest, SLOW_MS, setUpSite, stack } from './interactive/site.js';
import { accountTests, conversionTests } from './people/accounts.js';
import { applicationJobTests } from './people/application-jobs.js';
import { containerTests } from './people/containers.js';
import { departmentTests } from './people/departments.js';
import { diskTests } from './people/disks.js';
import { fileTests, protectedFolderTests, refusedConversionTests } from './people/files.js';
import { guardTests } from './people/guards.js';
import { retirementTests } from './people/identity-changes.js';
import { drvs, sh } from './people/lab.js';
import { limitTests } from './people/limits.js';
import { lockTests } from './people/locks.js';
import { policyTests } from './people/policy.js';
import { privacyTests } from './people/privacy.js';
import { projectFolderTests } from './people/project-folders.js';
import { projectTreeTests } from './people/project-tree.js';
import { queueTests } from './people/queue.js';
import { reachTests } from './people/reach.js';
import { serviceTests } from './people/services.js';
import { siteAccountTests } from './people/site-accounts.js';

/** @param accounts `shared`, `personal` or `site` */
function describeLab(title, accounts, ...groups) {
  describe(title, () => {
    beforeAll(async () => {
      await drvs(
        `drvm create lab --tenant fisica --owner carla --dvos linux --accounts ${accounts} --cpu 4 --memory 1600Mi --disk 2Gi --nodes node1,node2`,
      );
      for (const name of ['ana', 'beto']) await rest('PUT', `drvms/lab/shares/${name}`, { access: 'use' });
      // The first use creates a personal account.
      if (accounts === 'personal') for (const name of ['ana', 'beto', 'carla']) await sh(name, 'true');
    }, SLOW_MS);
    afterAll(async () => {
      if ((await stack.rest('GET', 'drvms/lab')).status !== 404) await drvs('drvm delete lab --yes');
    }, SLOW_MS);
    for (const tests of groups) tests();
  });
}

describeAsRoot('A linux DRVM that ana and beto use, and carla manages', () => {
  describeWith(
    'acl',
    'ssh',
    'curl',
    'busybox',
    'squashfs',
  )('with personal accounts', () => {
    setUpSite(null);
    beforeAll(() => addPerson('carla'), SLOW_MS);
    describeLab('its conversion', 'shared', refusedConversionTests, conversionTests, protectedFolderTests);
    describeLab('its guards', 'personal', guardTests);
    describeLab('privacy', 'personal', privacyTests);
    describeLab('a move with a file lock', 'personal', lockTests);
    describeLab('its queue', 'personal', queueTests, policyTests);
    describeLab('shared with another department', 'personal', departmentTests);
    describeLab('its tree of projects', 'personal', projectTreeTests);
    describeLab('reaching a job', 'personal', reachTests);
    describeLab('an application as a job', 'personal', applicationJobTests);
    describeLab('services and recurring jobs', 'personal', serviceTests);
    describeLab('its disks', 'personal', diskTests);
    describeLab('apptainer', 'personal', containerTests);
    describeLab('beto logs in, saves a file and finishes a job', 'personal', limitTests);
    describeLab('its files', 'personal', fileTests);
    describeLab('a project’s folder', 'personal', projectFolderTests);
    describeLab('an account', 'personal', accountTests, retirementTests);
    describeLab('or with the site’s accounts', 'site', siteAccountTests);
  });
});
