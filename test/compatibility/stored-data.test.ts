import { beforeAll } from '@jest/globals';
import { scaled } from '../support/lab.js';
import { describeWith } from '../support/requirements.js';
import { untilRunning } from '../support/stack.js';
import { VERSIONS } from './release.js';
import { ReleaseStack } from './release-stack.js';
import { fileTests } from './stored/files.js';
import { recordTests } from './stored/records.js';

for (const version of scaled({ ci: ['0.1.0'], lab: VERSIONS }))
  describeWith('release')(`a data folder that ${version} wrote`, () => {
    const site = new ReleaseStack(version);
    fileTests(site);
    recordTests(site, 'plain');
    // After the hooks above, in which the release stores its data.
    beforeAll(async () => {
      await site.drvs('down --data data');
      await site.upWithCurrentCode();
      await untilRunning(site.stack, 'plain', 'replicated', 'jobs');
    }, 240_000);
  });
