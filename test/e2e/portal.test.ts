import { describe } from '@jest/globals';
import { labDescribe } from '../support/lab.js';
import { describeWith } from '../support/requirements.js';
import { administrationTests } from './portal/administration.js';
import { backupTests } from './portal/backups.js';
import { clusterTests } from './portal/cluster.js';
import { courseTests } from './portal/courses.js';
import { departmentTests } from './portal/departments.js';
import { dvosKindTests } from './portal/dvos-kinds.js';
import { failoverTests } from './portal/failover.js';
import { monitoringTests } from './portal/monitoring.js';
import { operationTests } from './portal/operations.js';
import { programTests } from './portal/programs.js';
import { resultTests } from './portal/results.js';
import { screenTests } from './portal/screens.js';
import { signInTests } from './portal/sign-in.js';
import { setUpSite } from './portal/site.js';

// One stack serves all groups. Each prepares the DRVMs that it needs, so `-t 'programs:'` runs one alone.
// Checks that need no cluster are component tests, in test/portal.
describeWith('chromium')('the portal, in a real browser on the real stack', () => {
  setUpSite();
  describe('sign-in:', signInTests);
  describe('cluster:', clusterTests);
  describe('programs:', programTests);
  // The rest needs `./drvs test --all`, or this file's path.
  if (process.env.TEST_QUICK) return;
  labDescribe('results:', resultTests);
  labDescribe('monitoring:', monitoringTests);
  describe('departments:', departmentTests);
  describe('screens:', screenTests);
  labDescribe('kinds:', dvosKindTests);
  labDescribe('operations:', operationTests);
  labDescribe('backups:', backupTests);
  labDescribe('administration:', administrationTests);
  labDescribe('courses:', courseTests);
  describe('failover:', failoverTests);
});
