// Pictures of the portal, on a cluster of its own that looks like a small university (scripts/campus.mjs):
//
//   npm run screenshots                      those of docs/screenshots, anew
//   npm run screenshots -- --all FOLDER      every screen, on a desk and on a phone, light and dark, in English and Spanish
//   … --only PART                            those with this in their name; may be said again
//   … --of URL --as rosa:PASSWORD            of such a cluster that runs already; more people may be said
//
// The pictures of a job and of a notebook need root, and fetch their software from conda-forge.
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { chromium } from 'playwright-core';
import { startStack } from '../test/bench/support/stack.mjs';
import { addLinuxDrvm, fillCampus, NODES } from './campus.mjs';

const root = join(import.meta.dirname, '..');
const { values: options } = parseArgs({
  options: {
    all: { type: 'string' },
    only: { type: 'string', multiple: true },
    of: { type: 'string' },
    as: { type: 'string', multiple: true },
  },
});

const SIZES = { desk: { width: 1360, height: 850 }, phone: { width: 390, height: 844 } };
const LANGUAGES = { en: 'en-GB', es: 'es-AR' };
const THEMES = ['light', 'dark'];

/** As a person does it: with the separator of either language. */
async function typeNumber(field, number) {
  await field.fill('');
  await field.pressSequentially(number);
}

/** The first use installs JupyterLab. */
const INSTALL = { timeout: 600_000 };
const CELL = `import numpy as np, matplotlib.pyplot as plt
random, p = np.random.default_rng(1), [np.full(12, 0.5)]
for generation in range(200): p.append(random.binomial(200, p[-1]) / 200)
plt.figure(figsize=(9, 3.6)); plt.plot(p, linewidth=1)
plt.title("Genetic drift in 12 populations"); plt.xlabel("generation"); plt.ylabel("allele frequency");`;

async function computeInNotebook(page) {
  await page.locator('.jp-LauncherCard[data-category=Notebook]').first().click(INSTALL);
  await page.getByText('| Idle').waitFor(INSTALL);
  await page.locator('.jp-Cell .cm-content').last().fill(CELL);
  await page.keyboard.press('Shift+Enter');
  await page.locator('.jp-OutputArea-output img').waitFor(INSTALL);
  // JupyterLab asks once whether to fetch its news.
  const decline = page.getByRole('button', { name: 'No', exact: true });
  if (await decline.isVisible()) await decline.click();
  await decline.waitFor({ state: 'detached' });
}

