import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { axeViolations, keepScreenshot } from '../../support/browser.js';
import { operate } from '../../support/drvm-files.js';
import { eventually } from '../../support/stack.js';
import { aula, deleteDrvms, open, processes, stack, startSleeper, supra, withAula } from './site.js';

export function operationTests() {
  withAula();
  // Drains then have a process to move.
  beforeAll(() => startSleeper('node1'));
  afterAll(() => deleteDrvms());

  it('plans the draining of a node, carries it out, and tells of it', async () => {
    const page = await open(supra, '/plans');
    const [{ pid, node }] = await processes();
    await page.getByText('Drain', { exact: true }).click();
    await page.getByRole('combobox', { name: 'Node' }).selectOption(node);
    await page.getByRole('button', { name: 'Create plan' }).click();
    const plan = page.getByRole('region', { name: 'Plan', exact: true });
    await plan.getByText(`Cordon ${node}`).waitFor();
    await plan
      .getByText(new RegExp(`Move process ${pid} of aula|Move the slice of aula`))
      .first()
      .waitFor();
    await keepScreenshot(page, 'plan-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await plan.getByRole('button', { name: /^Apply/ }).click();
    await plan.locator('[role=status][data-state=succeeded]').waitFor();
    await plan.getByRole('button', { name: 'Plan a rollback' }).click();
    await plan.getByText('Undo', { exact: false }).first().waitFor();
    await page.getByRole('button', { name: /^(Operations|\d+ operations? in progress)$/ }).click();
    const drawer = page.getByRole('dialog', { name: 'Operations' });
    await drawer.getByText('Apply plan').first().waitFor();
    await keepScreenshot(page, 'operations-drawer-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await page.keyboard.press('Escape');
    await page.goto(`${stack.url}/activity?q=${node}`);
    await page
      .getByRole('row', { name: new RegExp(node) })
      .first()
      .waitFor();
    await keepScreenshot(page, 'activity-light-en');
    await operate(stack, 'POST', `nodes/${node}/restore`, { mode: 'stay' });
  }, 120_000);

  it('shows what would be with other nodes, and leads to the plan', async () => {
    const page = await open(supra, '/what-if');
    await page.getByRole('combobox', { name: 'Remove nodes' }).click();
    const removed = page.getByRole('listbox', { name: 'Remove nodes' });
    await removed.getByRole('option', { name: 'node3' }).click();
    await page.getByLabel('Add nodes').fill('1');
    await page.getByRole('button', { name: 'Simulate' }).click();
    const result = page.getByRole('region', { name: 'Simulation result' });
    await result.getByRole('row', { name: /^node3 removed/ }).waitFor();
    await result.getByRole('row', { name: /^new-node-1 new/ }).waitFor();
    await keepScreenshot(page, 'what-if-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await result.getByRole('link', { name: 'Plan: Drain · node3' }).click();
    await page.waitForURL(/\/plans\?kind=drain&node=node3$/);
  }, 60_000);

  it('maintains nodes one after another, and shows how it goes', async () => {
    const page = await open(supra, '/plans');
    await page.getByRole('button', { name: 'Rolling maintenance…' }).click();
    const dialog = page.getByRole('dialog');
    const begin = dialog.getByRole('button', { name: /^Start/ });
    expect(await begin.isDisabled()).toBe(true);
    const all = dialog.getByRole('checkbox', { name: 'All nodes' });
    await all.check();
    await dialog.getByRole('radio', { name: 'Reboot' }).check();
    await dialog.getByRole('button', { name: 'Start on all nodes' }).click();
    await dialog.getByText('no reboot command is set on node1').waitFor();
    await keepScreenshot(page, 'maintenance-all-light-en');
    await all.uncheck();
    await dialog.getByRole('checkbox', { name: 'node2' }).check();
    await dialog.getByRole('checkbox', { name: 'Take each node when it is ready' }).check();
    await dialog.getByRole('radio', { name: 'Restore immediately' }).check();
    expect(await axeViolations(page)).toEqual([]);
    await begin.click();
    await dialog.locator('[role=status][data-state=succeeded]').waitFor();
  }, 120_000);

  it('drains a node by its button, and brings back what left it', async () => {
    const page = await open(supra, '/nodes/node2');
    const dialog = page.getByRole('dialog');
    const done = dialog.locator('[role=status][data-state=succeeded]');
    await page.getByRole('button', { name: 'Drain' }).click();
    await dialog.getByText('node2 is cordoned').waitFor();
    await dialog.getByRole('button', { name: 'Drain' }).click();
    await done.waitFor();
    await keepScreenshot(page, 'node-drained-light-en');
    await dialog.getByRole('button', { name: 'Close' }).last().click();
    await page.getByRole('button', { name: 'Restore' }).click();
    await dialog.getByRole('radio', { name: 'Move back' }).check();
    await dialog.getByRole('button', { name: 'Restore' }).click();
    await done.waitFor();
    await dialog.getByRole('button', { name: 'Close' }).last().click();
    await page.getByRole('button', { name: 'Drain' }).waitFor();
    await page.getByRole('button', { name: 'Power off' }).click();
    await dialog.getByText('This node is not drained').waitFor();
    expect(await dialog.getByRole('button', { name: 'Power off' }).isDisabled()).toBe(true);
    await dialog.getByRole('button', { name: 'Cancel' }).click();
  }, 240_000);

  it('resizes a DRVM that runs, after a look at what would come of it', async () => {
    const page = await open(supra, '/drvms/aula');
    await page.getByRole('button', { name: 'Actions' }).click();
    await page.getByRole('menuitem', { name: 'Resize…' }).click();
    const dialog = page.getByRole('dialog');
    const resize = dialog.getByRole('button', { name: 'Resize' });
    expect(await resize.isDisabled()).toBe(true);
    await dialog.getByLabel('CPU', { exact: true }).fill('0.75');
    await dialog.getByRole('region', { name: 'Preview' }).getByRole('listitem').first().waitFor();
    await keepScreenshot(page, 'resize-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await resize.click();
    await dialog.locator('[role=status][data-state=succeeded]').waitFor();
    await dialog.getByRole('button', { name: 'Close' }).last().click();
    const { nodes } = await aula();
    expect(nodes.reduce((sum, { cpu }) => sum + cpu, 0)).toBeCloseTo(0.75);
    await page.getByRole('img', { name: /^CPU used.* over the last hour/ }).waitFor();
  }, 150_000);

  it('says where a DRVM may be and until when, and brings it where it may be', async () => {
    const page = await open(supra, '/drvms/aula');
    await page.getByRole('button', { name: 'Actions', exact: true }).click();
    await page.getByRole('menuitem', { name: 'Settings…' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByText('This DRVM does not expire.').waitFor();
    await dialog.getByRole('button', { name: 'Set expiry' }).click();
    await dialog.getByText(/Expires on .* Its files are kept/).waitFor();
    await dialog.getByRole('button', { name: 'Remove expiry' }).click();
    await dialog.getByText('This DRVM does not expire.').waitFor();
    const keep = dialog.getByRole('button', { name: 'Save rules' });
    await dialog.getByLabel('Required traits', { exact: true }).fill('golden');
    // Another administrator was faster: nothing of that is lost, and nothing that was typed.
    const others = await stack.graphql(
      `mutation { setDrvmRules(drvm: "${(await aula()).id}", rules: { forbid: ["slow"] }) { generation } }`,
    );
    expect(others.errors).toBeUndefined();
    await keep.click();
    await dialog.getByText(/and you read/).waitFor();
    await eventually('it shows both', async () => {
      const fields = ['Required traits', 'Forbidden traits'].map((name) =>
        dialog.getByLabel(name, { exact: true }),
      );
      const [required, forbidden] = await Promise.all(fields.map((field) => field.inputValue()));
      return required === 'golden' && forbidden === 'slow';
    });
    await keep.click();
    await dialog.getByText('The current placement violates these rules').waitFor();
    expect(await axeViolations(page)).toEqual([]);
    await keepScreenshot(page, 'drvm-settings-light-en');
    await dialog.getByRole('button', { name: 'Fix placement' }).click();
    await dialog.getByRole('alert').last().waitFor();
    await dialog.getByLabel('Required traits', { exact: true }).fill('');
    await dialog.getByLabel('Forbidden traits', { exact: true }).fill('');
    await dialog.getByRole('button', { name: 'Save rules' }).click();
    await dialog.getByText('The current placement violates these rules').waitFor({ state: 'detached' });
  }, 60_000);

  it('changes what the planners go by, and says what contradicts itself', async () => {
    const page = await open(supra, '/energy');
    await page.getByRole('heading', { name: 'Planner policy' }).waitFor();
    await page.getByRole('radiogroup', { name: 'Consolidate' }).getByText('Off', { exact: true }).click();
    await page.getByLabel('Target utilization').fill('95');
    await page.getByRole('button', { name: 'Save' }).click();
    await page.getByText(/the policy contradicts itself/).waitFor();
    expect(await page.getByLabel('Target utilization').inputValue()).toBe('95 %');
    await page.getByLabel('Target utilization').fill('70');
    await page.getByRole('button', { name: 'Save' }).click();
    await page.getByText('Planner policy saved').waitFor();
    await page.getByText('Last changed by').waitFor();
    await keepScreenshot(page, 'energy-light-en');
  }, 60_000);
}
