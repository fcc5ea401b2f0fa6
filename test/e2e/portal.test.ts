import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { DrvmView, ProcessRow } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { type ProcessSearch, processPage } from '../../apps/api/src/drvms/processes/process-page.js';
import { lighthouse } from '../bench/support/lighthouse.mjs';
import { axeViolations, keepScreenshot, launchBrowser, signIn } from '../support/browser.js';
import { cCompiler, compileC } from '../support/c-program.js';
import { startIdentityProvider } from '../support/identity-provider.js';
import { describeWith, testWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, startStack } from '../support/stack.js';

/**
 * The scripts that a page names, packed. React and the framework are 131 KiB of it; what is loaded when it is wanted
 * (charts, dialogs, the palette, notices) is not counted.
 */
const FIRST_LOAD_JS_MAX = 230 * 1024;

/** Nothing on the page stands for what is still on its way. */
const hasArrived = (page: Page) =>
  page.locator('.mantine-Skeleton-root').first().waitFor({ state: 'detached' });

/** Of the protocol graphql-transport-ws, what the browser sends. */
interface ClientMessage {
  id?: string;
  type: string;
  payload?: { query: string; variables: Omit<ProcessSearch, 'pid'> };
}

interface Person {
  name: string;
  password: string;
}

describeWith('chromium')('the portal, in a real browser on the real stack', () => {
  let stack: Stack;
  let browser: Browser;
  let supra: Person;
  let member: Person;
  let stranger: Person;
  /** One page for each person, who signs in once: what was loaded once is not loaded again. */
  const pages = new Map<string, Page>();

  const open = async (person: Person, path = '/'): Promise<Page> => {
    const known = pages.get(person.name);
    if (known) {
      await known.goto(`${stack.url}${path}`);
      return known;
    }
    const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 1360, height: 900 } });
    const page = await signIn(context, stack.url, person.name, person.password, path);
    pages.set(person.name, page);
    return page;
  };
  const create = async <T>(what: string, body: object): Promise<T> => {
    const answer = await stack.rest<T>('POST', what, body);
    if (answer.status !== 201) throw new Error(`POST ${what}: ${JSON.stringify(answer.body)}`);
    return answer.body;
  };
  const aula = async () => (await stack.rest<DrvmView>('GET', 'drvms/aula')).body;
  const processes = async () =>
    (await stack.rest<{ items: ProcessRow[] }>('GET', 'drvms/aula/processes')).body.items;

  beforeAll(async () => {
    browser = await launchBrowser();
    stack = await startStack();
    await create('tenants', { name: 'quimica', quota: { cpu: 4, memoryMiB: 4096, diskGiB: 20 } });
    const user = async (name: string, role: string, tenant?: string): Promise<Person> => {
      const { password } = await create<{ password: string }>('users', { name, role, tenant });
      return { name, password };
    };
    supra = await user('supra', 'supra-admin');
    member = await user('marta', 'member', 'demo');
    stranger = await user('carlos', 'tenant-admin', 'quimica');
    // It takes a while to fire, which the other tests do not wait for.
    await create('alert-rules', {
      name: 'always',
      metric: 'node.memory',
      comparison: 'below',
      threshold: 101,
    });
  }, 300_000);
  // A page that stays open goes on following the cluster.
  afterEach(async () => {
    for (const page of pages.values()) await page.goto('about:blank');
  });
  afterAll(async () => {
    await browser?.close();
    await stack?.stop();
  }, 60_000);

  it('asks who one is, and says so when it is wrong', async () => {
    const page = await browser.newPage({ locale: 'en-GB' });
    await page.goto(`${stack.url}/drvms`);
    await page.waitForURL(/\/login\?next=/);
    await page.locator('input[autocomplete=username]').fill('supra');
    await page.locator('input[autocomplete=current-password]').fill('not it');
    await page.locator('button[type=submit]').click();
    await page.getByText('User name or password is wrong.').waitFor();
    await page.locator('input[autocomplete=current-password]').fill(supra.password);
    await page.locator('button[type=submit]').click();
    await page.waitForURL(/\/drvms$/);
    pages.set(supra.name, page);
    await page.setViewportSize({ width: 1360, height: 900 });
  }, 60_000);

  it('shows the cluster: nodes, what they have, which DRVM holds what', async () => {
    const page = await open(supra);
    for (const node of ['node1', 'node2', 'node3'])
      await page.getByRole('link', { name: node, exact: true }).waitFor();
    await page.getByRole('link', { name: /aula on node2: 0.2 vCPU/ }).waitFor();
    await page.getByText('live', { exact: true }).waitFor();
    await keepScreenshot(page, 'cluster-light-en');
    await page.getByText('Graph', { exact: true }).click();
    await page
      .getByRole('region', { name: 'DRVMs and the nodes that serve them' })
      .getByRole('link', { name: /^aula/ })
      .waitFor();
    await page.waitForURL(/view=graph/);
    await keepScreenshot(page, 'cluster-graph-light-en');
    await page.getByText('Map', { exact: true }).click();
    await page.waitForURL(({ search }) => !search.includes('view'));
    expect(await axeViolations(page)).toEqual([]);

    // Before this stack was there; and a moment ago.
    await page.getByRole('slider', { name: 'Time shown' }).press('Home');
    await page.getByText('Nothing was measured then').waitFor();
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
    await page.getByRole('status').getByText('as it was').waitFor();
    await page.getByRole('link', { name: /aula on node2: 0.2 vCPU/ }).waitFor();
    expect(await page.getByText('live', { exact: true }).count()).toBe(0);
    expect(await axeViolations(page)).toEqual([]);
  }, 60_000);

  it("shows the demo program's output growing, and migrates it by its button", async () => {
    const page = await open(supra);
    await page.getByRole('link', { name: 'aula', exact: true }).click();
    const output = page.getByTestId('output');
    await eventually('the output grows', async () => {
      const first = (await output.textContent()) ?? '';
      await page.waitForTimeout(500);
      const second = (await output.textContent()) ?? '';
      return first.length > 60 && second.length > first.length && second.startsWith(first.slice(0, 40));
    });
    await keepScreenshot(page, 'drvm-light-en');
    expect(await axeViolations(page)).toEqual([]);

    const [demo] = await processes();
    const target = ['node1', 'node2', 'node3'].find((name) => name !== demo?.node)!;
    await page.getByRole('button', { name: `Migrate process ${demo?.pid}` }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByRole('radio', { name: target }).click();
    await dialog.getByRole('button', { name: 'Migrate', exact: true }).click();
    await dialog
      .getByText(new RegExp(`Moved from ${demo?.node} to ${target}: .* sent, paused for`))
      .waitFor();
    await keepScreenshot(page, 'migrated-light-en');
    const row = page.locator(`tr[data-pid="${demo?.pid}"]`);
    await row.getByText(target, { exact: true }).waitFor();
    await dialog.getByRole('button', { name: `Move it back to ${demo?.node}` }).click();
    await row.getByText(demo!.node, { exact: true }).waitFor();
    await dialog.getByText(new RegExp(`Moved from ${target} to ${demo?.node}`)).waitFor();
    await dialog.getByRole('button', { name: 'Close' }).last().click();

    // Dragged, it is asked about in the same dialog; and so by its key.
    await row.dragTo(page.locator(`[data-node="${target}"]`));
    await dialog.getByRole('radio', { name: target }).waitFor();
    expect(await dialog.getByRole('radio', { name: target }).isChecked()).toBe(true);
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    await dialog.waitFor({ state: 'hidden' });
    await row.getByRole('button', { name: /primes/ }).focus();
    await page.keyboard.press('m');
    await dialog.getByText(`Migrate process ${demo?.pid} from ${demo?.node}`).waitFor();
    await page.keyboard.press('Escape');
    const after = ((await output.textContent()) ?? '').length;
    await eventually('it prints on', async () => ((await output.textContent()) ?? '').length > after);
  }, 90_000);

  it('finds its way among ten thousand processes', async () => {
    const rows = Array.from({ length: 10_001 }, (_, at) => ({
      pid: at + 1,
      node: `node${(at % 3) + 1}`,
      state: 'waiting',
      cpuMs: at === 7_776 ? 90_000 : 4,
      memoryBytes: 65_536,
      command: at === 0 ? '/bin/crowd' : `worker ${at}`,
    }));
    const context = await browser.newContext({
      locale: 'en-GB',
      viewport: { width: 1360, height: 900 },
      storageState: await (await open(supra)).context().storageState(),
    });
    const page = await context.newPage();
    // All is as ever but for the processes, which the API's own function looks up among these.
    await page.routeWebSocket(/\/graphql$/, (socket) => {
      const server = socket.connectToServer();
      socket.onMessage((message) => {
        const { id, type, payload } = JSON.parse(String(message)) as ClientMessage;
        if (type !== 'subscribe' || !payload?.query.includes('processPage')) return server.send(message);
        const data = { processPage: processPage(rows, { ...payload.variables, pid: null }) };
        socket.send(JSON.stringify({ id, type: 'next', payload: { data } }));
      });
    });
    await page.goto(`${stack.url}/drvms/aula`);
    const shown = page.locator('tr[data-pid]');
    await page.getByText('1–25 of 10,001').waitFor();
    expect(await shown.count()).toBe(25);
    expect(await axeViolations(page)).toEqual([]);
    await keepScreenshot(page, 'crowd-light-en');

    await page.getByRole('button', { name: 'Next' }).click();
    await page.getByText('26–50 of 10,001').waitFor();
    expect(await shown.first().getAttribute('data-pid')).toBe('26');
    await page.getByRole('combobox', { name: 'Sorted by' }).selectOption('CPU time');
    await page.locator('tr[data-pid="7777"]').waitFor();
    expect(await shown.first().getAttribute('data-pid')).toBe('7777');
    await page.getByRole('searchbox').fill('worker 999');
    await page.getByText('1–11 of 11').waitFor();
    await page.getByRole('searchbox').fill('nothing like it');
    await page.getByText('No process has these words.').waitFor();
    await context.close();
  }, 60_000);

  it('moves several processes at once, after a look at what it takes, and back', async () => {
    const { pid } = await create<{ pid: number }>('drvms/aula/processes', {
      program: '/bin/primes',
      node: 'node2',
    });
    const page = await open(member, '/drvms/aula');
    const here = (await processes()).filter(({ state }) => state !== 'zombie');
    for (const each of here) await page.getByLabel(`Choose process ${each.pid}`, { exact: true }).check();
    await page.getByRole('button', { name: `Migrate ${here.length} processes` }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByRole('radio', { name: 'node2' }).click();
    await dialog.getByText(`Process ${pid} is there already`).waitFor();
    expect(await dialog.getByRole('button', { name: 'Migrate' }).isDisabled()).toBe(true);
    await dialog.getByRole('radio', { name: 'node3' }).click();
    await dialog.getByText(/^About .* would move, with a pause of/).waitFor();
    await dialog.getByRole('button', { name: 'Migrate' }).click();
    const nodes = async () => new Set((await processes()).map(({ node }) => node));
    await eventually('all are there', async () => [...(await nodes())].join() === 'node3');
    await dialog.getByRole('button', { name: 'Move all back' }).click();
    await eventually('they are apart again', async () => (await nodes()).size === 2);
    await stack.rest('POST', `drvms/aula/processes/${pid}/kill`, { signal: 'SIGKILL' });
  }, 90_000);

  it('runs a program and shows its end', async () => {
    const page = await open(member, '/drvms/aula');
    await page.getByRole('button', { name: 'Run a program' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Program').fill('/bin/hello');
    await dialog.getByRole('button', { name: 'Run a program' }).click();
    await page.getByText('exit code 0').waitFor();
  }, 60_000);

  it('shows progress while a program loads', async () => {
    const page = await open(member, '/drvms/aula');
    const loaded = Promise.withResolvers<void>();
    await page.route('**/graphql', async (route) => {
      if (route.request().postData()?.includes('runProgram')) await loaded.promise;
      await route.continue();
    });
    await page.getByRole('button', { name: 'Run a program' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Program').fill('/bin/hello');
    await dialog.getByRole('button', { name: 'Run a program' }).click();
    expect(await dialog.getByRole('timer').textContent()).toMatch(/Loading the program: \d+ s/);
    await keepScreenshot(page, 'run-loading');
    loaded.resolve();
    await page.getByText('exit code 0').waitFor();
    await page.unrouteAll({ behavior: 'wait' });
  }, 60_000);

  it('takes files in, shows them, gives them out, and runs a program that came so', async () => {
    const page = await open(member, '/drvms/aula');
    await page.getByRole('link', { name: 'Files' }).click();
    await page.getByRole('button', { name: 'New folder' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Name').fill('día 1');
    await dialog.getByRole('button', { name: 'Make it' }).click();
    await page.getByRole('button', { name: 'día 1', exact: true }).click();
    await page.getByText('This folder is empty').waitFor();

    const hello = await readFile(join(ROOT, 'libs/dvos/dist/guest/hello.wasm'));
    const files = [
      { name: 'mío.wasm', mimeType: 'application/wasm', buffer: hello },
      { name: 'notas.txt', mimeType: 'text/plain', buffer: Buffer.from('primero\n') },
    ];
    const upload = page.locator('input[type=file]');
    await upload.setInputFiles(files);
    const link = page.getByRole('link', { name: 'notas.txt' });
    await link.waitFor();
    await page.getByRole('link', { name: 'mío.wasm' }).waitFor();
    expect(await axeViolations(page)).toEqual([]);
    await keepScreenshot(page, 'files-light-en');
    const textOf = async () => {
      const [download] = await Promise.all([page.waitForEvent('download'), link.click()]);
      return readFile(await download.path(), 'utf8');
    };
    expect(await textOf()).toBe('primero\n');

    await upload.setInputFiles({ ...files[1]!, buffer: Buffer.from('segundo\n') });
    await dialog.getByText('Replace notas.txt?').waitFor();
    await dialog.getByRole('button', { name: 'Replace' }).click();
    await eventually('it is the new one', async () => (await textOf()) === 'segundo\n');

    await page.getByRole('button', { name: 'Actions for mío.wasm' }).click();
    await page.getByRole('menuitem', { name: 'Rename' }).click();
    await dialog.getByLabel('Name').fill('saludo.wasm');
    await dialog.getByRole('button', { name: 'Rename' }).click();
    await page.getByRole('link', { name: 'saludo.wasm' }).waitFor();
    const { body } = await stack.rest<{ pid: number }>('POST', 'drvms/aula/processes', {
      program: '/día 1/saludo.wasm',
    });
    await eventually('it greets', async () => /Hello/.test(await stack.printed('aula', body.pid)));

    await page
      .getByRole('navigation', { name: 'Folders above' })
      .getByRole('button', { name: 'All' })
      .click();
    await page.getByRole('button', { name: 'Actions for día 1' }).click();
    await page.getByRole('menuitem', { name: 'Delete' }).click();
    await dialog.getByRole('button', { name: 'Delete' }).click();
    await page.getByRole('button', { name: 'día 1', exact: true }).waitFor({ state: 'detached' });
  }, 90_000);

  it('keeps the output of a program that has ended, also after a reload', async () => {
    const page = await open(member, '/drvms/aula');
    await page.getByRole('button', { name: 'Run a program' }).click();
    await page.getByRole('dialog').getByLabel('Program').fill('/bin/hello');
    await page.getByRole('dialog').getByRole('button', { name: 'Run a program' }).click();
    for (const _load of [1, 2]) {
      await page.getByText('exit code 0').waitFor();
      await page.getByRole('button', { name: /hello/, pressed: true }).waitFor();
      expect((await page.getByTestId('output').textContent())!.match(/Hello/g)).toHaveLength(1);
      await page.reload();
    }
  }, 90_000);

  testWith('clang')(
    'shows the output of a program that ended earlier, with colours and overwritten lines',
    async () => {
      const program = join(stack.data, '../colours.wasm');
      await compileC((await cCompiler())!, join(ROOT, 'test/e2e/programs/colours.c'), program);
      expect(await stack.drvs('run', 'aula', program)).toMatchObject({ code: 0 });
      expect((await stack.drvs('ps', 'aula', '--ended')).stdout).toMatch(/exit 0 .* colours/);
      const page = await open(member, '/drvms/aula');
      await page.getByRole('button', { name: /colours/ }).click();
      await page.getByText('exit code 0').waitFor();
      expect(await page.getByTestId('output').textContent()).toBe('año π ROJO\n100%\nok\n');
      expect(await page.getByText('ROJO').getAttribute('style')).toContain('rgb(255, 107, 107)');
      expect(await axeViolations(page)).toEqual([]);
      await keepScreenshot(page, 'ended-output');
    },
    90_000,
  );

  it('says that the API is away, keeps what was typed, and goes on when it is back', async () => {
    const page = await open(member, '/drvms/aula');
    await page.getByRole('button', { name: 'Run a program' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Program').fill('/bin/hello');
    const lines = async () => (await page.getByTestId('output').textContent())!.split('\n');
    await eventually('the demo program has printed', async () => (await lines()).length > 3);
    const before = (await lines()).length;
    const api = (await stack.parts()).find(({ name }) => name === 'api');
    process.kill(api!.pid!, 'SIGKILL');
    const run = dialog.getByRole('button', { name: 'Run a program' });
    await run.click();
    await dialog.getByText('The API does not answer').waitFor();
    expect(await dialog.getByLabel('Program').inputValue()).toBe('/bin/hello');
    // Behind the dialog all goes on where it was, without a line lost or told twice.
    const after = await eventually('more is printed', async () => {
      const now = await lines();
      return now.length > before + 1 && now;
    });
    expect(new Set(after).size).toBe(after.length);
    await run.click();
    await page.getByText('exit code 0').waitFor();
  }, 90_000);

  it('joins a console, which goes on as it was after the page was left', async () => {
    await stack.rest('POST', 'drvms/aula/consoles', { command: ['/bin/cat'] });
    const page = await open(member, '/drvms/aula');
    await page.getByRole('link', { name: 'Consoles' }).click();
    const join = async () => {
      await page.getByRole('tab', { name: /cat/ }).click();
      await page.locator('[role=status][data-state=live]').waitFor();
    };
    const screen = page.locator('.xterm-rows');
    const shows = (text: string) => screen.getByText(text).first().waitFor();
    await join();
    await page.keyboard.type('buen día\n');
    await shows('buen día');
    await keepScreenshot(page, 'console-light-en');

    await page.reload();
    await join();
    await shows('buen día');
    const paste = () =>
      page.evaluate(`{
        const clipboardData = new DataTransfer();
        clipboardData.setData('text/plain', 'first\\nsecond\\n');
        const event = new ClipboardEvent('paste', { clipboardData, bubbles: true, cancelable: true });
        document.querySelector('.xterm-helper-textarea').dispatchEvent(event);
      }`);
    const dialog = page.getByRole('dialog');
    await paste();
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    await dialog.waitFor({ state: 'hidden' });
    await paste();
    await dialog.getByText('Paste 2 lines that will run at once?').waitFor();
    await dialog.getByRole('button', { name: 'Paste' }).click();
    await shows('second');
    await page.getByRole('switch', { name: 'For screen readers' }).click();
    expect(await axeViolations(page)).toEqual([]);
    await page.emulateMedia({ colorScheme: 'dark' });
    await keepScreenshot(page, 'console-dark-en');
    await page.emulateMedia({ colorScheme: null });
    await page.getByRole('button', { name: 'Hang up' }).click();
    await page.locator('[role=status][data-state=ended]').waitFor();
  }, 90_000);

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

  it("shows a department's user nothing of another department", async () => {
    const page = await open(stranger, '/drvms');
    await page.getByText('No DRVM yet').waitFor();
    await page.goto(`${stack.url}/drvms/aula`);
    await page.getByText('There is no DRVM aula that you may see').waitFor();
    await page.goto(`${stack.url}/`);
    await page.getByRole('heading', { name: 'Cluster' }).waitFor();
    expect(await page.content()).not.toContain('aula');
  }, 60_000);

  it('plans the draining of a node, carries it out, and tells of it', async () => {
    const page = await open(supra, '/plans');
    const [demo] = await processes();
    const node = demo!.node;
    await page.getByText('Drain', { exact: true }).click();
    await page.getByRole('combobox', { name: 'Node' }).selectOption(node);
    await page.getByRole('button', { name: 'Make the plan' }).click();
    const plan = page.getByRole('region', { name: 'Plan' });
    await plan.getByText(`Close ${node} to what is new`).waitFor();
    await plan
      .getByText(new RegExp(`Move process ${demo?.pid} of aula|Move what aula holds`))
      .first()
      .waitFor();
    await keepScreenshot(page, 'plan-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await plan.getByRole('button', { name: /Carry out/ }).click();
    await plan.locator('[role=status][data-state=succeeded]').waitFor({ timeout: 60_000 });
    await plan.getByRole('button', { name: 'Plan the way back' }).click();
    await plan.getByText('Undo', { exact: false }).first().waitFor();
    await page.getByRole('button', { name: /^(Operations|\d+ operations? goe?s? on)$/ }).click();
    const drawer = page.getByRole('dialog', { name: 'Operations' });
    await drawer.getByText('Carry out a plan').first().waitFor();
    await keepScreenshot(page, 'operations-drawer-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await page.keyboard.press('Escape');
    await page.goto(`${stack.url}/activity?q=${node}`);
    await page
      .getByRole('row', { name: new RegExp(node) })
      .first()
      .waitFor();
    await keepScreenshot(page, 'activity-light-en');
    await stack.rest('POST', `nodes/${node}/restore`, { mode: 'stay' });
  }, 120_000);

  it('shows what would be with other nodes, and leads to the plan', async () => {
    const page = await open(supra, '/what-if');
    await page.getByRole('combobox', { name: 'Without these nodes' }).click();
    const removed = page.getByRole('listbox', { name: 'Without these nodes' });
    await removed.getByRole('option', { name: 'node3' }).click();
    await page.getByLabel('Nodes more').fill('1');
    await page.getByRole('button', { name: 'Show me' }).click();
    const result = page.getByRole('region', { name: 'What would be' });
    await result.getByRole('row', { name: /^node3 gone/ }).waitFor();
    await result.getByRole('row', { name: /^new-node-1 new/ }).waitFor();
    await keepScreenshot(page, 'what-if-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await result.getByRole('link', { name: 'Plan: Drain · node3' }).click();
    await page.waitForURL(/\/plans\?kind=drain&node=node3$/);
  }, 60_000);

  it('maintains nodes one after another, and shows how it goes', async () => {
    const page = await open(supra, '/plans');
    await page.getByRole('button', { name: 'Maintain nodes…' }).click();
    const dialog = page.getByRole('dialog');
    const begin = dialog.getByRole('button', { name: /^Begin/ });
    expect(await begin.isDisabled()).toBe(true);
    await dialog.getByRole('checkbox', { name: 'node2' }).check();
    await dialog.getByRole('radio', { name: 'Give it back at once' }).check();
    expect(await axeViolations(page)).toEqual([]);
    await begin.click();
    await dialog.locator('[role=status][data-state=succeeded]').waitFor({ timeout: 90_000 });
  }, 120_000);

  it('drains a node by its button, and brings back what left it', async () => {
    const page = await open(supra, '/nodes/node2');
    const dialog = page.getByRole('dialog');
    const done = dialog.locator('[role=status][data-state=succeeded]');
    await page.getByRole('button', { name: 'Drain' }).click();
    await dialog.getByText('node2 is closed to what is new').waitFor();
    await dialog.getByRole('button', { name: 'Drain' }).click();
    await done.waitFor({ timeout: 90_000 });
    await keepScreenshot(page, 'node-drained-light-en');
    await dialog.getByRole('button', { name: 'Close' }).last().click();
    await page.getByRole('button', { name: 'Restore' }).click();
    await dialog.getByRole('radio', { name: 'Comes back' }).check();
    await dialog.getByRole('button', { name: 'Restore' }).click();
    await done.waitFor({ timeout: 90_000 });
    await dialog.getByRole('button', { name: 'Close' }).last().click();
    await page.getByRole('button', { name: 'Drain' }).waitFor();
    await page.getByRole('button', { name: 'Power off' }).click();
    await dialog.getByText('It is not drained').waitFor();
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
    await dialog.getByRole('region', { name: 'What would happen' }).getByRole('listitem').first().waitFor();
    await keepScreenshot(page, 'resize-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await resize.click();
    await dialog.locator('[role=status][data-state=succeeded]').waitFor({ timeout: 90_000 });
    await dialog.getByRole('button', { name: 'Close' }).last().click();
    const { nodes } = await stack.json<{ nodes: { cpu: number }[] }>('drvm', 'show', 'aula');
    expect(nodes.reduce((sum, { cpu }) => sum + cpu, 0)).toBeCloseTo(0.75);
    await page.getByRole('img', { name: /^CPU used.* over the last hour/ }).waitFor();
    // The remaining tests need its row, but not its load.
    const stopped = await stack.rest('POST', 'drvms/aula/processes/1/kill', { signal: 'SIGSTOP' });
    expect(stopped.status).toBeLessThan(300);
  }, 150_000);

  it('says where a DRVM may be and until when, and brings it where it may be', async () => {
    const page = await open(supra, '/drvms/aula');
    await page.getByRole('button', { name: 'Actions', exact: true }).click();
    await page.getByRole('menuitem', { name: 'Settings…' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByText('It has no end.').waitFor();
    await dialog.getByRole('button', { name: 'End it then' }).click();
    await dialog.getByText(/It ends on .* its files are kept/).waitFor();
    await dialog.getByRole('button', { name: 'Without an end' }).click();
    await dialog.getByText('It has no end.').waitFor();
    const keep = dialog.getByRole('button', { name: 'Keep the rules' });
    await dialog.getByLabel('Nodes with', { exact: true }).fill('golden');
    // Another administrator was faster: nothing of that is lost, and nothing that was typed.
    const others = await stack.graphql(
      `mutation { setDrvmRules(drvm: "${(await aula()).id}", rules: { forbid: ["slow"] }) { generation } }`,
    );
    expect(others.errors).toBeUndefined();
    await keep.click();
    await dialog.getByText(/and you read/).waitFor();
    await eventually('it shows both', async () => {
      const fields = ['Nodes with', 'Nodes without'].map((name) => dialog.getByLabel(name, { exact: true }));
      const [required, forbidden] = await Promise.all(fields.map((field) => field.inputValue()));
      return required === 'golden' && forbidden === 'slow';
    });
    await keep.click();
    await dialog.getByText('It is where these rules do not let it be').waitFor();
    expect(await axeViolations(page)).toEqual([]);
    await keepScreenshot(page, 'drvm-settings-light-en');
    await dialog.getByRole('button', { name: 'Bring it where it may be' }).click();
    await dialog.getByRole('alert').last().waitFor();
    await dialog.getByLabel('Nodes with', { exact: true }).fill('');
    await dialog.getByLabel('Nodes without', { exact: true }).fill('');
    await dialog.getByRole('button', { name: 'Keep the rules' }).click();
    await dialog.getByText('It is where these rules do not let it be').waitFor({ state: 'detached' });
  }, 60_000);

  it('changes what the planners go by, and says what contradicts itself', async () => {
    const page = await open(supra, '/energy');
    await page.getByRole('heading', { name: 'What the planners go by' }).waitFor();
    await page.getByRole('radiogroup', { name: 'Consolidate' }).getByText('Off', { exact: true }).click();
    await page.getByLabel('Nodes are filled up to').fill('95');
    await page.getByRole('button', { name: 'Save' }).click();
    await page.getByText(/the policy contradicts itself/).waitFor();
    expect(await page.getByLabel('Nodes are filled up to').inputValue()).toBe('95 %');
    await page.getByLabel('Nodes are filled up to').fill('70');
    await page.getByRole('button', { name: 'Save' }).click();
    await page.getByText('The planners go by this now').waitFor();
    await page.getByText('Last changed by').waitFor();
    await keepScreenshot(page, 'energy-light-en');
  }, 60_000);

  it('tells of an alert in the header, and keeps it quiet when told', async () => {
    const page = await open(supra);
    const bell = page.getByRole('link', { name: /^[1-9]\d* alerts? (is|are) firing$/ });
    await bell.waitFor({ timeout: 60_000 });
    await bell.click();
    await page
      .getByRole('row', { name: /always/ })
      .first()
      .waitFor();
    await keepScreenshot(page, 'alerts-light-en');
    await page.getByRole('button', { name: /^Silence always · node\/node1/ }).click();
    await page.getByRole('menuitem', { name: 'for an hour' }).click();
    await page.getByRole('button', { name: /^Be told again of always · node\/node1/ }).waitFor();
  }, 120_000);

  it('shows usage, which may be taken along as CSV', async () => {
    const page = await open(supra, '/usage');
    await page.getByRole('row', { name: /^demo/ }).waitFor();
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'Export as CSV' }).click(),
    ]);
    expect(download.suggestedFilename()).toBe('usage-tenant-month.csv');
    expect(await readFile(await download.path(), 'utf8')).toMatch(/demo/);
  }, 60_000);

  it('adds a department and a person, whose password is shown once', async () => {
    const page = await open(supra, '/departments');
    await page.getByRole('button', { name: 'Create a department' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Name').fill('Not a name!');
    await dialog.getByRole('button', { name: 'Create a department' }).click();
    await dialog.getByRole('alert').waitFor();
    await dialog.getByRole('textbox', { name: 'Name' }).fill('historia');
    await dialog.getByLabel('vCPU').fill('2');
    await dialog.getByRole('button', { name: 'Create a department' }).click();
    await page.getByRole('row', { name: /^historia/ }).waitFor();
    await page.getByRole('button', { name: 'Add a person' }).click();
    await dialog.getByLabel('Name').fill('hector');
    await dialog.getByRole('combobox', { name: 'Department' }).click();
    await page.getByRole('option', { name: 'historia' }).click();
    await dialog.getByRole('button', { name: 'Add a person' }).click();
    const password = (await dialog.getByTestId('secret').textContent()) ?? '';
    await keepScreenshot(page, 'departments-light-en');
    await dialog.getByRole('button', { name: 'Done' }).click();
    const his = await stack.rest<{ user: object }>('POST', 'auth/login', { name: 'hector', password });
    expect(his.body.user).toMatchObject({ tenant: 'historia' });
  }, 60_000);

  it('changes what a department and its people may, and lets them go', async () => {
    await create('tenants', { name: 'musica' });
    await create('users', { name: 'clara', role: 'member', tenant: 'musica' });
    const page = await open(supra, '/departments');
    const dialog = page.getByRole('dialog');
    const choose = async (name: string, action: string) => {
      await page.getByRole('button', { name: `What may be done with ${name}` }).click();
      await page.getByRole('menuitem', { name: action }).click();
    };
    await choose('musica', 'Change the quota');
    await dialog.getByLabel('vCPU').fill('3');
    await dialog.getByRole('button', { name: 'Change the quota' }).click();
    await page.getByRole('row', { name: /^musica.*0 \/ 3 vCPU/ }).waitFor();

    await choose('clara', 'Change the role');
    await dialog.getByRole('combobox', { name: 'Role' }).click();
    await page.getByRole('option', { name: 'Auditor' }).click();
    await dialog.getByRole('button', { name: 'Change the role' }).click();
    await page.getByRole('row', { name: /^clara musica Auditor/ }).waitFor();

    await choose('clara', 'New password');
    await dialog.getByRole('button', { name: 'New password' }).click();
    const password = (await dialog.getByTestId('secret').textContent()) ?? '';
    await dialog.getByRole('button', { name: 'Done' }).click();
    expect((await stack.rest('POST', 'auth/login', { name: 'clara', password })).status).toBe(200);

    // Not while somebody is in it, which is told where it was asked.
    await choose('musica', 'Remove');
    await dialog.getByRole('button', { name: 'Remove' }).click();
    await dialog.getByRole('alert').waitFor();
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    for (const name of ['clara', 'musica']) {
      await choose(name, 'Remove');
      await dialog.getByRole('button', { name: 'Remove' }).click();
      await page.getByRole('row', { name: new RegExp(`^${name}`) }).waitFor({ state: 'detached' });
    }
  }, 90_000);

  it('gives a person tokens for programs, and another password', async () => {
    const { password } = await create<{ password: string }>('users', {
      name: 'paula',
      role: 'member',
      tenant: 'demo',
    });
    const page = await open({ name: 'paula', password });
    await page.getByRole('button', { name: 'paula' }).click();
    await page.getByRole('menuitem', { name: 'Your account' }).click();
    await page.getByRole('button', { name: 'New token' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Name').fill('nightly');
    await dialog.getByRole('button', { name: 'Make the token' }).click();
    const token = await dialog.getByTestId('secret').textContent();
    await dialog.getByRole('button', { name: 'Done' }).click();
    const whoAmI = async () => {
      const headers = { authorization: `Bearer ${token}` };
      return (await fetch(`${stack.url}/api/v1/auth/me`, { headers })).status;
    };
    expect(await whoAmI()).toBe(200);
    await page.getByRole('button', { name: 'Revoke nightly' }).click();
    await dialog.getByRole('button', { name: 'Revoke' }).click();
    await page.getByText('No token is in force.').waitFor();
    expect(await whoAmI()).toBe(401);

    const change = async (present: string) => {
      await page.getByLabel('Present password').fill(present);
      await page.getByLabel('New password').fill('another one of mine');
      await page.getByRole('button', { name: 'Change the password' }).click();
    };
    await change('not it');
    await page.getByRole('main').getByRole('alert').waitFor();
    await change(password);
    await page.waitForURL(/\/login/);
    await page.locator('input[autocomplete=username]').fill('paula');
    await page.locator('input[autocomplete=current-password]').fill('another one of mine');
    await page.locator('button[type=submit]').click();
    await page.getByRole('heading', { name: 'Cluster' }).waitFor();
    await page.context().close();
    pages.delete('paula');
  }, 90_000);

  it('lets people sign in by the identity provider of their institution', async () => {
    const provider = await startIdentityProvider(`${stack.url}/api/v1/auth/oidc/callback`);
    try {
      const page = await open(supra, '/settings');
      await page.getByRole('button', { name: /^Change: Identity provider/ }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByLabel('People may sign in by it').click();
      await dialog.getByLabel('Name on the button').fill('Campus');
      await dialog.getByLabel('Issuer').fill(provider.issuer);
      await dialog.getByLabel('Client ID').fill(provider.clientId);
      await dialog.getByLabel('Client secret').fill(provider.clientSecret);
      expect(await axeViolations(page)).toEqual([]);
      await dialog.getByRole('button', { name: 'Keep' }).click();
      await page.getByText(`Campus (${provider.issuer})`).waitFor();
      await create('users', { name: 'ines', role: 'member', tenant: 'demo' });

      const signInAs = async (name: string) => {
        const context = await browser.newContext({ locale: 'en-GB' });
        const hers = await context.newPage();
        await hers.goto(`${stack.url}/login?next=%2Fdrvms`);
        await hers.getByRole('link', { name: 'Sign in by Campus' }).click();
        await hers.locator('input[name=login]').fill(name);
        await hers.locator('input[name=password]').fill('hers alone');
        await hers.locator('button[type=submit]').click();
        await hers.getByRole('button', { name: 'Continue' }).click();
        return hers;
      };
      const hers = await signInAs('ines');
      await hers.waitForURL(/\/drvms$/);
      await hers.getByRole('link', { name: 'aula' }).waitFor();
      await hers.context().close();
      // Neither who was not added, nor who has the name of an administrator.
      for (const [name, refusal] of [
        ['nobody', 'You are not known here yet'],
        ['supra', 'Your name is somebody else’s here'],
      ] as const) {
        const his = await signInAs(name);
        await his.getByText(refusal).waitFor();
        await his.context().close();
      }
    } finally {
      await provider.stop();
    }
  }, 120_000);

  it('changes what is watched, who is told, what is done by itself, and the settings', async () => {
    const page = await open(supra, '/alerts/rules');
    const dialog = page.getByRole('dialog');
    await page.getByRole('button', { name: 'New webhook' }).click();
    await dialog.getByLabel('Address').fill('https://chat.example.org/hooks/drvs');
    await dialog.getByRole('button', { name: 'New webhook' }).click();
    expect(await dialog.getByTestId('secret').textContent()).toMatch(/^whsec_/);
    await dialog.getByRole('button', { name: 'Done' }).click();
    await page.getByRole('button', { name: 'New rule' }).click();
    await dialog.getByLabel('Name').fill('hot');
    await dialog.getByLabel('What is watched').selectOption('node.cpu');
    await dialog.getByLabel('Mail to').fill('ana@example.org, jose@example.org');
    await dialog.getByLabel('https://chat.example.org/hooks/drvs').check();
    expect(await axeViolations(page)).toEqual([]);
    await dialog.getByRole('button', { name: 'New rule' }).click();
    const rule = page.getByRole('row', { name: /^hot/ });
    await rule.getByText('ana@example.org, jose@example.org, chat.example.org').waitFor();
    await rule.getByRole('button').click();
    await page.getByRole('menuitem', { name: 'Do not watch' }).click();
    await rule.getByText('not watched').waitFor();

    await page.goto(`${stack.url}/plans`);
    await page.getByRole('button', { name: 'New schedule' }).click();
    await dialog.getByLabel('Name').fill('night');
    await dialog.getByRole('button', { name: 'New schedule' }).click();
    await page.getByRole('row', { name: /^night Consolidate 0 2 \* \* \*/ }).waitFor();

    await page.goto(`${stack.url}/settings`);
    await page.getByRole('button', { name: 'Change: Days that ended operations are kept' }).click();
    await dialog.getByLabel('Value').fill('120');
    await dialog.getByRole('button', { name: 'Keep' }).click();
    await page.getByRole('row', { name: /operations\.keptDays 120/ }).waitFor();

    await page.goto(`${stack.url}/`);
    await page.getByRole('button', { name: 'Add a node' }).click();
    await dialog.getByText(/DRVS_ENROL_TOKEN=\S+/).waitFor();
  }, 120_000);

  it('lets a department ask for more, also when the session ends meanwhile, and be answered', async () => {
    const his = await open(stranger, '/departments');
    await his.getByRole('button', { name: 'Ask for more' }).click();
    const asking = his.getByRole('dialog', { name: 'Ask for more' });
    await asking.getByLabel('vCPU').fill('2');
    await asking.getByLabel('Reason').fill('Más alumnos · 更多学生 · طلاب');
    await his.context().clearCookies();
    await asking.getByRole('button', { name: 'Ask for more' }).click();
    const ended = his.getByRole('dialog', { name: 'Your session has ended' });
    await ended.getByLabel('Password of carlos').fill(stranger.password);
    await ended.getByRole('button', { name: 'Sign in' }).click();
    await ended.waitFor({ state: 'hidden' });
    await asking.getByRole('button', { name: 'Ask for more' }).click();
    await his.getByRole('row', { name: /Más alumnos · 更多学生 · طلاب/ }).waitFor();

    const page = await open(supra, '/departments');
    await page.getByRole('button', { name: 'Answer quimica' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('vCPU').fill('1');
    await dialog.getByRole('textbox', { name: 'Answer' }).fill('one until March');
    await keepScreenshot(page, 'quota-request-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await dialog.getByRole('button', { name: 'Approve' }).click();
    await page.getByRole('row', { name: /^quimica .* \/ 5 vCPU/ }).waitFor();
    await his.reload();
    await his.getByRole('row', { name: /approved \+ 1 vCPU one until March/ }).waitFor();
  }, 60_000);

  it('says that rights have changed, and keeps what was being typed', async () => {
    const nadia = await stack.rest<{ id: string; password: string }>('POST', 'users', {
      name: 'nadia',
      role: 'tenant-admin',
      tenant: 'quimica',
    });
    const page = await open({ name: 'nadia', password: nadia.body.password }, '/departments');
    await page.getByRole('button', { name: 'Ask for more' }).click();
    const reason = page.getByRole('dialog', { name: 'Ask for more' }).getByLabel('Reason');
    await reason.fill('Two more courses');
    await stack.rest('PATCH', `users/${nadia.body.id}`, { role: 'member' });
    const ended = page.getByRole('dialog', { name: 'Your session has ended' });
    await ended.getByLabel('Password of nadia').fill(nadia.body.password);
    await ended.getByRole('button', { name: 'Sign in' }).click();
    const said = page.getByRole('alert').filter({ hasText: 'Your rights have changed' });
    await said.getByText('You are now Member of quimica.').waitFor();
    expect(await reason.inputValue()).toBe('Two more courses');
    expect(await axeViolations(page)).toEqual([]);
    await said.getByRole('button', { name: 'Show the page anew' }).click();
    await said.waitFor({ state: 'detached' });
  }, 60_000);

  it('stays on the site after a sign-in whose return path names another host', async () => {
    await using context = await browser.newContext();
    const page = await context.newPage();
    await page.goto(`${stack.url}/login?next=/%09/localhost:${new URL(stack.url).port}/drvms`);
    await page.locator('input[autocomplete=username]').fill(member.name);
    await page.locator('input[autocomplete=current-password]').fill(member.password);
    await page.locator('button[type=submit]').click();
    await page.waitForURL((url) => !url.search.includes('localhost'));
    expect(page.url()).toBe(`${stack.url}/`);
  });

  it('shows the supra-administrator what a department sees, and lets nothing be changed', async () => {
    const page = await open(supra, '/departments');
    await page.getByRole('button', { name: 'See as quimica' }).click();
    await page.waitForURL(`${stack.url}/`);
    await page.getByText(/^You see what quimica sees, and can change nothing, until /).waitFor();
    await page.getByRole('link', { name: 'Departments' }).click();
    await page.getByRole('heading', { name: 'Department quimica' }).waitFor();
    expect(await page.getByRole('button', { name: /Create|Add|Ask/ }).count()).toBe(0);
    await keepScreenshot(page, 'view-as-light-en');
    expect(await axeViolations(page)).toEqual([]);
    expect(await page.getByRole('link', { name: 'Settings' }).count()).toBe(0);
    // The department is told who looked.
    await page.goto(`${stack.url}/activity?view=audit`);
    await page.getByRole('row', { name: /user\/supra auth\.view-as tenant\/quimica/ }).waitFor();
    await page
      .getByText(/^admin · [0-9a-f]{16}$/)
      .first()
      .waitFor();
    await keepScreenshot(page, 'audit-light-en');
    await page.getByRole('button', { name: 'Be yourself again' }).click();
    await page.getByRole('button', { name: 'Create a department' }).waitFor();

    // A person's menus and buttons, which do nothing.
    await page.getByRole('button', { name: 'See as marta' }).click();
    await page.getByText(/^You see what marta sees, and can change nothing, until /).waitFor();
    expect(await page.getByRole('link', { name: 'Usage' }).count()).toBe(0);
    await page.goto(`${stack.url}/drvms/aula`);
    await page.getByRole('button', { name: 'Run a program' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Program').fill('/bin/hello');
    await dialog.getByRole('button', { name: 'Run a program' }).click();
    await dialog.getByText(/you see what marta sees, and can change nothing/i).waitFor();
    await page.goto(`${stack.url}/departments`);
    await page.getByRole('button', { name: 'Be yourself again' }).click();
    await page.getByRole('button', { name: 'Create a department' }).waitFor();
  }, 60_000);

  it('leads a department from nothing to a program of its own', async () => {
    const page = await open(stranger);
    const steps = page.getByRole('region', { name: 'First steps' });
    await steps.waitFor();
    await keepScreenshot(page, 'first-steps-light-en');
    expect(await axeViolations(page)).toEqual([]);
    await steps.getByRole('link', { name: 'Create a DRVM' }).click();
    await page.getByRole('textbox', { name: 'Name' }).fill('lab');
    await page.getByRole('textbox', { name: 'CPU' }).fill('0.1');
    await page.getByRole('textbox', { name: 'Memory' }).fill('192');
    await page.getByRole('textbox', { name: 'Disk' }).fill('1');
    await page.getByRole('textbox', { name: 'Number of nodes' }).fill('1');
    const quota = page.getByRole('region', { name: 'Of the department’s quota' });
    await quota.getByText(/0.1 \/ 5 vCPU/).waitFor();
    await page.getByText('The same request by CLI, REST and GraphQL').click();
    await page.getByText('drvs drvm create lab --tenant quimica --cpu 0.1 --memory 192Mi').waitFor();
    await page.getByRole('row', { name: /^node\d 0\.1 vCPU/ }).waitFor();
    await keepScreenshot(page, 'new-drvm-light-en');
    await page.getByRole('button', { name: 'Create', exact: true }).click();
    await page.waitForURL(/\/drvms\/lab\?id=/);
    await page.getByRole('button', { name: 'Run a program' }).click({ timeout: 60_000 });
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Program').fill('/bin/hello');
    await eventually(
      'it is started',
      async () => {
        await dialog.getByRole('button', { name: 'Run a program' }).click({ timeout: 2_000 });
        await dialog.waitFor({ state: 'hidden', timeout: 5_000 });
        return true;
      },
      90_000,
    );
    await page.getByText('exit code 0').waitFor();
    await page.goto(stack.url);
    await steps.getByText('Create a DRVM · done').waitFor();
    await steps.getByRole('button', { name: 'Put the first steps aside' }).click();
    await page.reload();
    await page.getByRole('heading', { name: 'Cluster' }).waitFor();
    expect(await steps.count()).toBe(0);
    await page.getByRole('link', { name: 'Show this alone, for a display on a wall' }).click();
    await page.getByRole('navigation', { name: 'Main navigation' }).waitFor({ state: 'hidden' });
    await page.getByRole('link', { name: 'Leave' }).click();
    await page.getByRole('navigation', { name: 'Main navigation' }).waitFor();
  }, 240_000);

  it('is walked through by keys alone', async () => {
    const page = await open(supra);
    await page.getByRole('heading', { name: 'Cluster' }).waitFor();
    await page.keyboard.press('g');
    await page.keyboard.press('d');
    await page.waitForURL(/\/drvms$/);
    await page.keyboard.press('Control+k');
    const search = page.getByPlaceholder('Go to a screen, a node or a DRVM…');
    await search.waitFor();
    await page.keyboard.type('node2');
    await page.getByText('node2', { exact: true }).first().waitFor();
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('Enter');
    await page.waitForURL(/\/nodes\/node2$/);
    await search.waitFor({ state: 'hidden' });
    await page.keyboard.press('?');
    await page.getByRole('dialog', { name: 'Keys' }).waitFor();
  }, 60_000);

  const screens = [
    '/',
    '/?kiosk=1&metric=memoryMiB&view=graph',
    '/drvms',
    '/drvms/aula',
    '/drvms/aula/console',
    '/drvms/aula/files',
    '/drvms/new',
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
    '/settings',
    '/account',
    '/nodes/node1',
  ];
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
    const half = screens.length / 2;
    await Promise.all([walk(screens.slice(0, half)), walk(screens.slice(half))]);
    await context.close();
    expect(faults).toEqual([]);
    expect([...hosts]).toEqual([new URL(stack.url).host]);
  }, 240_000);

  it('is found good by Lighthouse', async () => {
    const [session] = await pages.get(supra.name)!.context().cookies();
    for (const path of ['/', '/drvms/new']) {
      const cookie = `${session?.name}=${session?.value}`;
      const { scores } = await lighthouse(`${stack.url}${path}`, cookie, ['accessibility', 'best-practices']);
      expect(scores).toEqual({ accessibility: 100, 'best-practices': 100 });
    }
  }, 240_000);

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

  // The last one: it takes a node from under the others' feet.
  it('keeps a console at work while the nodes under its pipeline lose power', async () => {
    const nodes = ['node1', 'node2', 'node3'];
    const size = { cpu: 0.6, memoryMiB: 960, diskGiB: 3 };
    await stack.rest('POST', 'drvms', { name: 'taller', tenant: 'demo', nodes, replicas: 2, ...size });
    const protectedHome = (former = '') =>
      eventually(
        'all nodes are up and the files are on two',
        async () => {
          const { body } = await stack.rest<DrvmView>('GET', 'drvms/taller');
          const home = body.nodes.find(({ isHome }) => isHome)?.node;
          const hasCopy = body.nodes.some(({ isInStep, isHome }) => isInStep && !isHome);
          return body.state === 'running' && hasCopy && home !== former && home;
        },
        90_000,
      );
    const home = await protectedHome();
    const [near, far] = nodes.filter((name) => name !== home);
    const { console } = await create<{ console: number }>('drvms/taller/consoles', { node: near });
    const overview = await open(member, '/drvms/taller');
    await overview.getByText('Protected: it survives the loss of any one node.').waitFor();
    await keepScreenshot(overview, 'drvm-protected');
    const page = await open(member, '/drvms/taller/console');
    await page.getByRole('tab', { name: new RegExp(`${console}`) }).click();
    await page.locator('[role=status][data-state=live]').waitFor();
    const shown = async () => {
      const rows = await page.locator('.xterm-rows > div').allTextContents();
      return rows.map((row) => row.replaceAll('\u00a0', ' ').trimEnd()).join('\n');
    };
    const shows = (text: RegExp) =>
      eventually(`the terminal shows ${text}`, async () => text.test(await shown()), 60_000).catch(async () =>
        expect(await shown()).toMatch(text),
      );
    const type = async (line: string) => {
      await page.keyboard.type(line);
      await page.keyboard.press('Enter');
    };
    const signal = async (node: string, name: NodeJS.Signals) => {
      for (const pid of await processesOf(join(stack.data, 'nodes', node))) process.kill(pid, name);
    };

    await type(`echo 'n=0; while sleep 0.3; do n=$((n+1)); echo $n; done' > count; sha256sum count > sums`);
    await type(
      `on ${home} sh count | on ${far} tee early | on ${home} cat | on ${near} tee late > /dev/null &`,
    );
    await type(`until [ -s late ]; do sleep 0.3; done; on ${near} top`);
    const stages = [
      [home, 'sh count'],
      [far, 'tee early'],
      [home, 'cat'],
      [near, 'tee late'],
    ];
    const topShows = async (states: string) => {
      for (const [node, command] of stages)
        await shows(new RegExp(`${node} [${states}] .* ${command}$`, 'm'));
    };
    await topShows('RW');
    await keepScreenshot(page, 'pipeline-before');

    // A node that hangs closes no connection: it only falls silent.
    await signal(home, 'SIGSTOP');
    try {
      await topShows('Z');
      await shows(new RegExp(`^${home} +does not answer$`, 'm'));
      await keepScreenshot(page, 'pipeline-after');
      await page.keyboard.press('Control+C');
      await shows(/[$#]\s*$/);
      await type('seq $(wc -l < late) | cmp - late && sha256sum late >> sums && sha256sum -c sums');
      await shows(/^count: OK\nlate: OK$/m);
    } finally {
      await signal(home, 'SIGCONT');
    }

    // Now the shell itself is on the node with the files, and that one crashes.
    const next = await protectedHome(home);
    await type(`clear; migrate $$ ${next}; echo moved $?`);
    await shows(/^moved 0$/m);
    await signal(next, 'SIGKILL');
    await shows(/this is a new shell/);
    await type('sha256sum -c sums');
    await shows(/^count: OK\nlate: OK$/m);
    await keepScreenshot(page, 'pipeline-new-shell');
  }, 240_000);
});

/** Those of this machine that have the folder in their command lines or environments. */
async function processesOf(folder: string): Promise<number[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
  const texts = (pid: string) =>
    Promise.all(
      ['cmdline', 'environ'].map((file) => readFile(`/proc/${pid}/${file}`, 'latin1').catch(() => '')),
    );
  const found = await Promise.all(
    pids.map(async (pid) =>
      (await texts(pid)).some((text) => text.includes(`${folder}/`) || text.includes(`${folder}\0`)),
    ),
  );
  return pids.filter((_, index) => found[index]).map(Number);
}
