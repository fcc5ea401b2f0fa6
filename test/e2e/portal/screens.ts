import { gzipSync } from 'node:zlib';
import { expect, it } from '@jest/globals';
import { lighthouse } from '../../bench/support/lighthouse.mjs';
import { axeViolations, keepScreenshot } from '../../support/browser.js';
import { labTest, scaled } from '../../support/lab.js';
import { browser, hasArrived, open, pages, stack, supra } from './site.js';

/**
 * The scripts that a page names, packed. React and the framework are 131 KiB of it; what is loaded when it is wanted
 * (charts, dialogs, the palette, notices) is not counted.
 */
const FIRST_LOAD_JS_MAX = 230 * 1024;

export function screenTests() {
  it('shows a refusal in Spanish under its field, until the field is edited', async () => {
    await using context = await browser.newContext({
      locale: 'es-AR',
      viewport: { width: 1366, height: 768 },
      storageState: await (await open(supra, '/departments')).context().storageState(),
    });
    const page = await context.newPage();
    await page.goto(`${stack.url}/departments`);
    await hasArrived(page);
    await page.getByRole('button', { name: 'Crear un departamento' }).click();
    const dialog = page.getByRole('dialog');
    const name = dialog.getByRole('textbox', { name: 'Nombre' });
    await name.fill('demo');
    await dialog.getByRole('button', { name: 'Crear un departamento' }).click();
    const refusal = dialog.getByText('ya existe un departamento llamado demo.');
    await refusal.waitFor();
    expect(await name.getAttribute('aria-errormessage')).toBe(await refusal.getAttribute('id'));
    await keepScreenshot(page, 'refusal-light-es');
    await name.fill('demo-2');
    await refusal.waitFor({ state: 'detached' });
  }, 60_000);

  it('speaks Spanish, on a phone, in the dark', async () => {
    const context = await browser.newContext({
      locale: 'es-AR',
      colorScheme: 'dark',
      viewport: { width: 390, height: 844 },
      isMobile: true,
      storageState: await pages.get(supra.name)?.context().storageState(),
    });
    const page = await context.newPage();
    await page.goto(stack.url);
    await page.getByRole('heading', { name: 'Clúster' }).waitFor();
    await page.getByText('en vivo', { exact: true }).waitFor();
    await keepScreenshot(page, 'cluster-dark-es-phone');
    expect(await axeViolations(page)).toEqual([]);
    await page.goto(`${stack.url}/drvms/aula`);
    await page.getByRole('heading', { name: 'Procesos' }).waitFor();
    await page.locator('tr[data-pid]').first().waitFor();
    await hasArrived(page);
    await keepScreenshot(page, 'drvm-dark-es-phone');
    expect(await axeViolations(page)).toEqual([]);
    await context.close();
  }, 60_000);

  it('is walked through by keys alone', async () => {
    const page = await open(supra);
    await page.getByRole('heading', { name: 'Cluster' }).waitFor();
    await page.getByText('live', { exact: true }).waitFor();
    // With one timestamp: the second key counts only shortly after the first, however busy the machine is.
    const devtools = await page.context().newCDPSession(page);
    const timestamp = Date.now() / 1000;
    for (const key of ['g', 'd'])
      for (const type of ['keyDown', 'keyUp'] as const)
        await devtools.send('Input.dispatchKeyEvent', { type, key, timestamp });
    await devtools.detach();
    await page.waitForURL(/\/drvms$/);
    await page.keyboard.press('Control+k');
    const search = page.getByPlaceholder('Go to a page, node or DRVM…');
    await search.and(page.locator(':focus')).waitFor();
    await page.keyboard.type('node2');
    await page.getByRole('dialog').getByText('node2', { exact: true }).first().waitFor();
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('Enter');
    await page.waitForURL(/\/nodes\/node2$/);
    await search.waitFor({ state: 'hidden' });
    await page.keyboard.press('?');
    await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor();
  }, 60_000);

  const screens = [
    '/',
    '/?kiosk=1&metric=memoryMiB&view=graph',
    '/drvms',
    '/drvms/aula',
    '/drvms/aula/console',
    '/drvms/aula/files',
    '/drvms/aula/runs',
    '/drvms/new',
    '/templates',
    '/courses/new',
    '/plans',
    '/what-if',
    '/energy',
    '/usage',
    '/usage?by=drvm&span=week',
    '/alerts',
    '/alerts?state=resolved',
    '/alerts/rules',
    '/operations',
    '/activity',
    '/activity?view=audit',
    '/departments',
    '/groups',
    '/settings',
    '/account',
    '/nodes/node1',
  ];
  const auditedScreens = scaled({ ci: screens.filter((_, at) => at % 3 === 0), lab: screens });
  it('has no fault of accessibility on any screen, in both languages and themes, and asks nothing of any other host', async () => {
    const hosts = new Set<string>();
    const faults: object[] = [];
    // The flows above are looked at in English. Of a theme only the contrast depends.
    const context = await browser.newContext({
      locale: 'es-AR',
      colorScheme: 'light',
      // Colours are judged as they are in the end, not on their way from one theme to the other.
      reducedMotion: 'reduce',
      viewport: { width: 1360, height: 900 },
      storageState: await pages.get(supra.name)?.context().storageState(),
    });
    const walk = async (paths: readonly string[]) => {
      const page = await context.newPage();
      page.on('request', (request) => hosts.add(new URL(request.url()).host));
      for (const path of paths) {
        await page.goto(`${stack.url}${path}`);
        await page.getByRole('heading', { level: 1 }).waitFor();
        await hasArrived(page);
        for (const violation of await axeViolations(page)) faults.push({ path, ...violation });
        await page.emulateMedia({ colorScheme: 'dark' });
        for (const violation of await axeViolations(page, ['color-contrast']))
          faults.push({ path, theme: 'dark', ...violation });
        await page.emulateMedia({ colorScheme: 'light' });
      }
    };
    const half = auditedScreens.length / 2;
    await Promise.all([walk(auditedScreens.slice(0, half)), walk(auditedScreens.slice(half))]);
    await context.close();
    expect(faults).toEqual([]);
    expect([...hosts]).toEqual([new URL(stack.url).host]);
  }, 240_000);

  labTest(
    'is found good by Lighthouse',
    async () => {
      const [session] = await pages.get(supra.name)!.context().cookies();
      for (const path of ['/', '/drvms/new']) {
        const cookie = `${session?.name}=${session?.value}`;
        const { scores } = await lighthouse(`${stack.url}${path}`, cookie, [
          'accessibility',
          'best-practices',
        ]);
        expect(scores).toEqual({ accessibility: 100, 'best-practices': 100 });
      }
    },
    240_000,
  );

  it('answers with a slash at the end of an address, too, which reverse proxies add below a path', async () => {
    const { status } = await fetch(`${stack.url}/drvms/`, { redirect: 'manual' });
    expect(status).toBe(200);
  });

  it('needs few scripts for the first look at any screen', async () => {
    const sizes = new Map<string, number>();
    const sizeOf = async (script: string): Promise<number> => {
      const known = sizes.get(script);
      if (known !== undefined) return known;
      const size = gzipSync(await (await fetch(`${stack.url}${script}`)).bytes()).byteLength;
      sizes.set(script, size);
      return size;
    };
    const tooLarge: string[] = [];
    for (const path of screens) {
      const html = await (await fetch(`${stack.url}${path}`)).text();
      const scripts = new Set(
        [...html.matchAll(/<script\b[^>]*\bsrc="(\/_next\/[^"]+\.js[^"]*)"[^>]*>/g)]
          .filter(([tag]) => !/nomodule/i.test(tag))
          .map(([, script]) => script!),
      );
      expect(scripts.size).toBeGreaterThan(0);
      let sum = 0;
      for (const script of scripts) sum += await sizeOf(script);
      console.info(`${path}: ${Math.round(sum / 1024)} KiB of JavaScript, packed`);
      if (sum > FIRST_LOAD_JS_MAX) tooLarge.push(`${path}: ${sum}`);
    }
    expect(tooLarge).toEqual([]);
  }, 60_000);
}
