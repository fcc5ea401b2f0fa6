import { expect, it } from '@jest/globals';
import { axeViolations, keepScreenshot } from '../../support/browser.js';
import { eventually } from '../../support/stack.js';
import { NODES, open, stack, supra, withAula } from './site.js';

export function clusterTests() {
  withAula();

  it('shows the cluster: nodes, what they have, which DRVM holds what', async () => {
    const page = await open(supra);
    for (const node of NODES) await page.getByRole('link', { name: node, exact: true }).waitFor();
    await page.getByRole('link', { name: /aula on node2: 0.2 vCPU/ }).waitFor();
    await page.getByText('live', { exact: true }).waitFor();
    await keepScreenshot(page, 'cluster-light-en');
    await page.getByText('Graph', { exact: true }).click();
    await page
      .getByRole('region', { name: 'DRVMs and their nodes' })
      .getByRole('link', { name: /^aula/ })
      .waitFor();
    await page.waitForURL(/view=graph/);
    await keepScreenshot(page, 'cluster-graph-light-en');
    await page.getByText('Map', { exact: true }).click();
    await page.waitForURL(({ search }) => !search.includes('view'));
    expect(await axeViolations(page)).toEqual([]);

    // Before this stack was there; and a moment ago.
    await page.getByRole('slider', { name: 'Time shown' }).press('Home');
    await page.getByText('No data for this time').waitFor();
    await page.waitForURL(/at=/);
    await page.getByRole('button', { name: 'Back to now' }).click();
    await page.getByRole('link', { name: /aula on node2: 0.2 vCPU/ }).waitFor();
    await page.getByText('live', { exact: true }).waitFor();
    const moment = await eventually('the past is known', async () => {
      const at = new Date().toISOString();
      const query = `{clusterAt(at:"${at}"){nodes{state slices{drvm state}}}}`;
      const { data } = await stack.graphql<{ clusterAt: { nodes: { state: string; slices: object[] }[] } }>(
        query,
      );
      return data?.clusterAt.nodes.every(({ state, slices }) => state === 'up' && slices.length === 1) && at;
    });
    await page.goto(`${stack.url}/?at=${moment}`);
    await page.getByRole('status').getByText('state at').waitFor();
    await page.getByRole('link', { name: /aula on node2: 0.2 vCPU/ }).waitFor();
    expect(await page.getByText('live', { exact: true }).count()).toBe(0);
    expect(await axeViolations(page)).toEqual([]);
  }, 60_000);
}
