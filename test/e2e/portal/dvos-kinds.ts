import { expect, it } from '@jest/globals';
import { keepScreenshot } from '../../support/browser.js';
import { deleteDrvms, open, stack, stranger } from './site.js';

export function dvosKindTests() {
  it('lists the kinds of DVOS with their capabilities', async () => {
    expect(await stack.list('dvos-kinds')).toMatchObject([
      { name: 'mol', programFormat: '.wasm', migration: true, replicas: true, consoles: true },
      { name: 'batch', programFormat: '.wasm', migration: false, replicas: false, consoles: false },
      { name: 'linux', migration: true, replicas: false, consoles: true },
    ]);
  });

  it('shows only the controls that a kind of DVOS supports', async () => {
    await deleteDrvms();
    const page = await open(stranger, '/drvms/new?cpu=0.3&memory=256');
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
  }, 120_000);
}
