import { beforeAll, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { crashAfterCheckpoint, expectCheckpointResumed } from './stored/checkpoints.js';
import { containerTests } from './stored/containers.js';
import { StoredSite } from './stored-site.js';

describeAsRoot('A data folder', () => {
  describeWith(
    'release',
    'cc',
    'debian-sources',
    'busybox',
    'squashfs',
  )('with a container and a checkpoint that 0.5.0 saved', () => {
    const site = new StoredSite('0.5.0', { nodes: ['node1', 'node2'] });
    let checkpointed: number;
    beforeAll(async () => {
      await site.drvs('tenant allow physics linux');
      await site.drvs(
        'drvm create boxed --tenant physics --dvos linux --cpu 1 --memory 512Mi --disk 1Gi --nodes node1',
      );
    });
    containerTests(site, 'boxed');
    beforeAll(async () => {
      checkpointed = await crashAfterCheckpoint(site);
    });
    test('its periodic checkpoint resumes', () => expectCheckpointResumed(site, checkpointed));
    site.upgrade('boxed');
  });
});
