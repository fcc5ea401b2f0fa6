// A queue of fisica that quimica shares, as people use it: ana and beto are in fisica, linus is in quimica, and marie administers that.
// The site's accounts are real ones of this machine, which the tests add and remove.
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { axeViolations, keepScreenshot, launchBrowser, signIn, visit } from '../support/browser.js';
import { startLinuxStack } from '../support/linux-stack.js';
import { readEverything } from '../support/read-everything.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { writeSlurmFiles } from './busy-site/university.js';
import { enter } from './interactive/applications.js';
import { addPerson, passwords, rest, run, SLOW_MS, setUpSite, stack, tokens } from './interactive/site.js';
import { drvs, sh, submit, taskOf, until, untilJob, untilOutput } from './people/lab.js';

jest.setTimeout(SLOW_MS);

const STEP_MS = 30_000;
/** Each is in the names, scripts, output and files of one department's work. */
const SECRETS = { ana: 'laser', linus: 'enzyme' };
const PEOPLE = ['ana', 'beto', 'linus', 'marie'];
const siteAccountOf = (name) => `drvs-${name}${process.pid}`;
let browser: Awaited<ReturnType<typeof launchBrowser>>;
let homes: string;

const onHost = (script) =>
  execFileSync('sh', ['-ec', `PATH=$PATH:/usr/sbin; ${script}`], { cwd: homes, stdio: 'pipe' });

async function pageOf(user, path, { locale = 'en-GB', width = 1360 } = {}) {
  const context = await browser.newContext({ locale, viewport: { width, height: 900 } });
  context.setDefaultTimeout(STEP_MS);
  return signIn(context, stack.url, user, passwords[user], path);
}

async function inspect(page, name) {
  await keepScreenshot(page, name);
  expect(await axeViolations(page)).toEqual([]);
  expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBeLessThanOrEqual(0);
}

function importTests() {
  test.each([
    { locale: 'es-AR', width: 360, open: 'Elegir archivos…', change: 'Partición quimica' },
    { locale: 'en-GB', width: 1360, open: 'Choose files…', change: 'Partition quimica', apply: 'Apply' },
  ])(
    "an administrator imports Slurm's files in $locale at $width px",
    async ({ open, change, apply, ...screen }) => {
      const page = await pageOf('head', '/drvms/lab/configuration', screen);
      await page.getByRole('button', { name: open }).click();
      const dialog = page.getByRole('dialog');
      await dialog.locator('input[type=file]').setInputFiles(writeSlurmFiles());
      await dialog.getByText(change).waitFor();
      await inspect(page, `slurm-import-${screen.locale}`);
      if (apply) {
        await dialog.getByRole('button', { name: apply }).click();
        await dialog.getByText('The import was applied.').waitFor();
        await inspect(page, 'slurm-import-applied');
      }
      expect((await sh('beto', 'sinfo -h -o %R | wc -l')).trim()).toBe(apply ? '4' : '1');
      await page.context().close();
    },
  );
}

