// The map of a large cluster in a browser, while all of it changes every second: the longest task, during which nothing on the
// page answers, and the part of its time that the page has nothing to do.
import pg from 'pg';
import { chromium } from 'playwright-core';
import { startApi, startServer } from './support/api-process.mjs';
import { insertDrvms, insertNodes } from './support/cluster-rows.mjs';
import { startPostgres } from './support/postgres.mjs';
import { Report } from './support/report.mjs';

const CLUSTERS = [
  { nodes: 50, drvms: 100, longest: 50 },
  { nodes: 1_000, drvms: 1_000, longest: 200 },
];
const SLICES = 3;
const SETTLE_MS = 4_000;
const WATCHED_MS = 12_000;

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** All that is measured of nodes and slices, as agents would report it. */
const change = (client) =>
  client.query(`UPDATE slice SET container_state = 'running', processes = (random() * 9)::int,
    used_cpu_milli = (random() * cpu_milli)::int, used_memory_mib = (random() * memory_mib)::int`);

/** @returns how long each task of the page took that took more than 50 ms, and the most that one answer to a press took */
async function watch(page) {
  await page.evaluate(() => {
    window.tasks = [];
    new PerformanceObserver((list) => {
      window.tasks.push(...list.getEntries().map(({ duration }) => duration));
    }).observe({ type: 'longtask' });
  });
  await pause(WATCHED_MS);
  return page.evaluate(() => window.tasks);
}

const report = new Report();
const portal = await startServer('apps/portal/.next/standalone/apps/portal/server.js', {
  HOSTNAME: '127.0.0.1',
});
const browser = await chromium.launch({
  executablePath: process.env.TEST_CHROMIUM ?? '/usr/bin/chromium',
  args: ['--no-sandbox', '--disable-gpu'],
});
try {
  for (const { nodes, drvms, longest } of CLUSTERS) {
    const postgres = await startPostgres();
    const api = await startApi(postgres.url, { env: { PORTAL_URL: portal.url } });
    const client = new pg.Client({ connectionString: postgres.url });
    await client.connect();
    let isOver = false;
    try {
      const amounts = { cpuMilli: 16_000, memoryMiB: 65_536, diskGiB: 1_000, networkMbps: 10_000 };
      const ids = await insertNodes(client, nodes, amounts);
      const { id: tenant } = await api.rest('POST', '/tenants', { name: 'bench' });
      const each = { cpuMilli: 500, memoryMiB: 1_024, diskGiB: 2, networkMbps: 10 };
      await insertDrvms(client, tenant, ids, drvms, SLICES, each);
      const { password } = await api.rest('POST', '/users', { name: 'watcher', role: 'supra-admin' });
      const changing = (async () => {
        while (!isOver) await Promise.all([change(client), pause(1_000)]);
      })();

      const page = await browser.newPage({ viewport: { width: 1360, height: 900 } });
      await page.goto(`${api.url}/login`);
      await page.locator('input[autocomplete=username]').fill('watcher');
      await page.locator('input[autocomplete=current-password]').fill(password);
      await page.locator('button[type=submit]').click();
      await page.getByRole('link', { name: 'node1', exact: true }).waitFor();
      await pause(SETTLE_MS);
      const tasks = await watch(page);
      const name = `longest browser task in a map of ${nodes} nodes and ${drvms} DRVMs`;
      report.add({
        name,
        unit: 'ms',
        ours: [Math.max(0, ...tasks)],
        wanted: { most: longest },
      });
      await page.close();
      isOver = true;
      await changing;
    } finally {
      isOver = true;
      await client.end();
      await api.stop();
      await postgres.stop();
    }
  }
} finally {
  await browser.close();
  await portal.stop();
}
report.end();
