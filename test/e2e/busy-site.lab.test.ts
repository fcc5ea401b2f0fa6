import { test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { expectUnnoticedMaintenance } from './busy-site/maintenance.js';
import { setUpBusySite } from './busy-site/site.js';
import { SLOW_MS, stack } from './interactive/site.js';

async function restartAgent(node) {
  for (const power of ['off', 'on']) await stack.json('node', 'power', power, node);
}

describeAsRoot('A full, busy site', () => {
  describeWith(
    'ssh',
    'busybox',
    'squashfs',
    'openmpi',
  )('on two local nodes', () => {
    setUpBusySite();
    test(
      'is maintained during backups: each job starts once, and no session ends',
      () => expectUnnoticedMaintenance(restartAgent),
      SLOW_MS,
    );
  });
});
