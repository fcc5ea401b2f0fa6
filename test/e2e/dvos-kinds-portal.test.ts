import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { keepScreenshot, launchBrowser, signIn } from '../support/browser.js';
import { describeWith } from '../support/requirements.js';
import { type Stack, startStack, words } from '../support/stack.js';

const SLOW_MS = 400_000;

describeWith('chromium')('The kinds of DVOS', () => {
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

  it('are listed with their capabilities', async () => {
    expect(await stack.list('dvos-kinds')).toMatchObject([
      { name: 'mol', programFormat: '.wasm', migration: true, replicas: true, consoles: true },
      { name: 'batch', programFormat: '.wasm', migration: false, replicas: false, consoles: false },
      { name: 'linux', migration: true, replicas: false, consoles: true },
    ]);
  });

  it(
    'get only the controls that they support in the portal',
    async () => {
      await stack.rest('POST', 'tenants', { name: 'fisica' });
      const { password } = await stack.json(...words('user create rosa --role tenant-admin --tenant fisica'));
      const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 1360, height: 900 } });
      const page = await signIn(context, stack.url, 'rosa', password, '/drvms/new?cpu=0.3&memory=256');
      await page.getByText('Supports: consoles, live migration, replicas, snapshots').waitFor();
      const replicas = page.getByRole('combobox', { name: 'Replicas' });
      await replicas.selectOption('3');
      await page.getByRole('combobox', { name: 'Operating system' }).selectOption('batch');
      await page.getByText('Supports: snapshots').waitFor();
      expect([await replicas.isDisabled(), await replicas.inputValue()]).toEqual([true, '1']);
      await page.getByRole('textbox', { name: 'Name' }).fill('jobs');
      await keepScreenshot(page, 'new-batch-drvm');
      await page.locator('form button[type=submit]').click();

      await page.getByRole('link', { name: 'Files' }).waitFor();
      await page.getByRole('link', { name: 'Consoles' }).waitFor({ state: 'detached' });
      await keepScreenshot(page, 'batch-drvm');
      expect((await stack.rest('GET', 'drvms/jobs')).body).toMatchObject({ dvos: 'batch', replicas: 1 });
    },
    SLOW_MS,
  );
});
