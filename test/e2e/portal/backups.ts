import { expect } from '@jest/globals';
import { axeViolations, keepScreenshot, visit } from '../../support/browser.js';
import { describeFiles, putFile, succeed } from '../../support/drvm-files.js';
import { testWith } from '../../support/requirements.js';
import { eventually } from '../../support/stack.js';
import { deleteDrvms, open, stack, supra } from './site.js';

export function backupTests() {
  testWith('restic')(
    'makes, restores and schedules backups, and rolls back to a snapshot',
    async () => {
      await deleteDrvms();
      await succeed(stack, 'drvms', { name: 'notas', tenant: 'demo', cpu: 0.6, memoryMiB: 256 });
      await putFile(stack, 'notas', '/home/notes', 'first');
      const files = await describeFiles(stack, 'notas');
      const page = await open(supra, '/drvms/notas');
      const click = (name) => page.getByRole('button', { name }).click();
      const choose = async (row, name) => {
        await click(row);
        await page.getByRole('menuitem', { name }).click();
      };
      await page.getByRole('main').getByRole('link', { name: 'Backups' }).click();
      await click('Back up now');
      await page.getByText('Not verified').waitFor();
      await click('Take a snapshot');
      await choose(/Actions for \d/, 'Roll back');
      await putFile(stack, 'notas', '/home/notes', 'second');
      await click('Roll back');
      await page.getByText(/^Rolled back to/).waitFor();
      expect(await describeFiles(stack, 'notas')).toEqual(files);
      await keepScreenshot(page, 'backups-of-drvm');

      await visit(page, `${stack.url}/backups`);
      await choose(/Actions for notas/, 'Restore as a new DRVM');
      await page.getByRole('dialog').getByLabel('Name').fill('copia');
      await click('Restore as a new DRVM');
      await page.locator('[role=status][data-state=succeeded]').waitFor();
      expect(await describeFiles(stack, 'copia')).toEqual(files);
      await click('Change schedule');
      await page.getByLabel('Keep daily').fill('14');
      await click('Save');
      await page.getByText('14 daily').waitFor();
      await eventually(
        'the next run is known',
        async () => (await stack.rest('GET', 'backups/repository')).body.nextRunAt,
      );
      expect(await axeViolations(page)).toEqual([]);
      await keepScreenshot(page, 'backups');
      // Or it could fall due during a later test.
      expect((await stack.rest('DELETE', 'settings/backup.schedule')).status).toBe(200);
    },
    240_000,
  );
}
