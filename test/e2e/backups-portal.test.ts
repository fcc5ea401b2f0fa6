import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { axeViolations, keepScreenshot, launchBrowser, signIn, visit } from '../support/browser.js';
import { describeFiles, putFile, succeed } from '../support/drvm-files.js';
import { describeWith } from '../support/requirements.js';
import { eventually, type Stack, startStack, words } from '../support/stack.js';

const SLOW_MS = 400_000;

describeWith('restic', 'chromium')('Backups in the portal', () => {
  let stack: Stack;
  let browser: Awaited<ReturnType<typeof launchBrowser>>;
  beforeAll(async () => {
    stack = await startStack(...words('--no-demo --nodes 1'));
    browser = await launchBrowser();
  }, SLOW_MS);
  afterAll(async () => {
    await browser?.close();
    await stack?.stop();
  }, SLOW_MS);

  it(
    'are made, restored and scheduled, and snapshots rolled back',
    async () => {
      await stack.rest('POST', 'tenants', { name: 'fisica' });
      await succeed(stack, 'drvms', { name: 'aula', tenant: 'fisica', cpu: 0.6, memoryMiB: 256 });
      await putFile(stack, 'aula', '/home/notes', 'first');
      const files = await describeFiles(stack, 'aula');
      const { password } = await stack.json(...words('user create rosa --role supra-admin'));
      const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 1360, height: 900 } });
      context.setDefaultTimeout(90_000);
      const page = await signIn(context, stack.url, 'rosa', password, '/drvms/aula');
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
      await putFile(stack, 'aula', '/home/notes', 'second');
      await click('Roll back');
      await page.getByText(/^Rolled back to/).waitFor();
      expect(await describeFiles(stack, 'aula')).toEqual(files);
      await keepScreenshot(page, 'backups-of-drvm');

      await visit(page, `${stack.url}/backups`);
      await choose(/Actions for aula/, 'Restore as a new DRVM');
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
    },
    SLOW_MS,
  );
});
