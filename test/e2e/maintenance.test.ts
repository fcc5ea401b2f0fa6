import { describe, jest } from '@jest/globals';
import { labDescribe } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { addressTests, holderTests } from './maintenance/addresses.js';
import { everydayTests } from './maintenance/everyday.js';
import { gatewayTests } from './maintenance/gateway.js';
import { largeTaskTests } from './maintenance/large-task.js';
import { packageTests } from './maintenance/packages.js';
import { SLOW_MS, setUpSite } from './maintenance/site.js';
import { drainLimitTests, upgradeTests } from './maintenance/upgrade.js';

jest.setTimeout(SLOW_MS);

describeAsRoot('Maintenance in network namespaces', () => {
  describeWith(
    'machines',
    'redis',
    'curl',
    'jq',
    'ssh',
  )('with a gateway', () => {
    setUpSite();
    labDescribe('a large task', largeTaskTests);
    labDescribe('a task with files of the host', packageTests);
    describe("a DRVM's address", addressTests);
    describe('the gateway', gatewayTests);
    labDescribe('in everyday use,', everydayTests);
    labDescribe('an upgrade', upgradeTests);
    labDescribe('a drain', drainLimitTests);
    labDescribe("a DRVM's address, after a fault,", holderTests);
  });
});
