import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, rm } from 'node:fs/promises';
import type { Server } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { Browser } from 'playwright-core';
import { launchBrowser, signIn } from '../support/browser.js';
import { freePort } from '../support/ports.js';
import { describeWith } from '../support/requirements.js';
import { listening, reverseProxy } from '../support/reverse-proxy.js';
import { eventually, ROOT, type Stack, startStack } from '../support/stack.js';

const PATH = '/cluster';
const PORTAL = join(ROOT, 'apps/portal');
/** As deep in the repository as the portal itself, so that its packages are found. */
const COPY = join(ROOT, '.cache', `portal-below-a-path-${process.pid}`);
const environment = { DRVS_BASE_PATH: process.env.DRVS_BASE_PATH, PORTAL_URL: process.env.PORTAL_URL };
let portal: ChildProcess;
let stack: Stack;
let proxy: Server;
let browser: Browser;

describeWith('chromium')('the portal', () => {
  beforeAll(async () => {
    const port = await freePort();
    // The path is part of what is built of the portal. Its development server builds only the pages that are looked at, and
    // writes beside its sources: hence the copy.
    for (const name of ['src', 'next.config.ts', 'package.json', 'tsconfig.json'])
      await cp(join(PORTAL, name), join(COPY, name), { recursive: true });
    portal = spawn(
      join(ROOT, 'node_modules/.bin/next'),
      ['dev', '--port', `${port}`, '--hostname', '127.0.0.1'],
      {
        cwd: COPY,
        env: { ...process.env, DRVS_BASE_PATH: PATH, NEXT_TELEMETRY_DISABLED: '1' },
        stdio: 'ignore',
        detached: true,
      },
    );
    Object.assign(process.env, { DRVS_BASE_PATH: PATH, PORTAL_URL: `http://127.0.0.1:${port}` });
    stack = await startStack('--no-portal', '--nodes', '1');
    proxy = reverseProxy(PATH, stack.url, false);
    browser = await launchBrowser();
  }, 300_000);

  afterAll(async () => {
    for (const [name, value] of Object.entries(environment))
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    await browser?.close();
    proxy?.closeAllConnections();
    proxy?.close();
    await stack?.stop();
    if (portal?.pid && portal.exitCode === null) {
      const ended = once(portal, 'exit');
      process.kill(-portal.pid, 'SIGTERM');
      await ended;
    }
    await rm(COPY, { recursive: true, force: true, maxRetries: 5 });
  }, 60_000);

  it('is signed in to, live, and has its terminals below a path of a host, behind its reverse proxy', async () => {
    const url = `${await listening(proxy)}${PATH}`;
    await eventually('the portal answers', async () => (await fetch(`${url}/login`)).ok, 120_000);
    // A page that is compiled while the browser is open may reload it, and a click or a key would be lost.
    for (const path of ['', '/drvms', '/drvms/hpc', '/drvms/hpc/console'])
      await (await fetch(`${url}${path}`)).text();
    const { body } = await stack.rest<{ password: string }>('POST', 'users', {
      name: 'supra',
      role: 'supra-admin',
    });
    const context = await browser.newContext({ locale: 'en-GB' });
    const page = await signIn(context, url, 'supra', body.password, '/drvms');
    expect(new URL(page.url()).pathname).toBe(`${PATH}/drvms`);

    await page.getByRole('link', { name: 'Cluster' }).click();
    await page.getByText('live', { exact: true }).waitFor();
    await page.getByRole('link', { name: /hpc on node1/ }).click();
    await page.getByRole('link', { name: 'Consoles' }).click();
    await page.getByRole('button', { name: 'New console' }).click();
    await page.locator('[role=status][data-state=live]').waitFor();
    await page.keyboard.type('echo below $((6 * 7))\n');
    await page.locator('.xterm-rows').getByText('below 42').waitFor();
    expect(new URL(page.url()).pathname).toBe(`${PATH}/drvms/hpc/console`);
  }, 180_000);
});
