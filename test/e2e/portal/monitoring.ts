import { readFile } from 'node:fs/promises';
import type { AlertView } from '@drvs/contracts';
import { expect, it } from '@jest/globals';
import { axeViolations, keepScreenshot, visit } from '../../support/browser.js';
import { eventually } from '../../support/stack.js';
import { open, stack, supra, withAula } from './site.js';

export function monitoringTests() {
  withAula();

  it('tells of an alert in the header, and keeps it quiet when told', async () => {
    // The header asks only every 15 seconds.
    await eventually('the rule fires for node1', async () =>
      (await stack.list<AlertView>('alerts?state=firing')).some(
        ({ rule, subject }) => rule === 'always' && subject === 'node/node1',
      ),
    );
    const page = await open(supra);
    const bell = page.getByRole('link', { name: /^[1-9]\d* alerts? (is|are) firing$/ });
    await bell.waitFor();
    await bell.click();
    await page
      .getByRole('row', { name: /always/ })
      .first()
      .waitFor();
    await keepScreenshot(page, 'alerts-light-en');
    await page.getByRole('button', { name: /^Silence always · node\/node1/ }).click();
    await page.getByRole('menuitem', { name: 'for an hour' }).click();
    await page.getByRole('button', { name: /^Unsilence always · node\/node1/ }).waitFor();
  }, 120_000);

  it('shows usage, which may be taken along as CSV', async () => {
    await eventually('usage is recorded', async () =>
      /demo/.test((await stack.rest<string>('GET', 'usage?format=csv')).body),
    );
    const page = await open(supra, '/usage');
    await page.getByRole('row', { name: /^demo/ }).waitFor();
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'Export as CSV' }).click(),
    ]);
    expect(download.suggestedFilename()).toBe('usage-tenant-month.csv');
    expect(await readFile(await download.path(), 'utf8')).toMatch(/demo/);
  }, 60_000);

  it('changes what is watched, who is told, what is done by itself, and the settings', async () => {
    const page = await open(supra, '/alerts/rules');
    const dialog = page.getByRole('dialog');
    await page.getByRole('button', { name: 'New webhook' }).click();
    await dialog.getByLabel('URL').fill('https://127.0.0.9/hooks/drvs');
    await dialog.getByRole('button', { name: 'New webhook' }).click();
    expect(await dialog.getByTestId('secret').textContent()).toMatch(/^whsec_/);
    await dialog.getByRole('button', { name: 'Done' }).click();
    await page.getByRole('button', { name: 'New rule' }).click();
    await dialog.getByLabel('Name').fill('hot');
    await dialog.getByLabel('Metric').selectOption('node.cpu');
    await dialog.getByLabel('Email to').fill('ana@example.org, jose@example.org');
    await dialog.getByLabel('https://127.0.0.9/hooks/drvs').check();
    expect(await axeViolations(page)).toEqual([]);
    await dialog.getByRole('button', { name: 'New rule' }).click();
    const rule = page.getByRole('row', { name: /^hot/ });
    await rule.getByText('ana@example.org, jose@example.org, 127.0.0.9').waitFor();
    await rule.getByRole('button').click();
    await page.getByRole('menuitem', { name: 'Disable' }).click();
    await rule.getByText('disabled').waitFor();

    await visit(page, `${stack.url}/plans`);
    await page.getByRole('button', { name: 'New schedule' }).click();
    await dialog.getByLabel('Name').fill('night');
    await dialog.getByRole('button', { name: 'New schedule' }).click();
    await page.getByRole('row', { name: /^night Consolidate 0 2 \* \* \*/ }).waitFor();
    // Or it could fall due during a later test.
    expect((await stack.rest('DELETE', 'schedules/night')).status).toBeLessThan(300);

    await visit(page, `${stack.url}/settings`);
    await page.getByRole('button', { name: 'Edit: Finished operation retention (days)' }).click();
    await dialog.getByLabel('Value').fill('120');
    await dialog.getByRole('button', { name: 'Save' }).click();
    await page.getByRole('row', { name: /operations\.keptDays 120/ }).waitFor();

    await visit(page, `${stack.url}/`);
    await page.getByRole('button', { name: 'Add a node' }).click();
    await dialog.getByText(/^sudo drvs-agent join http:\/\/\S+ drvs-enrol-\S+$/).waitFor();
    await dialog.getByText('From source', { exact: true }).click();
    await dialog.getByText(/DRVS_ENROL_TOKEN=\S+/).waitFor();
  }, 120_000);
}
