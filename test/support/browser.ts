import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';
import { eventually, ROOT } from './stack.js';

/** The Chromium on PATH; its headless shell if there is one, which takes less CPU. TEST_CHROMIUM names another. */
const CHROMIUM =
  process.env.TEST_CHROMIUM ??
  spawnSync('/bin/sh', ['-c', 'command -v chromium-headless-shell || command -v chromium'], {
    encoding: 'utf8',
  }).stdout.trim();
const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
const ARTIFACTS = join(ROOT, 'test/artifacts');

/** For each step in a page, on a machine that runs other tests too. */
const STEP_TIMEOUT_MS = 90_000;

export async function launchBrowser(): Promise<Browser> {
  const browser = await chromium.launch({
    executablePath: CHROMIUM,
    args: [
      '--no-sandbox',
      '--disable-gpu',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      '--no-first-run',
    ],
  });
  return browser.on('context', (context) => context.setDefaultTimeout(STEP_TIMEOUT_MS));
}

/** Controls that the server rendered ignore clicks and lose typed text until React has attached to them. */
export const untilHydrated = (page: Page) =>
  eventually('the page is hydrated', () =>
    page.evaluate(() =>
      [...document.querySelectorAll('button, input')].every((control) =>
        Object.keys(control).some((key) => key.startsWith('__reactProps$')),
      ),
    ),
  );

/** Loads a page of the portal and waits until it takes input. */
export async function visit(page: Page, url: string): Promise<void> {
  await page.goto(url);
  await untilHydrated(page);
}

/** Goes to another screen as the portal's links do, for a third of the CPU time of a load. The page keeps its cache. */
export async function navigate(page: Page, url: string): Promise<void> {
  await page.evaluate(`next.router.push(${JSON.stringify(url)})`);
  await page.waitForURL((address) => address.href === url);
}

/** With TEST_SCREENSHOTS=1 keeps what the page looks like, for a person to look at: `test/artifacts/<name>.png`. */
export async function keepScreenshot(page: Page, name: string): Promise<void> {
  if (!process.env.TEST_SCREENSHOTS) return;
  await mkdir(ARTIFACTS, { recursive: true });
  await page.screenshot({ path: join(ARTIFACTS, `${name}.png`), fullPage: true });
}

export interface AxeViolation {
  id: string;
  help: string;
  nodes: string[];
}

/** WCAG 2.2 A and AA as far as axe-core can tell. @param only these rules */
export async function axeViolations(page: Page, only: readonly string[] = []): Promise<AxeViolation[]> {
  // While the address changes, the page has no title for a moment.
  await page.locator('head > title').first().waitFor({ state: 'attached' });
  // Text that fades in or out, as in a notification, has too little contrast on its way.
  await page.emulateMedia({ reducedMotion: 'reduce' });
  await page.evaluate(() => {
    for (const animation of document.getAnimations())
      if (animation instanceof CSSTransition) animation.finish();
  });
  // By the browser's own debugger: a strict content security policy keeps a script tag out.
  if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(AXE);
  return page.evaluate(async (rules) => {
    interface Axe {
      run(
        options: object,
      ): Promise<{ violations: { id: string; help: string; nodes: { target: string[] }[] }[] }>;
    }
    const { violations } = await (globalThis as unknown as { axe: Axe }).axe.run({
      runOnly: rules.length > 0 ? rules : ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'],
      // Otherwise axe describes every element that passes, too.
      resultTypes: ['violations'],
    });
    return violations.map(({ id, help, nodes }) => ({
      id,
      help,
      nodes: nodes.map((node) => node.target.join(' ')),
    }));
  }, only);
}

export async function signIn(
  context: BrowserContext,
  url: string,
  name: string,
  password: string,
  path = '/',
): Promise<Page> {
  const page = await context.newPage();
  await visit(page, `${url}/login?next=${encodeURIComponent(path)}`);
  await page.locator('input[autocomplete=username]').fill(name);
  await page.locator('input[autocomplete=current-password]').fill(password);
  await page.locator('button[type=submit]').click();
  await page.waitForURL((address) => !address.pathname.endsWith('/login'));
  return page;
}
