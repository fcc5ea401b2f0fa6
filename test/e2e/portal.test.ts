import { scaled } from '../support/lab.js';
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

// One stack serves all groups, in this order.
describeWith('chromium')('the portal, in a real browser on the real stack', () => {
  setUpSite();
  signInTests();
  clusterTests();
  programTests();
  // The rest needs `./drvs test --all`, or this file's path.
  if (process.env.TEST_QUICK) return;
  resultTests();
  operationTests();
  monitoringTests();
  departmentTests();
  // The rest needs `--lab`.
  if (scaled({ ci: true, lab: false })) return;
  screenTests();
  // From here on the demo DRVM is deleted.
  dvosKindTests();
  backupTests();
  administrationTests();
  courseTests();
  // Last, since it kills nodes.
  failoverTests();
});
