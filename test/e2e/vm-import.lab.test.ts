// A server that was made elsewhere: Debian with UEFI and without cloud-init, as an OVA. The cases share it, in this order.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { type Browser, type Page } from 'playwright-core';
import { axeViolations, keepScreenshot, launchBrowser, signIn, visit } from '../support/browser.js';
import { freePort } from '../support/ports.js';
import { describeWith } from '../support/requirements.js';
import { words } from '../support/stack.js';
import { serverOva } from './vm/server-ova.js';
import { describeOnNodes, drvs, guests, local, SLOW_MS, show, stack, until } from './vm/site.js';

jest.setTimeout(SLOW_MS);

let browser: Browser;
let page: Page;
let forward: ChildProcess;
let port: number;

const get = async (path, at = port) =>
  (await fetch(`http://127.0.0.1:${at}/${path}`, { signal: AbortSignal.timeout(30_000) })).text();
const untilServed = (path, text, at = port) =>
  until(`it serves ${text}`, async () => (await get(path, at).finally(() => delay(1_000))) === `${text}\n`);
const press = (name) => page.getByRole('button', { name, exact: true }).last().click();
const submit = () => page.getByRole('dialog').locator('button[type=submit]').click();
const untilConnected = () => page.getByText(/^Connected/).waitFor();

async function type(line) {
  await page.keyboard.type(`${line}\n`, { delay: 80 });
}

async function inspect(name) {
  await keepScreenshot(page, `guest-${name}`);
  expect(await axeViolations(page)).toEqual([]);
}

function importedServerTests() {
  beforeAll(async () => {
    await drvs('tenant allow fisica vm');
    const { password } = await drvs('user create sara --role tenant-admin --tenant fisica');
    browser = await launchBrowser();
    page = await signIn(
      await browser.newContext({ locale: 'en-GB' }),
      stack.url,
      'sara',
      password,
      '/images',
    );
    port = await freePort();
  });
  afterAll(async () => {
    forward?.kill();
    await browser?.close();
  });

  test('is uploaded and created in a browser, and gets its address by DHCP', async () => {
    await press('Upload an image');
    await page.locator('[name=name]').fill('server');
    await page.locator('input[type=file]').setInputFiles(await serverOva());
    await submit();
    await page.getByText('UEFI disk of').waitFor();
    await visit(page, `${stack.url}/drvms/new?cpu=1&memory=800`);
    await page.locator('input[name=name]').fill('lab');
    await page.locator('summary').first().click();
    await page.locator('select:has(option[value=vm])').selectOption('vm');
    await page.locator('[name=image]').selectOption('server');
    await inspect('new');
    await page.locator('button[type=submit]').click();
    await page.getByText('No agent').waitFor();
    await inspect('overview');
    await page.getByRole('link', { name: 'Screen', exact: true }).click();
    await until('it runs', async () => (await show()).state === 'running');
    forward = stack.spawn(words(`port-forward lab ${port}:80`));
    forward.stderr.resume();
    await untilServed('', 'welcome');
    expect(await get('numbers')).toBe(
      execFileSync('seq', ['200000'], { encoding: 'utf8', maxBuffer: 2 ** 22 }),
    );
  });

  test('takes a login on its screen', async () => {
    await untilConnected();
    await press('Type in the guest');
    // The test cannot read the prompts, and `login` discards what is typed ahead.
    for (const line of ['root', 'secret', 'cp /etc/hostname /srv/first; sync'])
      await delay(20_000).then(() => type(line));
    await inspect('screen');
    await untilServed('first', 'server');
  });

  test('answers through a drain, after which its screen is back', async () => {
    const [{ node }] = await guests();
    let isDrained = false;
    const drain = drvs(`node drain ${node}`).finally(() => (isDrained = true));
    const [answers, timesMs] = [[], []];
    async function client() {
      while (!isDrained) {
        const began = performance.now();
        answers.push(await get('').catch((error) => `${error.cause ?? error}`));
        timesMs.push(performance.now() - began);
      }
    }
    // With two, a connection is nearly always open when the primary begins to move.
    await Promise.all([drain, client(), client()]);
    console.log(`${answers.length} requests; the slowest took ${Math.round(Math.max(...timesMs))} ms`);
    expect((await guests())[0].node).not.toBe(node);
    await delay(3_000).then(untilConnected);
    await type('cp /etc/hostname /srv/second; sync');
    await untilServed('second', 'server');
    expect(answers.filter((answer) => answer !== 'welcome\n')).toEqual([]);
  });

  test('is backed up and restored, with its UEFI variables', async () => {
    await drvs('backup create lab');
    await type('cp /srv/index.html /srv/second; sync');
    await untilServed('second', 'welcome');
    await drvs('backup restore lab --yes');
    const flash = readFileSync(`${stack.data}/pool/drvms/${(await show()).id}/home/guest1.firmware`);
    expect(flash.includes('\\EFI\\debian\\grubx64.efi', 0, 'utf16le')).toBe(true);
    await untilServed('second', 'server');
    await untilConnected();
  });

  test('is exported in the browser, and boots in bare QEMU', async () => {
    await drvs('drvm stop lab --force');
    await visit(page, `${stack.url}/drvms/lab`);
    await press('Export a disk');
    await press('Prepare');
    for (const [name, file] of [
      [/the disk/, 'disk.qcow2'],
      [/firmware/, 'flash'],
    ]) {
      const [download] = await Promise.all([
        page.waitForEvent('download'),
        page.getByRole('link', { name }).click(),
      ]);
      await download.saveAs(local(file));
    }
    await inspect('export');
    const bare = await freePort();
    const options = `-m 512 -display none -drive if=pflash,format=raw,file=flash -nic user,restrict=on,hostfwd=tcp:127.0.0.1:${bare}-:80 disk.qcow2`;
    const qemu = spawn('qemu-system-x86_64', words(options), { cwd: local('') });
    await untilServed('second', 'server', bare).finally(() => qemu.kill() && once(qemu, 'exit'));
  });

  test('changes its hardware, and becomes an image, in the browser', async () => {
    await visit(page, `${stack.url}/drvms/lab`);
    await press('Guest settings');
    await page.getByLabel('Disk controller').selectOption('virtio');
    await inspect('settings');
    await submit();
    await press('Save as an image');
    await page.getByLabel('Name of the image').fill('prepared');
    await page.getByLabel('Accept a guest without an agent').check();
    await page.getByLabel('Keep the homes').check();
    await inspect('capture');
    await submit();
    await page.locator('[role=status][data-state=succeeded]').last().waitFor();
    expect((await drvs('image show prepared')).disk).toMatchObject({ firmware: 'uefi', diskBus: 'virtio' });
  });
}

describeWith('chromium')('In the portal', () =>
  describeOnNodes('an imported server', 2, importedServerTests, { hasPortal: true }),
);
