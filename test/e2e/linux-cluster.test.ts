import { describe } from '@jest/globals';
import { describeAsRoot } from '../support/requirements.js';
import { drainTests } from './linux-cluster/drains.js';
import { failoverTests } from './linux-cluster/failover.js';
import { gpuTests } from './linux-cluster/gpus.js';
import { imageTests } from './linux-cluster/images.js';
import { setUpLab, setUpStack } from './linux-cluster/lab.js';
import { oneMachineTests } from './linux-cluster/one-machine.js';
import { pinnedTests } from './linux-cluster/pinned.js';
import { portTests } from './linux-cluster/ports.js';
import { runTests } from './linux-cluster/run.js';
import { siteTests } from './linux-cluster/site.js';

// One stack serves all groups, in this order.
describeAsRoot('A cluster of four nodes', () => {
  setUpStack();
  imageTests();
  gpuTests();
  pinnedTests();
  describe('with a linux DRVM on three', () => {
    setUpLab();
    runTests();
    failoverTests();
    portTests();
    oneMachineTests();
    describe('at a site', siteTests);
    // Last, since they take nodes away.
    drainTests();
  });
});
