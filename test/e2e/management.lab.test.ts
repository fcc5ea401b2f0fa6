// A cluster and a course, run from a real browser. The cases share one stack, in this order.
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { axeViolations, keepScreenshot, launchBrowser, signIn, visit } from '../support/browser.js';
import { tarOf } from '../support/image-archives.js';
import { writeMockGpus } from '../support/mock-gpu.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, startStackFrom, words } from '../support/stack.js';

jest.setTimeout(900_000);
const INSTALL = { timeout: 900_000 };
let stack: Stack;
let browser: Browser;
let folder: string;

const drvs = (line) => stack.json(...words(line));
const newContext = (locale) => browser.newContext({ locale, viewport: { width: 1366, height: 860 } });
const press = (page, name) => page.getByRole('button', { name, exact: true }).last().click();
const go = (page, path) => visit(page, `${stack.url}${path}`);
const send = (page) => page.getByRole('dialog').locator('button[type=submit]').click();
const ended = (page, state) => page.locator(`[role=status][data-state=${state}]`).last().waitFor(INSTALL);
const get = async (path) => (await stack.rest('GET', path)).body;

async function save(page) {
  await send(page);
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

async function inspect(page, name) {
  await keepScreenshot(page, `manage-${name}`);
  expect(await axeViolations(page)).toEqual([]);
}

describeWith('chromium', 'conda')('The portal', () => {
  describeAsRoot('of two nodes', () => {
    let admin: Page;

    beforeAll(async () => {
      folder = mkdtempSync('/opt/drvs-test-');
      chmodSync(folder, 0o755);
      writeMockGpus(folder);
      stack = await startStackFrom(ROOT, words('--no-demo --nodes 2'), {
        DRVS_SSH_PORT: '0',
        DRVS_CDI: folder,
      });
      browser = await launchBrowser();
      const { password } = await drvs('user create sara --role supra-admin');
      admin = await signIn(await newContext('en-GB'), stack.url, 'sara', password, '/');
    });
    afterAll(async () => {
      await browser?.close();
      await stack?.stop();
      rmSync(folder, { recursive: true });
    });

    describe('lets an administrator', () => {
      async function nodeSetting(name) {
        await press(admin, 'More');
        await admin.getByRole('menuitem', { name, exact: true }).click();
      }

      test('add a department from the list of what is left to set up', async () => {
        await admin.getByRole('link', { name: 'Create a department' }).waitFor();
        await inspect(admin, 'new-cluster');
        await admin.getByRole('link', { name: 'Create a department' }).click();
        await press(admin, 'Create a department');
        await admin.getByRole('dialog').getByLabel('Name').fill('fisica');
        await save(admin);
        await press(admin, 'Actions for fisica');
        await admin.getByRole('menuitem', { name: 'Allowed DVOS' }).click();
        await admin.getByRole('checkbox', { name: 'may create linux DRVMs' }).check();
        await save(admin);
      });

      test("change a node's labels, taints and inventory, cordon it, and read its checks", async () => {
        for (const node of ['node2', 'node1']) {
          await go(admin, `/nodes/${node}`);
          await nodeSetting('Inventory');
          await admin.getByRole('group', { name: /^CPU/ }).getByLabel('Overcommit ratio').fill('12');
          await save(admin);
        }
        await nodeSetting('Labels');
        await admin.getByRole('dialog').getByRole('textbox').fill('room=b12');
        await save(admin);
        await admin.getByRole('cell', { name: 'room=b12' }).waitFor();
        await nodeSetting('Taints');
        await admin.getByRole('dialog').getByRole('textbox').fill('gpu');
        await send(admin);
        await admin.getByText('a taint is key=value:NoSchedule').waitFor();
        await press(admin, 'Cancel');
        await nodeSetting('Test the power driver');
        await send(admin);
        await admin.getByRole('dialog').getByRole('status').getByText('on', { exact: true }).waitFor();
        await admin.keyboard.press('Escape');
        await nodeSetting('Cordon');
        await save(admin);
        await admin.getByRole('button', { name: 'Restore' }).waitFor();
        await nodeSetting('Uncordon');
        await save(admin);
        expect((await get('nodes/node1')).state).toBe('up');
        await go(admin, '/nodes?view=health');
        await admin.getByText(/checks (passed|needs? attention)/).waitFor();
        await inspect(admin, 'health');
      });

      test('add a folder, a grant and an image', async () => {
        await go(admin, '/storage');
        await press(admin, 'Edit fisica');
        await admin.getByRole('dialog').getByRole('textbox').fill('/no/such/folder');
        await send(admin);
        await admin.getByText('Name the real path').waitFor();
        await admin.getByRole('dialog').getByRole('textbox').fill(`${folder}/lib`);
        await save(admin);
        await go(admin, '/network');
        await press(admin, 'Edit fisica');
        await admin.getByRole('textbox', { name: 'Outbound access' }).fill('203.0.113.0/24');
        await save(admin);
        expect(await get('tenants/fisica/site-access')).toMatchObject({
          folders: [`${folder}/lib`],
          outbound: ['203.0.113.0/24'],
        });
        await go(admin, '/images');
        await press(admin, 'Upload an image');
        await admin.getByRole('dialog').getByLabel('Name').fill('tools');
        await admin.getByLabel('Archive').setInputFiles({
          name: 'tools.tar',
          mimeType: 'application/x-tar',
          buffer: Buffer.from(await tarOf({ 'bin/sh': '' })),
        });
        await send(admin);
        await ended(admin, 'succeeded');
        await inspect(admin, 'image');
      });

      test('create a DRVM for jobs, grant it a range, and find that it fills the pool', async () => {
        await go(admin, '/drvms/new');
        await admin.getByText('The largest job on one node').waitFor();
        await admin.getByRole('textbox', { name: 'Name' }).fill('lab');
        await inspect(admin, 'purpose');
        await press(admin, 'Create');
        await eventually('lab runs', async () => (await get('drvms/lab')).state === 'running', 600_000);
        await admin.getByRole('link', { name: 'Configuration' }).click();
        await press(admin, 'Edit Network');
        await admin.getByRole('textbox', { name: 'Outbound access' }).fill('198.51.100.0/24');
        await save(admin);
        await inspect(admin, 'configuration');
        await go(admin, '/network');
        await admin.getByRole('row', { name: 'lab 198.51.100.0/24' }).waitFor();
        await inspect(admin, 'network');
        await go(admin, '/drvms/lab/jobs');
        await press(admin, 'Submit a job');
        await admin
          .getByRole('textbox', { name: 'Script' })
          .fill('#!/bin/sh\nhead -c 50M /dev/urandom >big; sleep 3000\n');
        await save(admin);
        await go(admin, '/jobs');
        await admin.getByRole('row', { name: 'running' }).waitFor(INSTALL);
        await inspect(admin, 'jobs');
        await go(admin, '/storage');
        await admin.getByRole('row', { name: /^lab fisica 5\d(\.\d)? MiB/ }).waitFor({ timeout: 180_000 });
        await inspect(admin, 'storage');
      });

      test('attach a GPU, see it in the preview of a drain, and drain', async () => {
        const [{ node }] = (await get('drvms/lab')).nodes;
        const device = async (action) => {
          await admin.getByRole('button', { name: /^Actions for .*gpu=0/ }).click();
          await admin.getByRole('menuitem', { name: action }).click();
          await save(admin);
        };
        await go(admin, `/nodes/${node}`);
        await device('Attach');
        await admin.getByRole('row', { name: /gpu=0.* lab/ }).waitFor();
        await press(admin, 'Drain');
        await admin.getByRole('dialog').getByRole('row', { name: /^lab/ }).waitFor();
        await inspect(admin, 'drain-with-gpu');
        await press(admin, 'Cancel');
        await device('Detach');
        await press(admin, 'Drain');
        await admin.getByText('with a pause of about').first().waitFor();
        await inspect(admin, 'drain');
        await press(admin, 'Drain');
        await ended(admin, 'succeeded');
        expect((await get('drvms/lab')).nodes[0].node).not.toBe(node);
        await drvs('drvm delete lab --yes');
        await drvs(`node restore ${node}`);
        await go(admin, '/activity?view=audit');
        await press(admin, 'Verify the log');
        await admin.getByText('The log is intact').waitFor();
      });
    });

    describe('lets a teacher, in Spanish,', () => {
      let teacher: Page;
      let student: Page;
      let notebook: Page;
      let invitation: string;

      async function run(kernel, code) {
        await notebook.locator('.lm-TabBar-addButton:visible').first().click();
        await notebook
          .locator(`.jp-LauncherCard[data-category=Notebook][title="${kernel}"]:visible`)
          .first()
          .click();
        const shown = notebook.locator('.jp-NotebookPanel:visible');
        await notebook.getByText(`${kernel} | Idle`).waitFor({ timeout: 120_000 });
        await shown.locator('.jp-Cell .cm-content').last().fill(code);
        await notebook.keyboard.press('Shift+Enter');
        return shown.locator('.jp-OutputArea-output');
      }

      async function build(packages) {
        await press(teacher, 'Cambiar los paquetes');
        await teacher.getByRole('textbox', { name: 'Paquetes' }).fill(packages);
        await send(teacher);
      }

      test('create a course with pandas, matplotlib and R, within a quota', async () => {
        const field = (name) => admin.getByRole('dialog').getByRole('textbox', { name });
        await go(admin, '/templates');
        await press(admin, 'Create a template');
        const values = { Name: 'aula', CPU: '1.5', Memory: '1536Mi', Nodes: '1', 'Lease (days)': '30' };
        for (const [name, value] of Object.entries(values)) await field(name).fill(value);
        await admin.getByRole('combobox', { name: 'Department' }).selectOption('fisica');
        await admin.getByRole('combobox', { name: 'DVOS' }).selectOption('linux');
        await save(admin);
        await go(admin, '/departments');
        await press(admin, 'Add a user');
        await field(/^Name/).fill('tomas');
        await admin.getByRole('dialog').getByRole('combobox', { name: 'Department' }).click();
        await admin.getByRole('listbox').getByRole('option', { name: 'fisica' }).click();
        await send(admin);
        const password = await admin.getByTestId('secret').textContent();
        teacher = await signIn(await newContext('es-AR'), stack.url, 'tomas', password, '/');
        await go(admin, '/courses');
        await press(admin, 'Add a teacher');
        await admin.getByLabel('Username').fill('tomas');
        await admin.getByRole('dialog').getByLabel('DRVMs').fill('5');
        await save(admin);
        await teacher.reload();
        await teacher.locator('main a[href$="/courses/new"]').click();
        await teacher.locator('input[name=name]').fill('datos');
        await teacher.getByRole('textbox', { name: 'Paquetes' }).fill('pandas, matplotlib, R');
        await press(teacher, 'Pegar direcciones');
        await teacher.locator('textarea:not([name=packages])').fill('irene@u.example');
        await teacher.getByRole('row', { name: 'irene' }).waitFor();
        await inspect(teacher, 'new-course');
        await teacher.locator('form button[type=submit]').click();
        await ended(teacher, 'succeeded');
        const [links] = await Promise.all([
          teacher.waitForEvent('download'),
          press(teacher, 'Descargar los enlaces'),
        ]);
        [invitation] = /http[^",;\s]+/.exec(readFileSync(await links.path(), 'utf8'));
        await teacher.locator('main a[href*=datos]').click();
        await teacher.getByText('kernels: Python, R').waitFor();
        await inspect(teacher, 'course');
      });

      test('whose student plots in both kernels, and has one Python', async () => {
        student = await (await newContext('es-AR')).newPage();
        await visit(student, invitation);
        await student.locator('input[name=password]').fill('siete puertos tranquilos');
        await student.keyboard.press('Enter');
        [notebook] = await Promise.all([
          student.context().waitForEvent('page'),
          student.getByRole('link', { name: 'JupyterLab' }).click(),
        ]);
        await notebook.waitForURL(/\.localhost/, INSTALL);
        await notebook.locator('.jp-LauncherCard').first().waitFor({ timeout: 120_000 });
        const python = await run(
          'Python 3',
          'import pandas, sys\nout = !pip --version\nprint("same", sys.prefix in out[0])\npandas.Series([1, 4, 9]).plot()',
        );
        await python.locator('img').waitFor({ timeout: 120_000 });
        await python.getByText('same True').waitFor();
        await keepScreenshot(notebook, 'manage-python');
        await (await run('R', 'plot(1:9)')).locator('img').waitFor({ timeout: 120_000 });
        await keepScreenshot(notebook, 'manage-r');
      });

      test('learn that a package does not exist, and add one that new kernels get', async () => {
        await build('pandas matplotlib R pandaz-no-existe');
        await teacher.getByText('conda-forge no tiene pandaz-no-existe').first().waitFor(INSTALL);
        await inspect(teacher, 'unknown-package');
        await teacher.keyboard.press('Escape');
        await build('pandas matplotlib R tabulate');
        await ended(teacher, 'succeeded');
        await teacher.keyboard.press('Escape');
        await (await run('Python 3', 'import tabulate; print("has", tabulate.__name__)'))
          .getByText('has tabulate')
          .waitFor();
        await notebook.close();
      });

      test('collect, and return feedback to a stopped DRVM, which the student reads', async () => {
        await drvs('drvm stop datos-irene');
        await press(teacher, 'Nueva tarea');
        await teacher.getByRole('dialog').getByLabel('Nombre').fill('tp1');
        await teacher.locator('input[name=path]').fill('/home');
        await teacher
          .getByRole('dialog')
          .getByLabel('Plazo')
          .fill(
            await teacher.evaluate(() =>
              new Date(Date.now() + 70_000).toLocaleString('sv').replace(' ', 'T').slice(0, 16),
            ),
          );
        await teacher.getByRole('dialog').getByRole('checkbox').uncheck();
        await save(teacher);
        await teacher.getByText('Descargar entregas').waitFor({ timeout: 180_000 });
        await press(teacher, 'tp1');
        await press(teacher, 'Devolver: irene@u.example');
        await teacher.getByLabel('Comentario').fill('=Muy bien <b>Irene</b>');
        await teacher
          .getByRole('dialog')
          .getByLabel('Archivos')
          .setInputFiles({ name: 'notas.txt', mimeType: 'text/plain', buffer: Buffer.from('9/10') });
        await send(teacher);
        await teacher.getByRole('cell', { name: 'Muy bien' }).waitFor();
        await inspect(teacher, 'submissions');
        const [list] = await Promise.all([
          teacher.waitForEvent('download'),
          press(teacher, 'Exportar la lista'),
        ]);
        expect(readFileSync(await list.path(), 'utf8')).toContain(`"'=Muy bien <b>Irene</b>"`);
        await student.reload();
        await student.getByText('=Muy bien <b>Irene</b>').waitFor();
        await inspect(student, 'receipt');
        const [file] = await Promise.all([
          student.waitForEvent('download'),
          student.getByText('notas.txt').click(),
        ]);
        expect(readFileSync(await file.path(), 'utf8')).toBe('9/10');
        expect((await get('drvms/datos-irene')).state).toBe('stopped');
      });
    });
  });
});
