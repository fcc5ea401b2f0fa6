import { text } from 'node:stream/consumers';
import { expect, it } from '@jest/globals';
import { axeViolations, keepScreenshot, visit } from '../../support/browser.js';
import { eventually } from '../../support/stack.js';
import { create, createUser, deleteDrvms, open, stack } from './site.js';

const csv = (name: string, lines: string[], encoding: BufferEncoding = 'utf8') => ({
  name,
  mimeType: 'text/csv',
  buffer: Buffer.from(lines.join('\r\n'), encoding),
});

export function administrationTests() {
  it('imports people and DRVMs from files, and acts on several at once', async () => {
    await deleteDrvms();
    await create('tenants', { name: 'letras' });
    const page = await open(await createUser('luis', 'tenant-admin', 'letras'), '/departments');
    const dialog = page.getByRole('dialog');
    const press = (name: string) => dialog.getByRole('button', { name, exact: true }).click();
    const forSelected = (name: string) =>
      page.getByRole('group', { name: 'Selection' }).getByRole('button', { name, exact: true }).click();
    const closeWith = async (name: string) => {
      await press(name);
      await dialog.waitFor({ state: 'detached' });
    };

    await page.getByRole('button', { name: 'Import users' }).click();
    const people = [
      'Nombre;Apellidos;Correo',
      'Inés;Peña;ines@example.edu',
      'Iván;Gil;ivan',
      'Óscar;Peña;oscar@example.edu',
    ];
    await dialog.getByLabel('CSV or xlsx file').setInputFiles(csv('people.csv', people, 'latin1'));
    await dialog.getByText('Line 3, column “Correo”:').waitFor();
    await dialog.getByRole('cell', { name: 'Inés Peña' }).waitFor();
    await keepScreenshot(page, 'import-people-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await press('Add 2 users');
    const [download] = await Promise.all([page.waitForEvent('download'), press('Download passwords')]);
    const [, name, secret] = /^"(ines@example\.edu)",.*"([\w-]+)"/m.exec(
      await text(await download.createReadStream()),
    )!;
    expect((await stack.rest('POST', 'auth/login', { name, password: secret })).status).toBe(200);
    await closeWith('Done');

    await page.getByRole('button', { name: 'Actions for ines@example.edu' }).click();
    await page.getByRole('menuitem', { name: 'Restrict', exact: true }).click();
    await closeWith('Restrict');
    await page.getByRole('row', { name: /ines@example\.edu.*Restricted/ }).waitFor();

    await page.getByRole('searchbox', { name: 'Search', exact: true }).fill('pena');
    await page.getByRole('checkbox', { name: 'Select all (2)' }).check();
    await forSelected('Disable');
    await dialog.getByText('ines@example.edu, oscar@example.edu').waitFor();
    await stack.rest('DELETE', 'users/oscar@example.edu');
    await press('Disable');
    await dialog.getByText('1 of 2 done, 1 failed.').waitFor();
    await dialog.getByRole('rowheader', { name: 'oscar@example.edu' }).waitFor();
    await keepScreenshot(page, 'bulk-failure-light-en');
    await closeWith('Done');
    await page.getByRole('row', { name: /ines@example\.edu.*Disabled/ }).waitFor();
    await keepScreenshot(page, 'people-light-en');

    await visit(page, `${stack.url}/templates`);
    await page.getByRole('button', { name: 'Create a template' }).click();
    await dialog.getByRole('textbox', { name: 'Name' }).fill('latin');
    await dialog.getByRole('textbox', { name: 'CPU' }).fill('100m');
    await dialog.getByRole('textbox', { name: 'Lease (days)' }).fill('30');
    await dialog.getByRole('combobox', { name: 'When idle' }).selectOption('stop');
    await keepScreenshot(page, 'template-light-en');
    await closeWith('Save');
    const forTemplate = async (action: string) => {
      await page.getByRole('button', { name: 'Actions for latin' }).click();
      await page.getByRole('menuitem', { name: action }).click();
    };
    await forTemplate('Edit');
    await dialog.getByRole('textbox', { name: 'Memory' }).fill('0,25 GiB');
    await closeWith('Save');
    expect((await stack.rest('GET', 'templates/latin')).body).toHaveProperty('body', {
      cpu: 0.1,
      memoryMiB: 256,
      diskGiB: 1,
      lease: { forSeconds: 30 * 86_400, idleAction: 'stop' },
    });
    await keepScreenshot(page, 'templates-light-en');

    await forTemplate('Import DRVMs');
    const drvms = ['name;memory', 'verba;0,5 GiB', 'res;', 'nihil;much'];
    await dialog.getByLabel('CSV or xlsx file').setInputFiles(csv('drvms.csv', drvms));
    await dialog.getByText('Line 4, column “memory”:').waitFor();
    await dialog.getByRole('row', { name: /^2 verba .*0\.1 vCPU · 512 MiB · 1 GiB 30 days/ }).waitFor();
    await keepScreenshot(page, 'import-drvms-light-en');
    await press('Create 2 DRVMs');
    await closeWith('Done');
    await eventually('both are created', async () => {
      const operations = await stack.list<{ subject: string; state: string }>('operations?kind=drvm.create');
      return (
        operations.filter(({ subject, state }) => /\b(verba|res)$/.test(subject) && state === 'succeeded')
          .length === 2
      );
    });

    await visit(page, `${stack.url}/drvms?state=running`);
    await page.getByRole('checkbox', { name: 'Select verba' }).check();
    await keepScreenshot(page, 'drvms-selected-light-en');
    await forSelected('Stop');
    await press('Stop');
    await dialog.getByText('1 of 1 done.').waitFor();
    await closeWith('Done');
    await page.getByRole('checkbox', { name: 'Select all (1)' }).waitFor();
    await page.getByRole('combobox', { name: 'State' }).selectOption('');
    await page.getByRole('checkbox', { name: 'Select all (2)' }).check();
    await forSelected('Delete');
    await dialog.getByLabel('Type 2 to confirm').fill('2');
    await press('Delete');
    await dialog.getByText('2 of 2 done.').waitFor();
    await closeWith('Done');
    await page.getByText('No DRVMs yet').waitFor();
  }, 180_000);
}