/** Each screen: its address, and what is done there first. Names are those of the messages, in any language. */
const SCREENS = {
  cluster: { path: '/' },
  'cluster-graph': { path: '/?view=graph' },
  'add-node': {
    path: '/',
    async act(page, say) {
      await page.getByRole('button', { name: say('cluster.addNode') }).click();
      await page.getByRole('dialog').getByText('drvs-agent join').waitFor();
    },
  },
  drvms: { path: '/drvms' },
  drvm: { path: '/drvms/galaxias' },
  migrate: {
    path: '/drvms/galaxias',
    async act(page, say) {
      await page.locator('tr[data-pid]').first().getByRole('button').nth(1).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByText(say('migrate.target')).waitFor();
      await dialog.locator('[role=radio]:not([disabled])').first().click();
    },
  },
  resize: {
    path: '/drvms/galaxias',
    async act(page, say) {
      await page.getByRole('button', { name: say('drvm.actions') }).click();
      await page.getByRole('menuitem', { name: say('drvm.resize') }).click();
      const dialog = page.getByRole('dialog');
      await typeNumber(dialog.getByLabel(say('resize.cpu'), { exact: true }), '0.6');
      await dialog
        .getByRole('region', { name: say('resize.preview') })
        .getByRole('listitem')
        .first()
        .waitFor();
    },
  },
  console: {
    path: '/drvms/galaxias/console',
    async act(page, say) {
      await page.getByRole('button', { name: say('console.open') }).click();
      await page.locator('[role=status][data-state=live]').waitFor();
      const rows = page.locator('.xterm-rows');
      const prompt = rows.getByText(/\$\s*$/).last();
      await prompt.waitFor();
      for (const line of ['nodes', 'ps', 'seq 1 30000 | on node2 grep 77 | on node3 wc -l']) {
        await page.keyboard.type(`${line}\n`);
        await rows.getByText(line).first().waitFor();
        await prompt.waitFor();
      }
    },
    async undo(page, say) {
      await page.getByRole('button', { name: say('console.hangUp') }).click();
      await page.locator('[role=status][data-state=live]').waitFor({ state: 'detached' });
    },
  },
  files: { path: '/drvms/galaxias/files' },
  'drvm-settings': {
    path: '/drvms/galaxias',
    async act(page, say) {
      await page.getByRole('button', { name: say('drvm.actions') }).click();
      await page.getByRole('menuitem', { name: say('drvm.settings') }).click();
      await page.getByRole('dialog').getByRole('textbox').first().waitFor();
    },
  },
  'new-drvm': {
    path: '/drvms/new',
    async act(page, say) {
      await page.getByRole('textbox', { name: say('newDrvm.name'), exact: true }).fill('particulas');
      await typeNumber(page.getByRole('textbox', { name: say('newDrvm.cpu'), exact: true }), '0.2');
      await page
        .getByRole('row', { name: /^node\d/ })
        .first()
        .waitFor();
    },
  },
  plan: {
    path: '/plans?kind=drain&node=node2',
    async act(page, say) {
      await page.getByRole('button', { name: say('plans.make') }).click();
      await page.getByRole('region', { name: say('plans.plan'), exact: true }).waitFor();
    },
  },
  'what-if': {
    path: '/what-if',
    async act(page, say) {
      await page.getByRole('combobox', { name: say('whatIf.removeNodes') }).click();
      await page.getByRole('listbox').getByRole('option', { name: 'node3' }).click();
      await page.getByLabel(say('whatIf.addNodes')).fill('1');
      await page.getByRole('button', { name: say('whatIf.ask') }).click();
      await page.getByRole('region', { name: say('whatIf.result') }).waitFor();
    },
  },
  energy: { path: '/energy' },
  usage: { path: '/usage' },
  alerts: { path: '/alerts' },
  'alert-rules': { path: '/alerts/rules' },
  operations: { path: '/operations' },
  activity: { path: '/activity' },
  audit: { path: '/activity?view=audit' },
  departments: { path: '/departments' },
  templates: { path: '/templates' },
  'new-course': { path: '/courses/new' },
  'quota-request': {
    path: '/departments',
    async act(page, say) {
      await page.getByRole('button', { name: say('quotaRequests.answerTitle', 'quimica') }).click();
      await page.getByRole('dialog').getByRole('textbox').first().waitFor();
    },
  },
  person: {
    path: '/departments',
    async act(page, say) {
      await page.getByRole('button', { name: say('departments.createUser') }).click();
      await page.getByRole('dialog').getByRole('textbox').first().waitFor();
    },
  },
  settings: { path: '/settings' },
  account: { path: '/account' },
  node: { path: '/nodes/node2' },
  'node-off': { path: '/nodes/node5' },
  department: { path: '/', as: 'ana' },
  'first-steps': { path: '/', as: 'lucia' },
  job: {
    path: '/drvms/poblaciones/jobs/1',
    as: 'elena',
    act: (page) => page.getByTestId('output').getByText('N=800').waitFor(),
    isWhole: true,
  },
  notebook: {
    path: '/open?drvm=poblaciones&application=jupyterlab',
    as: 'elena',
    act: computeInNotebook,
    isApplication: true,
  },
  login: { path: '/login', as: null },
};

/** What docs/screenshots keeps, shown there at half their size. */
const KEPT = [
  'cluster-light-en-desk',
  'cluster-dark-es-phone',
  'cluster-graph-light-en-desk',
  'drvm-light-en-desk',
  'drvm-dark-es-phone',
  'console-dark-en-desk',
  'migrate-light-en-desk',
  'plan-light-en-desk',
  'what-if-light-en-desk',
  'energy-dark-en-desk',
  'quota-request-light-en-desk',
  'first-steps-light-en-desk',
  'job-light-en-desk',
  'notebook-light-en-desk',
];
const KEPT_SCALE = 2;

const words = Object.fromEntries(
  await Promise.all(
    Object.keys(LANGUAGES).map(async (language) => {
      const path = join(root, `apps/portal/src/messages/${language}.json`);
      return [language, JSON.parse(await readFile(path, 'utf8'))];
    }),
  ),
);
/** A message as the portal says it. */
const sayIn = (language) => (key, name) =>
  key
    .split('.')
    .reduce((messages, part) => messages[part], words[language])
    .replace('{name}', name);

const folder = options.all ?? join(root, 'docs/screenshots');
const isWanted = (name) =>
  (options.all !== undefined || KEPT.includes(name)) &&
  (options.only === undefined || options.only.some((part) => name.includes(part)));

