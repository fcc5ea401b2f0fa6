import { describeAsRoot, describeWith } from '../support/requirements.js';
import { backupTests } from './stored/backups.js';
import { definitionTests } from './stored/definitions.js';
import { programTests } from './stored/programs.js';
import { recordTests } from './stored/records.js';
import { StoredSite } from './stored-site.js';

describeAsRoot('A data folder', () => {
  describeWith(
    'release',
    'restic',
    'cc',
    'busybox',
    'debian-sources',
  )('with programs and backups that 0.5.0 wrote', () => {
    const site = new StoredSite('0.5.0', { part: 'backups' });
    site.store('kinds', () => site.drvs('tenant allow physics linux'));
    definitionTests(site);
    const startPrograms = programTests(site);
    const disasterTest = backupTests(site);
    recordTests(site, 'large');
    disasterTest();
    startPrograms();
    site.upgrade('large');
  });
});