function admittedTests(accountOf) {
  const jobs = {};

  beforeAll(async () => {
    await drvs('drvm share lab department:quimica');
    for (const [user, secret] of Object.entries(SECRETS)) {
      await sh(user, `mkdir -p work; echo ${secret} >work/${secret}; echo ${secret} >notes`);
      await untilJob(await submit(user, `--mem=50 -J ${secret}-past`, `echo ${secret}`), {
        state: 'COMPLETED',
      });
      jobs[user] = await submit(
        user,
        `--mem=50 -J ${secret} --comment=${secret}`,
        `echo ${secret}; exec -a ${secret} sleep 900`,
      );
      await untilOutput(user, jobs[user], secret);
    }
    await sh('ana', 'echo laser >/home/shared/laser');
    await until('the history has the past jobs', async () => (await stack.list('job-history')).length >= 2);
  }, SLOW_MS);

  test('an admitted person logs in and opens a notebook under their own account', async () => {
    const account = accountOf('linus');
    expect(await run('ssh lab@drvs "id -un; pwd; cat notes"', 'linus')).toBe(
      `${account}\n/home/${account}\nenzyme\n`,
    );
    await run(
      `ssh lab@drvs 'mkdir -p .local/bin; cd .local/bin; cat >jupyter-lab; chmod +x *' <${import.meta.dirname}/interactive/server.py`,
      'linus',
    );
    const notebook = await enter('jupyterlab', 'linus');
    const { text } = await notebook.get('/', { 'x-run': 'id -un; squeue -h -o "%a %j"' });
    expect(JSON.parse(text).output).toBe(`${account}\nquimica enzyme`);
  });

  test('an admitted person uploads and finds their files in the portal', async () => {
    const page = await pageOf('linus', '/drvms/lab/files');
    await page.getByText('notes', { exact: true }).waitFor();
    const file = { name: 'sample.csv', mimeType: 'text/csv', buffer: Buffer.from('ph,7\n') };
    await page.locator('input[type=file]').first().setInputFiles(file);
    await page.getByRole('row').filter({ hasText: file.name }).waitFor();
    await inspect(page, 'admitted-files');
    expect(await sh('linus', 'cat sample.csv')).toBe('ph,7\n');
    await page.context().close();
  });

  describe.each([
    ['linus', 'ana', /laser|optics/],
    ['marie', 'ana', /laser|optics/],
    ['beto', 'linus', /enzyme/],
  ])('%s sees nothing of the work of %s', (user, other, secret) => {
    const name = () => new RegExp(`\\b(${other}|${accountOf(other)})\\b`);

    test("in Slurm's commands and the files", async () => {
      const id = jobs[other];
      const seen = await sh(
        user,
        `squeue -a -l; squeue --json; squeue --start; squeue -j ${id}; scontrol show job; scontrol show job ${id}
        scontrol write batch_script ${id} -; scontrol show partition; scontrol show node; sacct -a -l; sacct -a --json
        sacct -j ${id} -B; sshare -a -l; sprio; sstat -j ${id}; seff ${id}; sacctmgr show assoc; sacctmgr show user; tasks
        cat /proc/*/cmdline`,
      );
      expect(seen).toContain('JOBID');
      expect(seen).not.toMatch(secret);
      expect(seen).not.toMatch(name());
      const files = await run(`ssh lab@drvs 'find /home 2>/dev/null; grep -rs . /home; true'`, user);
      expect(files).not.toContain(SECRETS[other]);
    });

    test('in REST and GraphQL', async () => {
      const { pid } = await taskOf(jobs[other]);
      const run = (await stack.list('drvms/lab/runs')).find((each) =>
        secret.test(JSON.stringify(each)),
      ).number;
      const path = `/home/${accountOf(other)}/notes`;
      const values = { drvm: 'lab', name: 'lab', job: jobs[other], pid, run, path, node: 'node1' };
      const seen = await readEverything(stack, tokens[user], values);
      expect(seen.get('/api/v1/drvms/lab')).toContain('"running"');
      expect(seen.get('drvm(name: "lab")')).toContain('"running"');
      const leaks = [...seen].filter(
        ([request, text]) => secret.test(text) || (!request.includes('path') && name().test(text)),
      );
      expect(leaks).toEqual([]);
    });

    test('in the portal', async () => {
      const page = await pageOf(user, '/');
      const own = ['', '/jobs', `/jobs/${jobs[other]}`, '/runs', '/configuration'].map(
        (tab) => `/drvms/lab${tab}`,
      );
      for (const path of ['/', ...own, '/jobs', '/usage', '/activity']) {
        await visit(page, stack.url + path);
        await page.waitForLoadState('networkidle');
        await keepScreenshot(page, `admitted-${user}${path.replaceAll('/', '-')}`);
        const text = await page.locator('body').innerText();
        for (const pattern of [secret, name()]) expect(`${path} ${text}`).not.toMatch(pattern);
      }
      await page.context().close();
    });
  });
}

function describeLab(accounts, tests) {
  describe(`with ${accounts} accounts`, () => {
    beforeAll(() =>
      drvs(
        `drvm create lab --tenant fisica --dvos linux --accounts ${accounts} --cpu 4 --memory 1600Mi --nodes node1,node2`,
      ),
    );
    afterAll(() => drvs('drvm delete lab --yes'));
    tests();
  });
}

describeAsRoot('A queue that departments share', () => {
  describeWith(
    'acl',
    'ssh',
    'chromium',
  )('with personal accounts or the site’s', () => {
    setUpSite(null, () => startLinuxStack(2, { DRVS_SSH_PORT: '0' }, true));
    beforeAll(async () => {
      browser = await launchBrowser();
      await rest('POST', 'tenants', { name: 'quimica' });
      const people = {
        head: { role: 'tenant-admin' },
        linus: { tenant: 'quimica' },
        marie: { tenant: 'quimica', role: 'tenant-admin' },
      };
      for (const [name, more] of Object.entries(people)) await addPerson(name, 'ed25519', more);
    });
    afterAll(() => browser?.close());

    describeLab('personal', () => {
      describe('before the admission', importTests);
      describe('after it', () => admittedTests((name) => name));
    });

    describeLab('site', () => {
      beforeAll(async () => {
        homes = mkdtempSync('/srv/drvs-test-homes-');
        onHost(`chmod 755 .; for name in ${PEOPLE.map(siteAccountOf).join(' ')}; do
          useradd -d $PWD/$name $name; install -d -m 700 -o $name -g $name $name; done`);
        for (const name of PEOPLE) await drvs(`user set ${name} --site-account ${siteAccountOf(name)}`);
      });
      afterAll(() =>
        onHost(
          `${PEOPLE.map((name) => `userdel -f ${siteAccountOf(name)} || :`).join('; ')}; rm -r ${homes}`,
        ),
      );
      admittedTests(siteAccountOf);
    });
  });
});
