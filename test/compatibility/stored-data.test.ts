import { scaled } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { LATEST_RELEASE, VERSIONS } from './release.js';
import { fileTests } from './stored/files.js';
import { recordTests } from './stored/records.js';
import { StoredSite } from './stored-site.js';

describeAsRoot('A data folder', () => {
  for (const version of scaled({ ci: [VERSIONS[0], LATEST_RELEASE], lab: VERSIONS }))
    describeWith('release')(`that ${version} wrote`, () => {
      const site = new StoredSite(version, { part: 'files' });
      fileTests(site);
      recordTests(site, 'plain');
      site.upgrade('plain', 'replicated', 'jobs');
    });
});
