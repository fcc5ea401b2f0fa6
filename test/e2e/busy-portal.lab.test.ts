// The busy site in a real browser, beside the department quimica, which lends its idle room. The cases run in this order.
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { axeViolations, keepScreenshot, launchBrowser, signIn, visit } from '../support/browser.js';
import { succeed } from '../support/drvm-files.js';
import { startLinuxStack } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { expectResults, expectSessions, NODES, setUpBusySite } from './busy-site/site.js';
import { rest, SLOW_MS, stack } from './interactive/site.js';
import { drvs, gate, open, outputOf, submit as submitAs, untilJob, untilOutput } from './people/lab.js';

jest.setTimeout(2 * SLOW_MS);
const LENDER_MIB = 900;
let browser: Awaited<ReturnType<typeof launchBrowser>>;
let researcher: Awaited<ReturnType<typeof signIn>>;

async function pageOf(user, path) {
  const { password } = await rest('POST', 'users', { tenant: 'fisica', ...user });
  const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 1360, height: 900 } });
  context.setDefaultTimeout(SLOW_MS);
  return signIn(context, stack.url, user.name, password, path);
}

async function inspect(page, name) {
  await keepScreenshot(page, name);
  expect(await axeViolations(page)).toEqual([]);
}

/** Submits a preemptible job that is too large for what the site's jobs leave, and opens its page. */
async function submit(name, commands) {
  const dialog = researcher.getByRole('dialog');
  await visit(researcher, `${stack.url}/drvms/lab/jobs`);
  await researcher.getByRole('button', { name: 'Submit a job' }).click();
  await dialog.getByRole('textbox', { name: 'Script' }).fill(`#!/bin/bash\n${commands}`);
  await dialog.getByRole('textbox', { name: 'Name' }).fill(name);
  await dialog.getByRole('textbox', { name: 'Memory' }).fill('500M');
  await dialog.getByRole('checkbox', { name: 'Preemptible' }).check();
  await inspect(researcher, 'busy-submit');
  await dialog.getByRole('button', { name: 'Submit' }).click();
  await researcher.getByRole('link', { name }).click();
  return (await stack.list('drvms/lab/jobs')).find((job) => job.name === name).number;
}

describeAsRoot('A full, busy site in the portal', () => {
  describeWith(
    'chromium',
    'ssh',
    'busybox',
    'squashfs',
    'openmpi',
  )('with a department that lends', () => {
    setUpBusySite({ start: () => startLinuxStack(2, { DRVS_SSH_PORT: '0' }, true) });
    beforeAll(async () => {
      await rest('POST', 'tenants', { name: 'quimica' });
      for (const node of NODES) {
        const { reserved } = (await drvs(`node inventory ${node}`)).classes.find(
          (each) => each.class === 'memoryMiB',
        );
        await drvs(`node inventory ${node} set memory.reserved=${reserved - LENDER_MIB}Mi`);
      }
      await succeed(stack, 'drvms', {
        name: 'idle',
        tenant: 'quimica',
        dvos: 'linux',
        accounts: 'shared',
        cpu: 2,
        memoryMiB: 2 * LENDER_MIB,
        nodes: NODES,
      });
      await drvs('job policy idle --lend-idle 2m');
      browser = await launchBrowser();
      researcher = await pageOf({ name: 'flor', role: 'member' }, '/');
      await drvs('project set lab optics --members flor');
    });
    afterAll(() => browser?.close());

    test('a researcher finds from a job’s page that it asked for too much', async () => {
      await submit('small', 'sleep 15');
      await researcher.getByText('of 500 MiB: 64 MiB is enough').waitFor();
      await inspect(researcher, 'busy-job');
    });

    test('a preemptible job is recalled twice and by a drain, starts once, and gives the right result', async () => {
      const id = await submit(
        'sweep',
        `echo begun; seq 3000000 >/tmp/numbers; ${gate('sweep')}; wc -l </tmp/numbers`,
      );
      const untilBorrowing = async () => {
        await untilJob(id, { state: 'RUNNING' });
        await untilOutput(undefined, id, /^begun/);
        expect((await drvs('job loans idle'))[0]).toMatchObject({ side: 'lent', currentMiB: 500 });
      };
      for (let recall = 0; recall < 2; recall++) {
        await untilBorrowing();
        const { number } = await rest('POST', 'drvms/idle/jobs', {
          script: '#!/bin/sh\n#SBATCH -N 2 --mem=600\nsleep 5\n',
        });
        await eventually(
          'the owner’s job ends',
          async () => (await rest('GET', `drvms/idle/jobs/${number}`)).state === 'COMPLETED',
          SLOW_MS,
        );
      }
      await untilBorrowing();
      await inspect(researcher, 'busy-preemptible');
      const [node] = (await rest('GET', `drvms/lab/jobs/${id}`)).nodes;
      await drvs(`node drain ${node} --then save`);
      await drvs(`node restore ${node}`);
      await open('sweep');
      await untilJob(id, { state: 'COMPLETED', restarts: 0 });
      expect(await outputOf(undefined, id)).toBe('begun\n3000000\n');
      await visit(researcher, `${stack.url}/drvms/lab/jobs`);
      await researcher.getByRole('row', { name: /Borrowed/ }).waitFor();
      await inspect(researcher, 'busy-loans');
      await expectSessions();
    });

    test('a job on two nodes borrows on both, and a recall by one owner’s job saves it whole', async () => {
      const commands = `srun bash -c 'echo rank; ${gate('ranks')}; echo done'`;
      const id = await submitAs('eva', '--qos=preemptible -N 2 --mem=450', commands);
      await untilOutput('eva', id, /^rank\nrank\n$/);
      expect((await drvs('job loans idle'))[0]).toMatchObject({ currentMiB: 900 });
      await rest('POST', 'drvms/idle/jobs', { script: '#!/bin/sh\n#SBATCH --mem=600\nsleep 5\n' });
      await untilJob(id, { reason: 'JobSaved' });
      await open('ranks');
      await untilJob(id, { state: 'COMPLETED', restarts: 0 });
      expect(await outputOf('eva', id)).toBe('rank\nrank\ndone\ndone\n');
    });

    test('a head finds the month’s largest user and project, and the site’s own jobs are unharmed', async () => {
      await expectResults();
      const head = await pageOf({ name: 'hugo', role: 'tenant-admin' }, '/usage?by=person');
      const names = () => head.getByRole('rowheader').allTextContents();
      await head.getByRole('row', { name: /^flor/ }).waitFor();
      const { items } = await rest('GET', 'usage?by=person&tenant=fisica');
      const [largest] = items.filter(({ person }) => person).sort((a, b) => b.coreHours - a.coreHours);
      expect((await names())[0]).toBe(largest.person);
      await inspect(head, 'busy-usage-people');
      await head.getByRole('combobox', { name: 'Group by' }).selectOption('project');
      await head.getByRole('row', { name: /^optics/ }).waitFor();
      expect(await names()).toEqual(['optics', 'No project, or idle', 'Total']);
      await inspect(head, 'busy-usage-projects');
    });
  });
});
