import { once } from 'node:events';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { axeViolations, keepScreenshot, launchBrowser, signIn, visit } from '../support/browser.js';
import { tarOf } from '../support/image-archives.js';
import { labTest } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, type Stack, startStack, words } from '../support/stack.js';

const SLOW_MS = 1_200_000;
/** The first linux DRVM and the first migration may fetch programs. */
const WAIT_MS = 600_000;
const STEP_MS = 180_000;

describeAsRoot('A linux DRVM in the portal', () => {
  describeWith('chromium', 'vim')('for the administrator of a department', () => {
    let stack: Stack;
    let browser: Awaited<ReturnType<typeof launchBrowser>>;
    let page: Awaited<ReturnType<typeof signIn>>;

    async function pageOf(user, role, path) {
      const { password } = await stack.json(...words(`user create ${user} --role ${role}`));
      const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 1360, height: 900 } });
      context.setDefaultTimeout(STEP_MS);
      return signIn(context, stack.url, user, password, path);
    }

    beforeAll(async () => {
      stack = await startStack(...words('--no-demo --nodes 2'));
      browser = await launchBrowser();
      await stack.rest('POST', 'tenants', { name: 'fisica' });
      page = await pageOf('rosa', 'tenant-admin --tenant fisica', '/drvms/new?cpu=1&memory=768');
    }, SLOW_MS);
    afterAll(async () => {
      await browser?.close();
      await stack?.stop();
    }, SLOW_MS);

    it(
      'is created once the department is allowed the kind',
      async () => {
        const chooseLinux = () => page.getByRole('radio').first().check();
        await chooseLinux();
        await page.getByText('Your department may not create linux DRVMs').waitFor();
        await keepScreenshot(page, 'linux-not-allowed');

        const supra = await pageOf('sara', 'supra-admin', '/departments');
        await supra.getByRole('button', { name: 'Actions for fisica' }).click();
        await supra.getByRole('menuitem', { name: 'Allowed DVOS' }).click();
        await supra.getByRole('checkbox', { name: 'may create linux DRVMs' }).check();
        await keepScreenshot(supra, 'linux-allow');
        await supra.getByRole('button', { name: 'Save' }).click();
        await supra.getByRole('dialog').waitFor({ state: 'detached' });
        await supra.context().close();

        await visit(page, page.url());
        await chooseLinux();
        await page.getByText('Advanced settings').click();
        await page.getByText('Choose linux for native software').waitFor();
        await page.getByRole('textbox', { name: 'Name' }).fill('lab');
        await page.getByLabel('Number of nodes').fill('2');
        await keepScreenshot(page, 'linux-new');
        await page.locator('form button[type=submit]').click();
        await eventually(
          'lab runs',
          async () => (await stack.rest('GET', 'drvms/lab')).body.state === 'running',
          WAIT_MS,
        );
      },
      SLOW_MS,
    );

    it(
      'runs a command line, and shows the files in the person’s home',
      async () => {
        await page.getByRole('button', { name: 'Run a program' }).click();
        await page.getByRole('textbox', { name: 'Command' }).fill('echo "in $PWD" | tee where.txt');
        await keepScreenshot(page, 'linux-run');
        await page.getByRole('dialog').getByRole('button', { name: 'Run a program' }).click();
        await page.getByTestId('output').getByText('in /home/rosa').waitFor();
        await page.getByRole('link', { name: 'Files' }).click();
        await page.getByRole('row', { name: 'where.txt' }).waitFor();
        await keepScreenshot(page, 'linux-files');
        expect(await axeViolations(page)).toEqual([]);
      },
      SLOW_MS,
    );

    it(
      'submits jobs, shows why one waits and what another prints, and cancels it',
      async () => {
        await visit(page, `${stack.url}/drvms/lab`);
        await page.getByRole('main').getByRole('link', { name: 'Jobs' }).click();
        const dialog = page.getByRole('dialog');
        await page.getByRole('button', { name: 'Submit a job' }).click();
        await dialog
          .getByRole('textbox', { name: 'Script' })
          .fill('#!/bin/sh\n#SBATCH -t 90 -p long\necho "<b>$SLURM_ARRAY_TASK_ID</b>"; sleep 3000');
        await dialog.getByRole('textbox', { name: 'Name' }).fill('<i>sweep</i>');
        await dialog.getByRole('textbox', { name: 'Array indexes' }).fill('1-9');
        await dialog.getByRole('textbox', { name: 'Memory' }).fill('64G');
        await dialog.getByRole('button', { name: 'Submit' }).click();
        await dialog.getByText('This DRVM offers jobs').waitFor();
        await keepScreenshot(page, 'linux-job-refused');
        await dialog.getByRole('textbox', { name: 'Memory' }).fill('64M');
        await dialog.getByRole('button', { name: 'Submit' }).click();
        await page.getByRole('row', { name: /1_\[3-9\].*not enough is free.*expected/ }).waitFor();
        await page.getByRole('row', { name: '1_[3-9]' }).getByRole('link', { name: '<i>sweep</i>' }).click();
        await page.getByText('No waiting job has a higher priority.').waitFor();
        await keepScreenshot(page, 'linux-job-waits');
        await page.goBack();
        await page.getByRole('row', { name: '1_2' }).getByRole('link', { name: '<i>sweep</i>' }).click();
        await page.getByText('<b>2</b>').waitFor();
        await page.getByRole('button', { name: 'Cancel the job' }).click();
        await dialog.getByRole('button', { name: 'Cancel the job' }).click();
        await page.getByText('cancelled by rosa').first().waitFor();
        await dialog.waitFor({ state: 'detached' });
        await keepScreenshot(page, 'linux-jobs');
        expect(await axeViolations(page)).toEqual([]);
        await stack.json(...words('job cancel lab 1'));
        await eventually(
          'they have ended',
          async () => (await stack.list('drvms/lab/processes')).length === 0,
        );
      },
      SLOW_MS,
    );

    labTest(
      'charges a job to a project, shows that it asked for too much, and finds both in the usage',
      async () => {
        const dialog = page.getByRole('dialog');
        const inspect = async (name) => {
          await keepScreenshot(page, name);
          expect(await axeViolations(page)).toEqual([]);
        };
        await visit(page, `${stack.url}/drvms/lab/jobs`);
        await page.getByRole('button', { name: 'New project' }).click();
        await dialog.getByRole('textbox', { name: 'Name' }).fill('optics');
        await dialog.getByLabel('Members').fill('rosa');
        await dialog.getByLabel('Budget of CPU hours').fill('0.001');
        await dialog.getByRole('button', { name: 'Save' }).click();
        await page.getByRole('button', { name: 'Submit a job' }).click();
        const buffer = Buffer.from(
          '#!/bin/sh\r\n#SBATCH --mem=180 -t 60\r\nsleep 11; echo $SLURM_JOB_ACCOUNT\r\n',
        );
        await dialog
          .getByLabel('Load a file')
          .setInputFiles({ name: 'fit.sh', mimeType: 'text/plain', buffer });
        await dialog.getByText('sleep 11').waitFor();
        await dialog.getByRole('button', { name: 'Submit' }).click();
        await page.getByRole('link', { name: 'fit.sh' }).click();
        await page.getByText('of 180 MiB: 64 MiB is enough').waitFor();
        await page.getByTestId('output').getByText('optics').waitFor();
        await inspect('linux-job');
        await page.getByRole('button', { name: 'Submit with the suggestion' }).click();
        await dialog.getByRole('button', { name: 'Submit' }).click();
        await page.getByText('its project has used its CPU hours').waitFor();
        await page.getByRole('row', { name: 'Memory 64 MiB' }).waitFor();
        await page.getByRole('button', { name: 'Cancel the job' }).click();
        await dialog.getByRole('button', { name: 'Cancel the job' }).click();
        await visit(page, `${stack.url}/drvms/lab/jobs`);
        await page.getByRole('row', { name: /^optics rosa .*used up/ }).waitFor();
        await inspect('linux-projects');
        await eventually(
          'its usage is collected',
          async () => (await stack.rest('GET', 'usage?project=optics')).body.total.jobs === 1,
        );
        await visit(page, `${stack.url}/usage?by=person`);
        await page.getByRole('img', { name: /^Core-hours per day/ }).waitFor();
        await inspect('linux-usage');
        await page.getByRole('button', { name: 'rosa' }).last().click();
        await page.getByRole('button', { name: 'Remove the filter rosa' }).waitFor();
        await page.getByRole('combobox', { name: 'Group by' }).selectOption('project');
        await page.getByRole('row', { name: /^optics fisica/ }).waitFor();
        await stack.json(...words('project remove lab optics'));
      },
      SLOW_MS,
    );

    it(
      'lists its accounts, and sets the policy of its queue',
      async () => {
        await visit(page, `${stack.url}/drvms/lab/configuration`);
        await page.getByRole('row', { name: 'rosa (you) 2000 /home/rosa' }).waitFor();
        await page.getByRole('button', { name: 'Edit Queue policy' }).click();
        await page.getByLabel('Longest time limit').fill('120');
        await page.getByLabel('Licenses').fill('matlab:5, ansys');
        await keepScreenshot(page, 'linux-policy');
        await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
        await page.getByRole('row', { name: 'matlab:5, ansys:1' }).waitFor();
        await keepScreenshot(page, 'linux-accounts');
        expect(await axeViolations(page)).toEqual([]);
        expect((await stack.rest('GET', 'drvms/lab/job-policy')).body.maxMinutes).toBe(120);
      },
      SLOW_MS,
    );

    it(
      'has tables of jobs that fit at 1280 px in Spanish',
      async () => {
        const storageState = await page.context().storageState();
        const viewport = { width: 1280, height: 800 };
        await using context = await browser.newContext({ locale: 'es-AR', viewport, storageState });
        const narrow = await context.newPage();
        const script = '#!/bin/sh\n#SBATCH --mem=30 -J barrido-de-parametros-largo\nexit 3\n';
        await stack.rest('POST', 'drvms/lab/jobs', { script });
        await eventually('the job is in the history', async () =>
          (await stack.list('job-history')).some(({ exitCode }) => exitCode === 3),
        );
        for (const path of ['drvms/lab/jobs', 'jobs/history']) {
          await visit(narrow, `${stack.url}/${path}`);
          const box = narrow.locator('.scrolled', { hasText: 'barrido' });
          expect(await box.evaluate((each) => each.scrollWidth - each.clientWidth)).toBe(0);
        }
      },
      SLOW_MS,
    );

    it(
      "opens an application before the portal's scripts have loaded, and says why another fails",
      async () => {
        const value = [
          {
            name: 'listing',
            title: 'Listing',
            port: 8000,
            command: 'python3 -m http.server --bind 127.0.0.1',
          },
          { name: 'broken', title: 'Broken', port: 8001, command: 'exit 3' },
        ];
        await stack.json('setting', 'set', 'site.applications', JSON.stringify(value));
        await using tab = await page.context().newPage();
        await tab.goto(`${stack.url}/open?drvm=lab&application=broken`);
        await tab.getByText('Broken ended before it accepted a connection: exit code 3').waitFor();
        await tab.goto(`${stack.url}/open?drvm=lab&application=listing`, { waitUntil: 'commit' });
        await tab.getByText('Directory listing').waitFor();
        await tab.route('**/_next/**/*.js', (route) => route.abort());
        await tab.goto(`${stack.url}/open?drvm=lab&application=listing`, { waitUntil: 'commit' });
        await tab.getByText('Directory listing').waitFor();
        const { pid } = (await stack.list('drvms/lab/processes')).find(({ command }) =>
          /^Listing/.test(command),
        );
        await stack.json('kill', 'lab', String(pid));
        await stack.rest('DELETE', 'settings/site.applications');
      },
      SLOW_MS,
    );

    labTest(
      'starts an application of the site as a job, with the defaults of its form',
      async () => {
        const supra = await pageOf('saul', 'supra-admin', '/settings');
        const form = supra.getByRole('dialog');
        await supra.getByRole('button', { name: /^Edit: Applications besides/ }).click();
        await form.getByRole('button', { name: 'Add an application' }).click();
        await form.getByLabel('Title').fill('<i>Files</i>');
        await form.getByLabel('Short name').fill('files');
        await form.getByLabel('Port').fill('8000');
        await form.getByLabel('Command').fill('python3 -m http.server --bind 127.0.0.1');
        await keepScreenshot(supra, 'linux-site-applications');
        expect(await axeViolations(supra)).toEqual([]);
        await form.getByRole('button', { name: 'Save' }).click();
        await form.waitFor({ state: 'detached' });
        await supra.context().close();

        const dialog = page.getByRole('dialog');
        await visit(page, `${stack.url}/drvms/lab`);
        await page.getByRole('button', { name: 'Applications' }).click();
        await dialog.getByRole('button', { name: 'Start <i>Files</i> as a job' }).click();
        await dialog.getByLabel('Time limit').waitFor();
        await keepScreenshot(page, 'linux-application-job');
        expect(await axeViolations(page)).toEqual([]);
        const opened = page.context().waitForEvent('page');
        await dialog.getByRole('button', { name: 'Start', exact: true }).click();
        const tab = await opened;
        await tab.getByRole('link', { name: 'where.txt' }).waitFor();
        await tab.close();
        expect(await stack.list('drvms/lab/jobs?phase=active')).toMatchObject([
          { name: '<i>Files</i> (rosa)', state: 'RUNNING', cpus: 1, timeLimitSeconds: 7_200 },
        ]);
        await dialog.getByRole('link', { name: /^Runs as job/ }).waitFor();
        await keepScreenshot(page, 'linux-applications');
        await dialog.getByRole('button', { name: 'Stop <i>Files</i>' }).click();
        await dialog.getByRole('button', { name: 'Stop', exact: true }).click();
        await dialog.getByRole('button', { name: 'Start <i>Files</i> as a job' }).waitFor();
      },
      SLOW_MS,
    );

    it(
      'leaves the directory and the site’s accounts to a supra-administrator',
      async () => {
        const supra = await pageOf('sonia', 'supra-admin', '/settings');
        const dialog = supra.getByRole('dialog');
        const save = async (screenshot) => {
          await keepScreenshot(supra, screenshot);
          expect(await axeViolations(supra)).toEqual([]);
          await dialog.getByRole('button', { name: 'Save' }).click();
          await dialog.waitFor({ state: 'detached' });
        };
        await supra.getByRole('button', { name: /^Edit: LDAP directory/ }).click();
        await dialog.getByLabel('Enable sign-in by LDAP').click();
        await dialog.getByRole('textbox', { name: 'Server' }).fill('ldaps://127.0.0.1:1');
        await dialog.getByLabel('Base DN of people').fill('dc=example');
        await save('linux-directory');
        await supra.getByText('ldaps://127.0.0.1:1').waitFor();
        await stack.rest('DELETE', 'settings/signIn.directory');

        await visit(supra, `${stack.url}/departments`);
        await supra.getByRole('button', { name: 'Actions for rosa' }).click();
        await supra.getByRole('menuitem', { name: 'Edit profile' }).click();
        await dialog.getByLabel('Site account').fill('rgil');
        await save('linux-site-account');
        expect((await stack.rest('GET', 'users/rosa')).body.siteAccount).toBe('rgil');

        await visit(supra, `${stack.url}/drvms/new`);
        await supra.getByText('Advanced settings').click();
        await supra.getByRole('combobox', { name: 'Operating system' }).selectOption('linux');
        await supra.getByLabel('Use the site’s accounts').check();
        await supra.getByRole('textbox', { name: 'Name' }).fill('hpc');
        await supra.getByText('Equivalent CLI').click();
        await supra.getByText('--accounts site').waitFor();
        await keepScreenshot(supra, 'linux-new-site');
        await supra.context().close();
      },
      SLOW_MS,
    );

    it(
      "offers, lists and deletes the department's images",
      async () => {
        const upload = stack.spawn(words('image import tools - --tenant fisica'));
        upload.stdin.end(await tarOf({ 'bin/sh': '' }));
        expect(await once(upload, 'exit')).toEqual([0, null]);
        const other = await page.context().newPage();
        await visit(other, `${stack.url}/drvms/new`);
        await other.getByRole('combobox', { name: 'Image' }).selectOption('tools');
        await visit(other, `${stack.url}/images`);
        await other.getByRole('row', { name: 'tools' }).getByText('Imported').waitFor();
        await keepScreenshot(other, 'linux-images');
        expect(await axeViolations(other)).toEqual([]);
        await other.getByRole('button', { name: 'Actions for tools' }).click();
        await other.getByRole('menuitem', { name: 'Delete' }).click();
        await other.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
        await other.getByText('No images yet').waitFor();
        await other.close();
      },
      SLOW_MS,
    );

    labTest(
      'moves bash with an editor open under its console',
      async () => {
        await visit(page, `${stack.url}/drvms/lab/console`);
        await page.getByRole('button', { name: 'New console' }).click();
        await page.locator('[role=status][data-state=live]').waitFor();
        const screen = page.locator('.xterm-rows');
        // What is typed before the prompt is shown twice.
        await screen.getByText('$').waitFor();
        await page.keyboard.type('kept=$((6 * 7)); vim -n -u NONE -N -c "set showmode" notes.txt\n');
        await screen.getByText('[New').waitFor();
        await page.keyboard.type('ityped before');
        await screen.getByText('typed before').waitFor();

        const login = async () =>
          (await stack.list('drvms/lab/processes')).find(({ command }) => command === 'login (rosa)');
        const { pid, node } = await login();
        const target = node === 'node1' ? 'node2' : 'node1';
        const other = await page.context().newPage();
        await visit(other, `${stack.url}/drvms/lab`);
        await other.getByRole('button', { name: `Migrate process ${pid}` }).click();
        const dialog = other.getByRole('dialog');
        await dialog.getByRole('radio', { name: target }).click();
        await dialog.getByText(/^About .* will be transferred, with a pause of/).waitFor();
        await keepScreenshot(other, 'linux-migrate');
        await dialog.getByRole('button', { name: 'Migrate', exact: true }).click();
        await dialog.getByText(`Moved from ${node} to ${target}`).waitFor();
        await other.close();

        await page.bringToFront();
        await page.locator('.xterm-helper-textarea').focus();
        await page.keyboard.type(', and after the move');
        await screen.getByText('typed before, and after the move').waitFor();
        await keepScreenshot(page, 'linux-console');
        await page.keyboard.press('Control+c');
        await screen.getByText('INSERT').waitFor({ state: 'detached' });
        await page.keyboard.type(':wq\n');
        await screen.getByText('kept=$((6 * 7))').waitFor();
        await page.keyboard.type('echo "bash kept $kept"\n');
        await screen.getByText('bash kept 42').waitFor();
        expect((await stack.drvs('cp', 'lab:/home/rosa/notes.txt', '-')).stdout).toBe(
          'typed before, and after the move\n',
        );
        expect(await login()).toMatchObject({ pid, node: target });
      },
      SLOW_MS,
    );

    it(
      'is created with only a name, and runs a job that is filled in with the examples of its form',
      async () => {
        await stack.json(...words('node inventory node1 set cpu.ratio=2'));
        await visit(page, `${stack.url}/drvms/new`);
        await page.getByRole('radio', { name: 'Jobs and SSH' }).check();
        await page.getByRole('textbox', { name: 'Name' }).fill('plain');
        await page.getByText('The largest job on one node').waitFor();
        await page.locator('form button[type=submit]').click();
        await page.getByRole('button', { name: 'Run a program' }).waitFor();
        await visit(page, `${stack.url}/drvms/plain/jobs`);
        await page.getByRole('button', { name: 'Submit a job' }).click();
        const dialog = page.getByRole('dialog');
        await dialog.getByRole('textbox', { name: 'Script' }).fill('#!/bin/bash\nsleep 1');
        const fields = await dialog.getByPlaceholder(/^such as /).all();
        expect(fields.length).toBeGreaterThanOrEqual(4);
        for (const field of fields)
          await field.fill((await field.getAttribute('placeholder'))!.replace('such as ', ''));
        await dialog.getByRole('button', { name: 'Submit' }).click();
        const first = await eventually(
          'an element has ended',
          async () => (await stack.list('drvms/plain/jobs?phase=ended'))[0],
        );
        expect(first).toMatchObject({ id: expect.stringMatching(/^1_\d+$/), state: 'COMPLETED' });
        await stack.json(...words('job cancel plain 1'));
      },
      SLOW_MS,
    );
  });
});
