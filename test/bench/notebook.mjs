// From the click in the portal to a notebook with an idle kernel, in a running DRVM that has all CPUs, against the same
// JupyterLab started on the host. Each round starts the server anew, with an empty browser cache. Needs root and micromamba.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { freePort } from './support/ports.mjs';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { eventually, startStack, words } = await source('test/support/stack.ts');
const { launchBrowser, signIn } = await source('test/support/browser.ts');
const { APPLICATIONS } = await source('libs/contracts/src/applications.ts');

const ROUNDS = 3;
const report = new Report();
const stack = await startStack(...words('--no-demo --nodes 1'));
const drvs = (line) => stack.json(...words(line));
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
  const python = join(stack.data, 'pool/applications/jupyterlab/bin/python');
  // The installed kernel names the path that Python has inside tasks.
  const kernel = join(home, '.local/share/jupyter/kernels/python3');
  const argv = [python, '-m', 'ipykernel_launcher', '-f', '{connection_file}'];
  mkdirSync(kernel, { recursive: true });
  writeFileSync(
    join(kernel, 'kernel.json'),
    JSON.stringify({ argv, display_name: 'Python', language: 'python' }),
  );
  const context = await browser.newContext();
  const server = spawn(python, ['-Bm', 'jupyterlab', '--allow-root', ...options], {
    cwd: home,
    env: { HOME: home, PYTHONDONTWRITEBYTECODE: '1' },
    stdio: 'ignore',
  });
  return secondsToNotebook(async () => {
    const page = await context.newPage();
    await eventually('it listens', () => fetch(`${url}api`));
    await page.goto(url.href);
    return page;
  }).finally(() => server.kill() && once(server, 'exit'));
}

try {
  await drvs('tenant create bench');
  await drvs('node inventory node1 set cpu.ratio=2');
  const { password } = await drvs('user create ana --tenant bench --role member');
  await drvs(`drvm create lab --tenant bench --dvos linux --cpu ${availableParallelism()} --memory 2Gi`);
  await drvs('app open lab jupyterlab');
  const [ours, peers] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await inDrvm(password));
    peers.push(await bare());
  }
  report.add({
    name: 'click to notebook',
    unit: 's',
    ours,
    peer: 'bare JupyterLab',
    peers,
    wanted: { most: 1.3 },
  });
} finally {
  await browser.close();
  await stack.stop();
}
report.end();
