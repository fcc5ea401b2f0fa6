import { expect, it } from '@jest/globals';
import { keepScreenshot } from '../../support/browser.js';
import { eventually } from '../../support/stack.js';
import { deleteDrvms, open, stack, stranger, supra } from './site.js';

export function dvosKindTests() {
  it('lists the kinds of DVOS with their capabilities', async () => {
    expect(await stack.list('dvos-kinds')).toMatchObject([
      { name: 'mol', programFormat: '.wasm', migration: true, replicas: true, consoles: true },
      { name: 'batch', programFormat: '.wasm', migration: false, replicas: false, consoles: false },
      { name: 'linux', migration: true, replicas: false, consoles: true },
      { name: 'vm', migration: true, guests: true, snapshots: true },
    ]);
  });

  it('suspends a DRVM and resumes it', async () => {
    const page = await open(supra, '/drvms/aula');
    const choose = async (name: string) => {
      await page.getByRole('button', { name: 'Actions', exact: true }).click();
      await page.getByRole('menuitem', { name, exact: true }).click();
    };
    const note = page.getByText('The DRVM is suspended.');
    const isSettled = (suspended: boolean) =>
      eventually(`suspended is ${suspended}`, async () => {
        const operations = await stack.list<{ endedAt: string | null }>('operations?drvm=aula');
        const { body } = await stack.rest<{ suspended: boolean }>('GET', 'drvms/aula');
        return body.suspended === suspended && operations.every(({ endedAt }) => endedAt !== null);
      });
    await choose('Suspend');
    await isSettled(true);
    await note.waitFor();
    await keepScreenshot(page, 'suspended-drvm');
    await choose('Resume');
    await isSettled(false);
    await note.waitFor({ state: 'detached' });
    expect((await stack.rest('GET', 'drvms/aula')).body).toMatchObject({ state: 'running' });
  }, 180_000);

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
