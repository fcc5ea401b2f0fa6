import { beforeAll } from '@jest/globals';
import { supervisorPidOf } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { untilRunning } from '../support/stack.js';
import { ReleaseStack } from './release-stack.js';
import { backupTests } from './stored/backups.js';
import { definitionTests } from './stored/definitions.js';
import { programTests } from './stored/programs.js';
import { recordTests } from './stored/records.js';

describeAsRoot('A data folder', () => {
  describeWith(
    'release',
    'restic',
    'cc',
    'busybox',
    'debian-sources',
  )('that 0.2.0 wrote', () => {
    // The hooks of these groups run first, with the release.
    const site = new ReleaseStack('0.2.0');
    beforeAll(() => site.drvs('tenant allow physics linux'));
    definitionTests(site);
    const { startPrograms } = programTests(site);
    const disasterTest = backupTests(site);
    recordTests(site, 'large');
    disasterTest();

    beforeAll(async () => {
      await startPrograms();
      // `crashed` is left with only its periodic checkpoint. `down` suspends the other DRVMs.
      await site.end('supervisor');
      await site.end('node3');
      process.kill(supervisorPidOf(site.stack, 'node3', (await site.show('crashed')).id), 'SIGKILL');
      await site.drvs('down --data data');
      await site.upWithCurrentCode();
      await untilRunning(site.stack, 'large');
    }, 240_000);
  });
});