const isLinuxWanted = Object.entries(SCREENS)
  .filter(([, { as }]) => as === 'elena')
  .flatMap(([screen]) => THEMES.map((theme) => `${screen}-${theme}`))
  .flatMap((name) => Object.keys(LANGUAGES).map((language) => `${name}-${language}`))
  .some((name) => Object.keys(SIZES).some((size) => isWanted(`${name}-${size}`)));

/** As WebP, which the browser writes and Playwright has no word for. */
async function pictureOf(page, isWhole) {
  const session = await page.context().newCDPSession(page);
  const sizeOf = async () => (await session.send('Page.getLayoutMetrics')).cssContentSize;
  let cssContentSize = await sizeOf();
  // Parts that load on demand make the page longer.
  for (let height = 0; height !== cssContentSize.height; cssContentSize = await sizeOf()) {
    height = cssContentSize.height;
    await page.waitForTimeout(1_000);
  }
  const clip = isWhole ? { ...cssContentSize, scale: 1 } : undefined;
  const picture = { format: 'webp', quality: 80, captureBeyondViewport: isWhole, clip };
  return Buffer.from((await session.send('Page.captureScreenshot', picture)).data, 'base64');
}

async function signIn(context, url, name, password) {
  const page = await context.newPage();
  await page.goto(`${url}/login`);
  await page.locator('input[autocomplete=username]').fill(name);
  await page.locator('input[autocomplete=current-password]').fill(password);
  await page.locator('button[type=submit]').click();
  await page.waitForURL((address) => !address.pathname.startsWith('/login'));
  const state = await context.storageState();
  await page.close();
  return state;
}

async function showInTheme(page, theme, say) {
  await page.emulateMedia({ colorScheme: theme });
  // Pages are there before they are live, and before they follow the theme.
  await page.locator(`html[data-mantine-color-scheme=${theme}]`).waitFor();
  await page.waitForLoadState('networkidle');
  await page.getByText(say('live.connecting')).waitFor({ state: 'detached' });
  await page.getByText(say('output.nothingYet')).waitFor({ state: 'detached' });
}

async function take(browser, url, people) {
  const sessions = new Map([[null, undefined]]);
  for (const [size, viewport] of Object.entries(SIZES)) {
    for (const [language, locale] of Object.entries(LANGUAGES)) {
      for (const [screen, steps] of Object.entries(SCREENS)) {
        const { path, act, undo, as = 'rosa', isWhole = act === undefined, isApplication = false } = steps;
        const names = THEMES.map((theme) => [theme, `${screen}-${theme}-${language}-${size}`]);
        // An application has its own theme and language, so one picture shows it.
        const wanted = names.filter(([, name]) => isWanted(name) && (!isApplication || KEPT.includes(name)));
        if (wanted.length === 0 || !(as === null || as in people)) continue;
        const context = await browser.newContext({
          viewport,
          locale,
          isMobile: size === 'phone',
          deviceScaleFactor: options.all === undefined ? KEPT_SCALE : 1,
          storageState: sessions.get(as),
          reducedMotion: 'reduce',
        });
        if (!sessions.has(as)) sessions.set(as, await signIn(context, url, as, people[as]));
        const page = await context.newPage();
        const say = sayIn(language);
        try {
          await page.goto(`${url}${path}`);
          if (!isApplication) {
            await page.getByRole('heading', { level: 1 }).waitFor();
            await page.locator('.mantine-Skeleton-root').first().waitFor({ state: 'detached' });
          }
          await act?.(page, say);
          for (const [theme, name] of wanted) {
            if (!isApplication) await showInTheme(page, theme, say);
            await writeFile(join(folder, `${name}.webp`), await pictureOf(page, isWhole));
          }
          await undo?.(page, say);
        } catch (error) {
          console.error(`${screen}, ${language}, ${size}: ${error.message}`);
          process.exitCode = 1;
        }
        await context.close();
      }
    }
  }
}

await mkdir(folder, { recursive: true });
const browser = await chromium.launch({
  executablePath: process.env.TEST_CHROMIUM ?? '/usr/bin/chromium',
  args: ['--no-sandbox', '--disable-gpu'],
});
let stack = null;
try {
  if (options.of) {
    await take(browser, options.of, Object.fromEntries(options.as.map((person) => person.split(':'))));
  } else {
    stack = await startStack(NODES, { portal: true });
    await take(browser, stack.url, await fillCampus(stack));
    // It comes last, so that the other pictures need no root.
    if (isLinuxWanted) await take(browser, stack.url, await addLinuxDrvm(stack));
  }
} finally {
  await browser.close();
  await stack?.stop();
}
