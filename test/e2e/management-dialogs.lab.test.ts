// The management dialogs that management.lab.test.ts does not open, each checked by its effect. They share one stack.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { axeViolations, keepScreenshot, launchBrowser, signIn, visit } from '../support/browser.js';
import { tarOf } from '../support/image-archives.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, startStackFrom, words } from '../support/stack.js';
import { stackSql } from '../support/stack-sql.js';

jest.setTimeout(600_000);
const MESSAGES = JSON.parse(readFileSync(join(ROOT, 'apps/portal/src/messages/en.json'), 'utf8'));
let stack: Stack;
let browser: Browser;
let page: Page;
let folder: string;

const say = (key) => key.split('.').reduce((messages, part) => messages[part], MESSAGES);
const drvs = (line) => stack.json(...words(line));
const get = async (path, token?) => (await stack.rest('GET', path, undefined, token)).body;
const go = (path) => visit(page, `${stack.url}${path}`);
const dialog = () => page.getByRole('dialog');
const field = (key) => dialog().getByLabel(say(key));
const press = (name) => page.getByRole('button', { name, exact: true }).last().click();
const send = () => dialog().locator('button[type=submit]').click();
const ended = (state) =>
  page.locator(`[role=status][data-state=${state}]`).last().waitFor({ timeout: 400_000 });

async function choose(menu, key) {
  await page.getByRole('button', { name: menu }).last().click();
  await page.getByRole('menuitem', { name: say(key), exact: true }).click();
}

async function inspect(name) {
  await keepScreenshot(page, `dialog-${name}`);
  expect(await axeViolations(page)).toEqual([]);
}

async function save() {
  await send();
  await dialog().waitFor({ state: 'detached' });
}

async function pageOf(user, role, options = {}) {
  const { password } = await drvs(`user create ${user} --role ${role}`);
  return signIn(await browser.newContext({ locale: 'en-GB', ...options }), stack.url, user, password, '/');
}

const inDatabase = (text) => stackSql(stack, text);

