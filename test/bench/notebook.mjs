// A notebook with a software environment, in a running DRVM that has all CPUs, against JupyterLab on the host in a warm,
// writable environment of the same packages. Each round starts the server anew, with an empty browser cache. Needs root and micromamba.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { freePort } from './support/ports.mjs';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { eventually, startStack, words } = await source('test/support/stack.ts');
const { launchBrowser, signIn } = await source('test/support/browser.ts');
const { APPLICATIONS } = await source('libs/contracts/src/applications.ts');

const ROUNDS = 3;
const IMPORT_ROUNDS = 7;
const IMPORTS = 'import ipykernel.kernelapp, matplotlib.pyplot, time; print(time.process_time())';
const report = new Report();
const stack = await startStack(...words('--no-demo --nodes 1'));
const drvs = (line) => stack.json(...words(line));
const prefix = join(stack.data, '../bare-environment');
const python = join(prefix, 'bin/python');
const browser = await launchBrowser();

async function secondsToNotebook(open) {
  const begun = performance.now();
  const page = await open();
  await page.locator('.jp-LauncherCard[data-category=Notebook]').first().click();
  await page.getByText('| Idle').waitFor();
  const seconds = (performance.now() - begun) / 1_000;
  await page.context().close();
  return seconds;
}

async function inDrvm(password) {
  await drvs('app stop lab jupyterlab');
  await stack.rest('DELETE', 'drvms/lab/files?path=/home/.jupyter&recursive=true');
  const context = await browser.newContext();
  const button = (await signIn(context, stack.url, 'ana', password)).getByRole('link', {
    name: 'JupyterLab',
  });
  await button.waitFor();
  return secondsToNotebook(
    async () => (await Promise.all([context.waitForEvent('page'), button.click()]))[0],
  );
}

async function bare() {
  const home = join(stack.data, '../bare');
  rmSync(home, { recursive: true, force: true });
  mkdirSync(home);
  const url = new URL(`http://127.0.0.1:${await freePort()}`);
  const options = APPLICATIONS.jupyterlab.argv
    .slice(1)
    .map((each) => each.replace(/^--port=.*/, `--port=${url.port}`));
  const context = await browser.newContext();
  const server = spawn(python, ['-m', 'jupyterlab', '--allow-root', ...options], {
    cwd: home,
    env: { HOME: home, PATH: `${prefix}/bin:/usr/bin:/bin` },
    stdio: 'ignore',
  });
  return secondsToNotebook(async () => {
    const page = await context.newPage();
    await eventually('it listens', () => fetch(`${url}api`));
    await page.goto(url.href);
    return page;
  }).finally(() => server.kill() && once(server, 'exit'));
}

/** The first round builds matplotlib's font cache and the peer's bytecode, and does not count. */
async function compareImports() {
  const [ours, peers] = [[], []];
  for (let round = 0; round <= IMPORT_ROUNDS; round++) {
    ours.push(Number((await stack.drvs('run', 'lab', 'python', '-c', IMPORTS)).stdout));
    peers.push(Number(execFileSync(python, ['-c', IMPORTS], { env: { HOME: prefix } })));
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
  await drvs('tenant create bench');
  await drvs('node inventory node1 set cpu.ratio=2');
  const { password } = await drvs('user create ana --tenant bench --role member');
  await drvs('environment build plots matplotlib-base --tenant bench');
  await drvs(
    `drvm create lab --tenant bench --dvos linux --accounts shared --cpu ${availableParallelism()} --memory 2Gi --environment plots`,
  );
  const { packages } = await drvs('environment show plots');
  execFileSync('micromamba', [
    ...words(`create -qy -p ${prefix} --override-channels -c conda-forge jupyterlab`),
    ...packages,
  ]);
  await compareImports();
  await drvs('app open lab jupyterlab');
  await bare();
  const [ours, peers] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await inDrvm(password));
    peers.push(await bare());
  }
  report.add({
    name: 'from the click to an idle kernel',
    unit: 's',
    ours,
    peer: 'bare JupyterLab',
    peers,
    wanted: { most: 1.2 },
  });
} finally {
  await browser.close();
  await stack.stop();
}
report.end();
