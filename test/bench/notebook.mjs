// A student's notebook, in a DRVM that has all CPUs, against JupyterLab on the host in a warm, writable environment of the
// same packages. Each round begins with an empty browser cache. Needs root and micromamba.
import { execFileSync } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { COURSE, createCourse, installBare, startBare } from './support/jupyter.mjs';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { startStack, words } = await source('test/support/stack.ts');
const { launchBrowser, visit } = await source('test/support/browser.ts');
const { ltiBrowser } = await source('test/support/lti-platform.ts');

const ROUNDS = 3;
const IMPORT_ROUNDS = 7;
const IMPORTS = 'import ipykernel.kernelapp, matplotlib.pyplot, time; print(time.process_time())';
requirePrograms({ micromamba: 'micromamba' });
const report = new Report();
const stack = await startStack(...words('--no-demo --nodes 1'));
const drvs = (line) => stack.json(...words(line));
const browser = await launchBrowser();
let [moodle, prefix, drvm] = [];

async function createNotebook(page) {
  await page.locator('.jp-LauncherCard[data-category=Notebook]').first().click();
  return page;
}

/** @param open returns the page of a notebook */
async function secondsToKernel(open) {
  const begun = performance.now();
  const page = await open();
  await page.getByText('| Idle').waitFor();
  const seconds = (performance.now() - begun) / 1_000;
  await page.context().close();
  return seconds;
}

async function stopServer() {
  await drvs(`app stop ${drvm} jupyterlab`);
  await stack.rest('DELETE', `drvms/${drvm}/files?path=/home/.jupyter&recursive=true`);
}

async function clickInMoodle(page) {
  await page.goto(`${moodle.url}/click/${COURSE}/s0`, { waitUntil: 'commit' });
  return page;
}

async function fromPortal() {
  await stopServer();
  const student = ltiBrowser(stack.url);
  await student.click(moodle, 's0', COURSE);
  const context = await browser.newContext();
  await context.addCookies([...student.jar].map(([name, value]) => ({ name, value, url: stack.url })));
  const page = await context.newPage();
  await visit(page, stack.url);
  const button = page.getByRole('link', { name: 'JupyterLab' });
  await button.waitFor();
  return secondsToKernel(async () =>
    createNotebook((await Promise.all([context.waitForEvent('page'), button.click()]))[0]),
  );
}

async function fromMoodle() {
  await stopServer();
  const context = await browser.newContext();
  return secondsToKernel(async () => createNotebook(await clickInMoodle(await context.newPage())));
}

/** JupyterLab reopens the notebook, since the earlier visit has stored its layout. */
async function afterSuspension() {
  await stopServer();
  const earlier = await createNotebook(await clickInMoodle(await browser.newPage()));
  await Promise.all([
    earlier.getByText('| Idle').waitFor(),
    earlier.waitForResponse((response) => /"notebook:/.test(response.request().postData() ?? '')),
  ]);
  await earlier.close();
  await drvs(`drvm suspend ${drvm}`);
  const context = await browser.newContext();
  return secondsToKernel(async () => clickInMoodle(await context.newPage()));
}

async function bare() {
  await using servers = new AsyncDisposableStack();
  const context = await browser.newContext();
  return await secondsToKernel(async () => {
    const [page, server] = await Promise.all([context.newPage(), startBare(prefix)]);
    await page.goto(servers.use(server).url.href);
    return createNotebook(page);
  });
}

/** The first round builds matplotlib's font cache and the peer's bytecode, and does not count. */
async function compareImports() {
  const [ours, peers] = [[], []];
  for (let round = 0; round <= IMPORT_ROUNDS; round++) {
    ours.push(Number((await stack.drvs('run', drvm, 'python', '-c', IMPORTS)).stdout));
    peers.push(Number(execFileSync(join(prefix, 'bin/python'), ['-c', IMPORTS], { env: { HOME: prefix } })));
  }
  report.add({
    name: 'CPU time to import a kernel and matplotlib',
    unit: 's',
    ours: ours.slice(1),
    peer: 'a warm, writable environment',
    peers: peers.slice(1),
    wanted: { most: 1.1 },
  });
}

try {
  await drvs('node inventory node1 set cpu.ratio=2');
  moodle = await createCourse(stack, 1, `--cpu ${availableParallelism()} --memory 2Gi`);
  prefix = await installBare(stack);
  [{ name: drvm }] = await stack.list('drvms');
  await drvs(`app open ${drvm} jupyterlab`);
  await compareImports();
  await bare();
  const cases = [
    { name: 'from the click to an idle kernel', measure: fromPortal, most: 1.15 },
    { name: 'from a click in Moodle to an idle kernel', measure: fromMoodle, most: 1.15 },
    { name: 'from a click to the kernel of a suspended notebook', measure: afterSuspension, most: 1 },
  ].map((each) => ({ ...each, ours: [] }));
  const peers = [];
  for (let round = 0; round < ROUNDS; round++) {
    for (const { measure, ours } of cases) ours.push(await measure());
    peers.push(await bare());
  }
  for (const { name, ours, most } of cases)
    report.add({ name, unit: 's', ours, peer: 'bare JupyterLab', peers, wanted: { most } });
} finally {
  moodle?.stop();
  await browser.close();
  await stack.stop();
}
report.end();