describeWith('chromium', 'conda')('In the portal', () => {
  describeAsRoot('an administrator', () => {
    beforeAll(async () => {
      folder = mkdtempSync('/tmp/drvs-disks-');
      writeFileSync(`${folder}/old`, Buffer.alloc(2 ** 20, 'data'));
      writeFileSync(`${folder}/new`, Buffer.alloc(2 ** 20));
      stack = await startStackFrom(ROOT, words('--no-demo --nodes 3'), {
        DRVS_DEVICES: `old=${folder}/old new=${folder}/new`,
      });
      await drvs('tenant create fisica');
      await drvs(
        'drvm create lab --tenant fisica --dvos linux --accounts shared --nodes node1 --cpu 0.4 --memory 512Mi',
      );
      browser = await launchBrowser();
      page = await pageOf('sara', 'supra-admin');
    });
    afterAll(async () => {
      await browser?.close();
      await stack?.stop();
      rmSync(folder, { recursive: true });
    });

    test("sets a DRVM's limits, and rotates its keys", async () => {
      await go('/drvms/lab/configuration');
      await press('Edit Limits');
      await field('configuration.cpus').fill('0, 1');
      await field('configuration.diskMiBps').fill('50');
      await save();
      expect(await get('drvms/lab/limits')).toMatchObject({ cpus: [0, 1], diskMiBps: 50, cpuWeight: null });
      await press(say('configuration.rotate'));
      await send();
      await dialog().getByText('The keys were replaced').waitFor();
    });

    test('prepares for maintenance: a range of addresses, a real move, and a drain with a limit', async () => {
      await go('/settings');
      await page.getByRole('button', { name: /Addresses for DRVMs/ }).click();
      await dialog().getByRole('switch').check();
      const range = { first: '203.0.113.10', last: '203.0.113.19', router: '203.0.113.1' };
      for (const [name, address] of Object.entries(range))
        await field(`settings.addresses.${name}`).fill(address);
      await inspect('addresses');
      await save();
      await go('/drvms/lab/configuration');
      await press('Edit Network');
      await field('network.address').first().fill('auto');
      await field('network.open').fill('443\n5432@10.1.0.0/16');
      await send();
      await dialog().getByText('the node is not on the segment of 203.0.113.10/24').waitFor();
      await inspect('own-address');

      await go('/nodes?view=health');
      await press('Try a move');
      await dialog().getByRole('textbox').fill('fisica');
      await send();
      await page.getByText('a task has moved here from node1').waitFor({ timeout: 300_000 });
      await inspect('moves');

      await go('/nodes/node1');
      await press('Drain');
      await field('drainLimit.hours').fill('8');
      await field('drainLimit.requeue').check();
      await inspect('drain-limit');
      await press('Drain');
      await ended('succeeded');
      expect((await get('nodes/node1')).state).toBe('drained');
      await drvs('node restore node1');
    });

    test('builds an environment from a file, assigns it, reinstalls it and deletes it', async () => {
      await go('/software');
      await press(say('software.create'));
      await dialog().getByLabel('Name').fill('tools');
      await field('software.file').setInputFiles({
        name: 'environment.yml',
        mimeType: 'text/yaml',
        buffer: Buffer.from(
          '\ufeffname: tools\r\nchannels:\r\n  - defaults\r\ndependencies:\r\n  - tabulate\r\n  - vc=14.3=h0_1\r\n',
        ),
      });
      await inspect('environment');
      await send();
      await ended('succeeded');
      const assign = async (name) => {
        await go('/drvms/lab/configuration');
        await press('Edit Software environment');
        await dialog().getByRole('combobox').selectOption(name);
        await save();
      };
      await assign('tools');
      expect(await stack.drvs('run', 'lab', 'python', '-c', 'import tabulate')).toMatchObject({ code: 0 });
      await go('/software');
      await choose('Actions for tools', 'software.repair.does');
      await send();
      await ended('succeeded');
      await go('/software');
      await choose('Actions for tools', 'software.delete.does');
      await send();
      await dialog().getByText('is used by lab').waitFor();
      await assign('');
      await drvs('drvm stop lab');
      await drvs('drvm start lab');
      await go('/software');
      await choose('Actions for tools', 'software.delete.does');
      await send();
      await ended('succeeded');
    });

    test('builds an image with its log, and learns why a pull is refused', async () => {
      const busybox = { content: readFileSync('/bin/busybox'), mode: 0o755 };
      writeFileSync(`${folder}/base.tar`, await tarOf({ 'bin/sh': busybox }));
      await drvs(`image import base ${folder}/base.tar --tenant fisica`);
      await go('/images');
      await press(say('images.add.build'));
      await dialog().getByLabel('Name').fill('built');
      await field('images.commands').fill('echo "<b>$((6 * 7))</b>"');
      await send();
      await ended('succeeded');
      await dialog().getByText('<b>42</b>').waitFor();
      await inspect('image-build');
      await go('/images');
      await stack.rest('PUT', 'settings/images.registries', { value: [] });
      await press(say('images.add.pull'));
      await dialog().getByLabel('Name').fill('pulled');
      await field('images.reference').fill('127.0.0.1:9/tools:1');
      await send();
      await dialog().getByRole('alert').getByText('images.registries').waitFor();
    });

    test('moves a disk with its contents', async () => {
      await drvs('drvm create aula --tenant fisica --nodes node2 --cpu 0.2 --memory 256Mi');
      await drvs('drvm attach aula node2/block:old');
      await go('/drvms/aula/configuration');
      await choose('Actions for node2/block:old', 'nodes.devices.move.does');
      await field('nodes.devices.target').selectOption('node2/block:new');
      await save();
      expect(readFileSync(`${folder}/new`).equals(readFileSync(`${folder}/old`))).toBe(true);
      await drvs('drvm detach aula node2/block:new');
    });

    test('queues a DRVM that does not fit, and withdraws it', async () => {
      const { capacity } = await get('nodes/node3');
      await go('/drvms/new');
      await page.getByRole('textbox', { name: 'Name' }).fill('large');
      await page
        .getByRole('textbox', { name: say('newDrvm.cpu'), exact: true })
        .fill(String(capacity.cpu * 3 - 0.2));
      await page.getByText(say('newDrvm.advanced')).click();
      await page.getByLabel('Number of nodes').fill('3');
      await press('Create');
      await press(say('newDrvm.queue'));
      await page.getByRole('row', { name: /large/ }).waitFor();
      await inspect('queue');
      await press(say('drvms.queue.withdraw'));
      await page.getByRole('row', { name: /large/ }).waitFor({ state: 'detached' });
    });

    test('prunes and scans the backups, and archives the audit log', async () => {
      await drvs('backup create aula');
      await go('/storage');
      await press(say('storage.backups.scan.does'));
      await send();
      await dialog().getByText('Backups: 1. Unreadable snapshots: 0.').waitFor();
      await go('/storage');
      await press(say('storage.backups.prune.does'));
      await send();
      await ended('succeeded');
      await go('/activity?view=audit');
      await press(say('activity.upkeep.archive'));
      await field('activity.upkeep.before').fill('2020-01-01T00:00');
      await send();
      await dialog().getByText('No entry was old enough').waitFor();
    });

    test('adopts a DRVM that the database has forgotten, and erases another', async () => {
      await drvs('drvm create junk --tenant fisica --nodes node2 --cpu 0.2 --memory 256Mi');
      await inDatabase(`DELETE FROM slice WHERE drvm_id IN (SELECT id FROM drvm WHERE dvos = 'mol');
        DELETE FROM drvm WHERE dvos = 'mol'`);
      await eventually('both are quarantined', async () => (await get('quarantine')).length === 2, 120_000);
      await go('/storage');
      await choose('Actions for aula', 'storage.quarantine.adopt');
      await inspect('quarantine');
      await save();
      await choose('Actions for junk', 'storage.quarantine.purge');
      await dialog().getByRole('textbox').fill('junk');
      await save();
      await page.getByText(say('storage.quarantine.none')).waitFor();
      expect((await stack.list('drvms')).map(({ name }) => name).sort()).toEqual(['aula', 'lab']);
    });

    test('upgrades a node whose agent is older', async () => {
      await go('/nodes');
      await press(say('nodes.upgrade.does'));
      await dialog().getByText('All nodes run version').waitFor();
      await inDatabase("UPDATE node SET agent_version = '0.5.0' WHERE name = 'node3'");
      await go('/nodes');
      await press(say('nodes.upgrade.does'));
      await dialog().getByRole('listitem').getByText('node3').waitFor();
      await inspect('upgrade');
      await send();
      const { id } = await eventually('it has begun', async () =>
        (await stack.list('operations')).find(({ subject }) => subject.startsWith('upgrade/')),
      );
      await stack.rest('POST', `operations/${id}/cancel`);
      await stack.rest('GET', `operations/${id}/wait`);
    });

    test('removes a node as lost, and gives another a power driver', async () => {
      await drvs('node power off node3 --force --yes');
      await go('/nodes/node3');
      await choose('More', 'nodeSettings.lost.does');
      await dialog().getByRole('textbox').fill('node3');
      await save();
      expect((await stack.list('nodes')).map(({ name }) => name)).toEqual(['node1', 'node2']);

      await go('/nodes/node2');
      await choose('More', 'nodeSettings.power.does');
      await dialog().getByRole('combobox').selectOption('ipmi');
      await field('nodeSettings.power.fields.host').fill('127.0.0.1');
      await dialog().getByLabel('User', { exact: true }).fill('operator');
      await field('nodeSettings.power.password').fill(' a secret ');
      await field('nodeSettings.power.automatic').uncheck();
      await inspect('power');
      await save();
      expect(await get('nodes/node2/power')).toMatchObject({
        driver: 'ipmi',
        automatic: false,
        hasSecret: true,
        settings: { host: '127.0.0.1', user: 'operator' },
      });
    });

    test("reads the cluster's checks in Spanish, on a phone in the dark", async () => {
      page = await pageOf('rosa', 'supra-admin', {
        locale: 'es-AR',
        colorScheme: 'dark',
        viewport: { width: 390, height: 844 },
      });
      await go('/nodes?view=health');
      await page.getByText('sin respaldo en los últimos 2 días: el plano de control').waitFor();
      for (const path of [
        'nodes?view=health',
        'nodes',
        'storage',
        'network',
        'jobs',
        'software',
        'drvms/lab/configuration',
      ]) {
        await go(`/${path}`);
        await page.locator('.mantine-Skeleton-root').first().waitFor({ state: 'detached' });
        await inspect(`phone-${path.replace(/\W/g, '-')}`);
        expect({ path, width: await page.evaluate(() => document.documentElement.scrollWidth) }).toEqual({
          path,
          width: 390,
        });
      }
    });

    test("need not help a member to a token, which has only the member's rights", async () => {
      page = await pageOf('marta', 'member --tenant fisica');
      await go('/account');
      await press(say('account.newToken'));
      await dialog().getByLabel('Name').fill('scripts');
      await send();
      const token = await eventually(
        'it is shown',
        async () => /drvs_\S+/.exec(await dialog().innerText())?.[0],
      );
      expect((await get('drvms/lab', token)).name).toBe('lab');
      expect((await stack.rest('DELETE', 'drvms/lab', undefined, token)).status).toBe(403);
    });
  });
});
