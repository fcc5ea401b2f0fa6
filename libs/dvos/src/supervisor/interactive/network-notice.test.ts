import { expect, test } from '@jest/globals';
import { networkNotice } from './network-notice.js';

const REMEDY = 'An administrator can allow it: drvs drvm network lab --outbound internet';
const PROXY = 'http://10.1.0.7:3128';

test.each([
  [[], [], null, `cannot reach other hosts, so pip, conda and git cannot download. ${REMEDY}`],
  [[], [], PROXY, `cannot reach other hosts, so pip, conda and git cannot download. ${REMEDY}`],
  [['internet'], [], null, 'can reach the internet.'],
  [['10.2.0.0/16'], ['internet', '10.2.0.0/16'], null, 'can reach the internet and 10.2.0.0/16.'],
  [[], ['10.1.0.7/32'], PROXY, `can reach only 10.1.0.7/32. Downloads go through the proxy ${PROXY}.`],
  [
    ['10.2.0.0/16'],
    [],
    null,
    `can reach only 10.2.0.0/16. pip, conda and git cannot download from elsewhere. ${REMEDY}`,
  ],
])('a login with the grant %j, the department grant %j and the proxy %s', (own, outbound, proxy, reach) => {
  expect(networkNotice({ drvmName: 'lab', network: { outbound: own }, site: { outbound, proxy } })).toEqual({
    DRVS_NETWORK_NOTICE: `Network: this DRVM ${reach}`,
  });
});
