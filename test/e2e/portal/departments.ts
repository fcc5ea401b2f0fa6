import { expect, it } from '@jest/globals';
import { axeViolations, keepScreenshot, untilHydrated, visit } from '../../support/browser.js';
import { labTest } from '../../support/lab.js';
import { eventually } from '../../support/stack.js';
import { create, createUser, deleteDrvms, member, open, stack, stranger, supra, withAula } from './site.js';

export function departmentTests() {
  withAula();

  it("shows a department's user nothing of another department", async () => {
    const page = await open(stranger, '/drvms');
    await page.getByText('No DRVMs yet').waitFor();
    await page.goto(`${stack.url}/drvms/aula`);
    await page.getByText('DRVM aula not found').waitFor();
    await page.goto(`${stack.url}/`);
    await page.getByRole('heading', { name: 'Cluster' }).waitFor();
    expect(await page.content()).not.toContain('aula');
  }, 60_000);

  labTest(
    'adds a department and a person, whose password is shown once',
    async () => {
      const page = await open(supra, '/departments');
      await page.getByRole('button', { name: 'Create a department' }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByLabel('Name').fill('Not a name!');
      await dialog.getByRole('button', { name: 'Create a department' }).click();
      await dialog.getByRole('alert').waitFor();
      await dialog.getByRole('textbox', { name: 'Name' }).fill('historia');
      await dialog.getByLabel('vCPU').fill('2');
      await dialog.getByRole('button', { name: 'Create a department' }).click();
      await page.getByRole('row', { name: /^historia/ }).waitFor();
      await page.getByRole('button', { name: 'Add a user' }).click();
      await dialog.getByLabel(/^Name/).fill('hector');
      await dialog.getByRole('combobox', { name: 'Department' }).click();
      await page.getByRole('listbox').getByRole('option', { name: 'historia' }).click();
      await dialog.getByRole('button', { name: 'Add a user' }).click();
      const password = (await dialog.getByTestId('secret').textContent()) ?? '';
      await keepScreenshot(page, 'departments-light-en');
      await dialog.getByRole('button', { name: 'Done' }).click();
      const his = await stack.rest<{ user: object }>('POST', 'auth/login', { name: 'hector', password });
      expect(his.body.user).toMatchObject({ tenant: 'historia' });
    },
    60_000,
  );

  labTest(
    'changes what a department and its people may, and lets them go',
    async () => {
      await create('tenants', { name: 'musica' });
      await create('users', { name: 'clara', role: 'member', tenant: 'musica' });
      const page = await open(supra, '/departments');
      const dialog = page.getByRole('dialog');
      const choose = async (name: string, action: string) => {
        await page.getByRole('button', { name: `Actions for ${name}` }).click();
        await page.getByRole('menuitem', { name: action }).click();
      };
      await choose('musica', 'Change quota');
      await dialog.getByLabel('vCPU').fill('3');
      await dialog.getByRole('button', { name: 'Change quota' }).click();
      await page.getByRole('row', { name: /^musica.*0 \/ 3 vCPU/ }).waitFor();
      await dialog.waitFor({ state: 'hidden' });
      await choose('musica', 'Change quota');
      await dialog.getByLabel('vCPU').fill('');
      await dialog.getByLabel('Memory').fill('1,5 GiB');
      await dialog.getByRole('button', { name: 'Change quota' }).click();
      await dialog.waitFor({ state: 'hidden' });
      expect((await stack.rest('GET', 'tenants/musica')).body).toHaveProperty('quota', { memoryMiB: 1536 });

      await choose('clara', 'Change role');
      await dialog.getByRole('combobox', { name: 'Role' }).click();
      await page.getByRole('listbox').getByRole('option', { name: 'Auditor' }).click();
      await dialog.getByRole('button', { name: 'Change role' }).click();
      await page.getByRole('row', { name: / clara musica Auditor/ }).waitFor();

      await choose('clara', 'Reset password');
      await dialog.getByRole('button', { name: 'Reset password' }).click();
      const password = (await dialog.getByTestId('secret').textContent()) ?? '';
      await dialog.getByRole('button', { name: 'Done' }).click();
      expect((await stack.rest('POST', 'auth/login', { name: 'clara', password })).status).toBe(200);

      // Not while somebody is in it, which is told where it was asked.
      await choose('musica', 'Remove');
      await dialog.getByRole('button', { name: 'Remove' }).click();
      await dialog.getByRole('alert').waitFor();
      await dialog.getByRole('button', { name: 'Cancel' }).click();
      for (const name of ['clara', 'musica']) {
        await choose(name, 'Remove');
        await dialog.getByRole('button', { name: 'Remove' }).click();
        await page.getByRole('button', { name: `Actions for ${name}` }).waitFor({ state: 'detached' });
      }
    },
    90_000,
  );

  labTest(
    'lets a department ask for more, also when the session ends meanwhile, and be answered',
    async () => {
      const his = await open(stranger, '/departments');
      await his.getByRole('button', { name: 'Request more quota' }).click();
      const asking = his.getByRole('dialog', { name: 'Request more quota' });
      await asking.getByLabel('vCPU').fill('2');
      await asking.getByLabel('Reason').fill('Más alumnos · 更多学生 · طلاب');
      await his.context().clearCookies();
      // A poll may notice the end first, and cover the button with the next dialog.
      await asking.getByRole('button', { name: 'Request more quota' }).dispatchEvent('click');
      const ended = his.getByRole('dialog', { name: 'Your session has ended' });
      await ended.getByLabel('Password for carlos').fill(stranger.password);
      await ended.getByRole('button', { name: 'Sign in' }).click();
      await ended.waitFor({ state: 'hidden' });
      await asking.getByRole('button', { name: 'Request more quota' }).click();
      await his.getByRole('row', { name: /Más alumnos · 更多学生 · طلاب/ }).waitFor();

      const page = await open(supra, '/departments');
      await page.getByRole('button', { name: 'Review request from quimica' }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByLabel('vCPU').fill('1');
      await dialog.getByRole('textbox', { name: 'Response' }).fill('one until March');
      await keepScreenshot(page, 'quota-request-light-en');
      expect(await axeViolations(page)).toEqual([]);
      await dialog.getByRole('button', { name: 'Approve' }).click();
      await page.getByRole('row', { name: /^quimica .* \/ 5 vCPU/ }).waitFor();
      await his.reload();
      await his.getByRole('row', { name: /approved \+ 1 vCPU one until March/ }).waitFor();
    },
    60_000,
  );

  it('says that rights have changed, and keeps what was being typed', async () => {
    const nadia = await stack.rest<{ id: string; password: string }>('POST', 'users', {
      name: 'nadia',
      role: 'tenant-admin',
      tenant: 'quimica',
    });
    const page = await open({ name: 'nadia', password: nadia.body.password }, '/departments');
    await page.getByRole('button', { name: 'Request more quota' }).click();
    const reason = page.getByRole('dialog', { name: 'Request more quota' }).getByLabel('Reason');
    await reason.fill('Two more courses');
    await stack.rest('PATCH', `users/${nadia.body.id}`, { role: 'member' });
    const ended = page.getByRole('dialog', { name: 'Your session has ended' });
    await ended.getByLabel('Password for nadia').fill(nadia.body.password);
    await ended.getByRole('button', { name: 'Sign in' }).click();
    const said = page.getByRole('alert').filter({ hasText: 'Your permissions have changed' });
    await said.getByText('Your role is now Member in quimica.').waitFor();
    expect(await reason.inputValue()).toBe('Two more courses');
    expect(await axeViolations(page)).toEqual([]);
    await said.getByRole('button', { name: 'Reload page' }).click();
    await said.waitFor({ state: 'detached' });
  }, 60_000);

  it('shows the supra-administrator what a department sees, and lets nothing be changed', async () => {
    const page = await open(supra, '/departments');
    await page.getByRole('button', { name: 'View as quimica' }).click();
    await page.waitForURL(`${stack.url}/`);
    await page.getByText(/^Viewing as quimica \(read-only\) until /).waitFor();
    await untilHydrated(page);
    await page.getByRole('link', { name: 'Departments' }).click();
    await page.getByRole('heading', { name: 'Department quimica' }).waitFor();
    expect(await page.getByRole('button', { name: /Create|Add|Request/ }).count()).toBe(0);
    await keepScreenshot(page, 'view-as-light-en');
    expect(await axeViolations(page)).toEqual([]);
    expect(await page.getByRole('link', { name: 'Settings' }).count()).toBe(0);
    // The department is told who looked.
    await visit(page, `${stack.url}/activity?view=audit`);
    await page.getByRole('row', { name: /user\/supra auth\.view-as Department quimica/ }).waitFor();
    await page
      .getByText(/^admin · [0-9a-f]{16}$/)
      .first()
      .waitFor();
    await keepScreenshot(page, 'audit-light-en');
    await page.getByRole('button', { name: 'Exit read-only view' }).click();
    await page.getByRole('button', { name: 'Create a department' }).waitFor();

    // A person's menus and buttons, which do nothing.
    await page.getByRole('button', { name: 'View as marta' }).click();
    await page.getByText(/^Viewing as marta \(read-only\) until /).waitFor();
    expect(await page.getByRole('link', { name: 'Usage' }).count()).toBe(0);
    await visit(page, `${stack.url}/drvms/aula`);
    await page.getByRole('button', { name: 'Run a program' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Program').fill('/bin/hello');
    await dialog.getByRole('button', { name: 'Run a program' }).click();
    await dialog.getByText(/you are viewing as marta, which is read-only/i).waitFor();
    await visit(page, `${stack.url}/departments`);
    await page.getByRole('button', { name: 'Exit read-only view' }).click();
    await page.getByRole('button', { name: 'Create a department' }).waitFor();
  }, 60_000);

  it("keeps an owner's DRVM from a classmate until it is shared", async () => {
    const olga = await createUser('olga', 'member', 'demo');
    await create('templates', { name: 'small', tenant: 'demo', body: { cpu: 0.1, memoryMiB: 192 } });
    await stack.rest('PUT', 'tenants/demo/self-service', { drvms: 1 });
    const page = await open(olga);
    const card = page.getByRole('region', { name: 'tesis', exact: true });
    const dialog = page.getByRole('dialog');
    await page.getByRole('button', { name: 'Create DRVM' }).click();
    await dialog.getByRole('textbox', { name: 'Name' }).fill('tesis');
    await dialog.getByRole('button', { name: 'Create DRVM' }).click();
    await card.getByText('Files', { exact: true }).waitFor();
    await visit(page, stack.url);
    await card.getByRole('link', { name: 'Console' }).waitFor();
    expect(await page.getByRole('link', { name: /^(Cluster|Plans|Energy)$/ }).count()).toBe(0);
    await keepScreenshot(page, 'member-home-light-en');
    expect(await axeViolations(page)).toEqual([]);

    const hers = await open(member);
    const shared = hers.getByRole('region', { name: 'tesis', exact: true });
    await hers.getByRole('region', { name: 'aula', exact: true }).waitFor();
    expect(await shared.count()).toBe(0);

    await visit(page, `${stack.url}/drvms/tesis`);
    await page.getByRole('button', { name: 'Actions', exact: true }).click();
    await page.getByRole('menuitem', { name: 'Owner and sharing' }).click();
    await dialog.getByLabel('Person or group').fill(member.name);
    await dialog.getByRole('button', { name: 'Share', exact: true }).click();
    await dialog.getByRole('button', { name: `Remove ${member.name}` }).waitFor();
    await keepScreenshot(page, 'sharing-light-en');
    await shared.getByText('Owned by olga; you can view it').waitFor();
    await shared.getByRole('link', { name: 'History' }).waitFor();
    expect(await shared.getByRole('link').allTextContents()).toEqual(['tesis', 'Files', 'History']);
  }, 120_000);

  labTest(
    'leads a department from nothing to a program of its own',
    async () => {
      await deleteDrvms('aula');
      await create('tenants', { name: 'fisica', quota: { cpu: 5, memoryMiB: 4096, diskGiB: 20 } });
      const page = await open(await createUser('fabio', 'tenant-admin', 'fisica'));
      const steps = page.getByRole('region', { name: 'Getting started' });
      await steps.waitFor();
      await keepScreenshot(page, 'first-steps-light-en');
      expect(await axeViolations(page)).toEqual([]);
      await steps.getByRole('link', { name: 'Create a DRVM' }).click();
      await page.getByRole('textbox', { name: 'Name' }).fill('lab');
      await page.getByRole('textbox', { name: 'CPU' }).fill('100m');
      await page.getByRole('textbox', { name: 'Memory' }).fill('192');
      await page.getByRole('textbox', { name: 'Disk' }).fill('500 MB');
      await page.getByText('Advanced settings').click();
      await page.getByRole('textbox', { name: 'Number of nodes' }).fill('1');
      const quota = page.getByRole('region', { name: 'Department quota' });
      await quota.getByText(/0.1 \/ 5 vCPU/).waitFor();
      await page.getByRole('row', { name: /^node\d 0\.1 vCPU/ }).waitFor();
      await keepScreenshot(page, 'new-drvm-light-en');
      await page.getByRole('button', { name: 'Create', exact: true }).click();
      await page.waitForURL(/\/drvms\/lab\?id=/);
      await eventually(
        'lab runs',
        async () => (await stack.rest<{ state: string }>('GET', 'drvms/lab')).body.state === 'running',
      );
      await page.getByRole('button', { name: 'Run a program' }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByLabel('Program').fill('/bin/hello');
      await dialog.getByRole('button', { name: 'Run a program' }).click();
      await dialog.waitFor({ state: 'hidden' });
      await page.getByText('exit code 0').waitFor();
      await visit(page, stack.url);
      await steps.getByText('Create a DRVM · done').waitFor();
      await steps.getByRole('button', { name: 'Dismiss this guide' }).click();
      await page.reload();
      await untilHydrated(page);
      await page.getByRole('heading', { name: 'Cluster' }).waitFor();
      expect(await steps.count()).toBe(0);
      await page.getByRole('link', { name: 'Enter kiosk mode' }).click();
      await page.getByRole('navigation', { name: 'Main navigation' }).waitFor({ state: 'hidden' });
      await page.getByRole('link', { name: 'Exit kiosk mode' }).click();
      await page.getByRole('navigation', { name: 'Main navigation' }).waitFor();
    },
    240_000,
  );
}
