// Two members at the screen of one guest. The cases share the DRVM `lab`, in this order.
import { globSync, renameSync } from 'node:fs';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import type { Browser } from 'playwright-core';
import { keepScreenshot, launchBrowser, signIn, visit } from '../support/browser.js';
import { describeWith } from '../support/requirements.js';
import { pressKeys, writeCounterDisk } from './vm/counter.js';
import { create, describeOnNodes, drvs, local, SLOW_MS, stack, until, untilRunning } from './vm/site.js';

jest.setTimeout(SLOW_MS);

let browser: Browser;
const pages = {};
const passwords = {};
const connected = (page) => page.getByText(/^Connected/);

async function countOnScreen(page, expected) {
  await connected(page).waitFor();
  await page.getByRole('button', { name: 'Type in the guest' }).click();
  await page.keyboard.press('NumpadAdd');
  await until('the guest has counted', async () => (await pressKeys(stack, 'lab')).memory === expected);
}

function sharingTests() {
  beforeAll(async () => {
    browser = await launchBrowser();
    for (const name of ['ana', 'bruno']) {
      const { password } = await drvs(`user create ${name} --role member --tenant fisica`);
      passwords[name] = password;
      pages[name] = await signIn(
        await browser.newContext({ locale: 'en-GB' }),
        stack.url,
        name,
        password,
        '/drvms',
      );
    }
    await drvs(`image import counter ${writeCounterDisk(local('counter.raw'))} --tenant fisica`);
    await create('--cpu 1 --memory 512Mi --image counter --owner ana --nodes node1 --shutdown-timeout 1s');
    await drvs('drvm share lab bruno --access use');
    await pressKeys(stack, 'lab');
  });
  afterAll(() => browser?.close());

  test('takes the keys of both, before and after a drain', async () => {
    for (const page of Object.values(pages)) await visit(page, `${stack.url}/drvms/lab/screen`);
    await countOnScreen(pages.ana, 1);
    await countOnScreen(pages.bruno, 2);
    await drvs('node drain node1');
    expect(await pressKeys(stack, 'lab')).toEqual({ disk: 2, memory: 2 });
    await countOnScreen(pages.bruno, 3);
    await countOnScreen(pages.ana, 4);
  });

  test('closes only the screen of a member who may no longer use it, and refuses him its disk', async () => {
    await drvs('drvm share lab bruno --access view');
    await connected(pages.bruno).waitFor({ state: 'hidden' });
    await countOnScreen(pages.ana, 5);
    expect(await connected(pages.bruno).count()).toBe(0);
    await keepScreenshot(pages.bruno, 'guest-withdrawn');
    const path = `${stack.url}/api/v1/drvms/lab/guests/guest1/exports/${crypto.randomUUID()}`;
    expect((await pages.bruno.request.get(path)).status()).toBe(403);
  });

  test('shows its screen again after a suspension', async () => {
    await pages.ana.setViewportSize({ width: 390, height: 800 });
    await pages.ana.emulateMedia({ colorScheme: 'dark' });
    await drvs('drvm suspend lab');
    await connected(pages.ana).waitFor({ state: 'hidden' });
    await drvs('drvm resume lab');
    await countOnScreen(pages.ana, 6);
    await keepScreenshot(pages.ana, 'guest-phone');
    expect(await pressKeys(stack, 'lab')).toEqual({ disk: 6, memory: 6 });
  });

  test('offers its firmware for download only after a boot with UEFI', async () => {
    async function offered() {
      const page = pages.ana;
      await visit(page, `${stack.url}/drvms/lab`);
      for (const name of ['Export a disk', 'Prepare'])
        await page.getByRole('button', { name, exact: true }).click();
      await page.getByRole('link', { name: /the disk/ }).waitFor();
      return page.getByRole('link', { name: /firmware/ }).count();
    }
    await drvs('guest set lab --firmware uefi');
    expect(await offered()).toBe(0);
    await drvs('guest restart lab --force');
    expect(await offered()).toBe(1);
  });

  test('says in Spanish that a restart has failed, and boots by itself once its disk is back', async () => {
    const context = await browser.newContext({ locale: 'es-AR' });
    const page = await signIn(context, stack.url, 'ana', passwords.ana, '/drvms');
    await visit(page, `${stack.url}/drvms/lab`);
    await page.locator('tr[data-pid="1"]').waitFor();
    expect(await page.getByRole('button', { name: 'Terminar el proceso 1' }).count()).toBe(0);
    await drvs('guest set lab --firmware bios');
    const [disk] = globSync(`${stack.data}/pool/drvms/*/home/*.qcow2`);
    renameSync(disk, `${disk}.away`);
    for (const place of [page, page.getByRole('dialog')])
      await place.getByRole('button', { name: 'Forzar reinicio' }).click();
    await page.getByText('guest1 está apagado porque falló su arranque').waitFor();
    await keepScreenshot(page, 'guest-failed-boot');
    renameSync(`${disk}.away`, disk);
    await untilRunning();
    expect(await pressKeys(stack, 'lab')).toEqual({ disk: 6, memory: 0 });
  });
}

describeWith('chromium')('In the portal', () =>
  describeOnNodes('a shared guest', 2, sharingTests, { hasPortal: true }),
);
