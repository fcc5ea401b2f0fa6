// A course in a real browser, in Spanish, with JupyterLab and code-server from conda-forge. The cases share it, in this order.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { strFromU8, unzipSync } from 'fflate';
import type { Browser, Page } from 'playwright-core';
import { axeViolations, keepScreenshot, launchBrowser, signIn, visit } from '../support/browser.js';
import { startLtiPlatform } from '../support/lti-platform.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, startStackFrom, words } from '../support/stack.js';

jest.setTimeout(600_000);
const INSTALL = { timeout: 600_000 };
const ROSTER =
  'Quién;Contacto;Rol\nIrene Sosa;irene@u.example;Estudiante\nBruno Vidal;bruno.vidal.de.la.fuente.y.olmos@estudiantes.ingenieria.u.example;Estudiante\nEva Luz;eva@u.example;Ayudante';
let stack: Stack;
let browser: Browser;
let admin: Page;
let student: Page;
let notebook: Page;
let editor: Page;

const drvs = (line) => stack.json(...words(line));
const hers = async () => (await stack.rest('GET', 'drvms/redes-irene')).body;
const press = (page, name) => page.getByRole('button', { name, exact: true }).last().click();
const newContext = () => browser.newContext({ locale: 'es-AR', viewport: { width: 1366, height: 768 } });

async function inspect(page, name) {
  await keepScreenshot(page, name);
  expect(await axeViolations(page)).toEqual([]);
}

async function invitation(course, user, page) {
  const { body } = await stack.rest('POST', `courses/${course}/invitations`, { users: [user] });
  await visit(page, body.items[0].url);
  await page.getByText(`Tiene una invitación al curso ${course}`).waitFor();
}

async function accept(user) {
  const page = await (await newContext()).newPage();
  await invitation('redes', user, page);
  await page.locator('input[name=password]').fill('siete puertos tranquilos');
  await page.keyboard.press('Enter');
  return page;
}

async function open(name) {
  const [tab] = await Promise.all([
    student.context().waitForEvent('page'),
    student.getByRole('link', { name }).click(),
  ]);
  await tab.waitForURL(/\.localhost/, INSTALL);
  return tab;
}

async function compute(code, result) {
  await notebook.locator('.jp-Cell .cm-content').last().fill(code);
  await notebook.keyboard.press('Shift+Enter');
  await notebook.locator('.jp-OutputArea-output').getByText(result).waitFor();
}

describeWith('chromium', 'conda')('A course with notebooks', () => {
  describeAsRoot('on two nodes', () => {
    beforeAll(async () => {
      stack = await startStackFrom(ROOT, words('--no-demo --nodes 2'), { DRVS_SSH_PORT: '0' });
      browser = await launchBrowser();
      for (const node of ['node1', 'node2']) await drvs(`node inventory ${node} set cpu.ratio=12`);
      await drvs('tenant create fisica');
      await drvs('template create aula --dvos linux --cpu 1.5 --memory 1536Mi --nodes 1 --lease 30d');
      const { password } = await drvs('user create sara --role supra-admin');
      admin = await signIn(await newContext(), stack.url, 'sara', password, '/courses/new');
    });
    afterAll(async () => {
      await browser?.close();
      await stack?.stop();
    });

    test('is created from pasted cells whose columns are chosen', async () => {
      await admin.locator('input[name=name]').fill('redes');
      await press(admin, 'Pegar direcciones');
      await admin.locator('textarea:not([name=packages])').fill(ROSTER);
      await admin.getByLabel('Correo', { exact: true }).selectOption('Contacto');
      await admin.getByLabel('Nombre completo').selectOption('Quién');
      await admin.getByRole('row', { name: /Eva Luz.*Ayudante/ }).waitFor();
      await inspect(admin, 'course-roster');
      expect(
        await admin.locator('section:has(> table)').evaluate((box) => box.scrollWidth - box.clientWidth),
      ).toBe(0);
      await admin.locator('form button[type=submit]').click();
      await admin.locator('main a[href*=redes]').click();
      await press(admin, 'Nueva tarea');
      await admin.getByRole('dialog').getByLabel('Nombre').fill('tp1');
      await admin
        .getByRole('dialog')
        .getByLabel('Plazo')
        .fill(new Date(Date.now() + 172_800_000).toISOString().slice(0, 16));
      await press(admin, 'Crear');
      const [chooser] = await Promise.all([
        admin.waitForEvent('filechooser'),
        press(admin, 'Elegir archivos'),
      ]);
      await chooser.setFiles({ name: 'enunciado.txt', mimeType: 'text/plain', buffer: Buffer.from('6 × 7') });
      await admin.getByRole('dialog').locator('button[type=submit]').click();
      await admin.getByRole('dialog').waitFor({ state: 'detached' });
    });

    test('a student accepts the invitation, opens JupyterLab with one click, and computes', async () => {
      student = await accept('irene@u.example');
      await student.getByText('sin uso, se suspende').waitFor();
      await inspect(student, 'course-card');
      notebook = await open('JupyterLab');
      await notebook.locator('.jp-LauncherCard[data-category=Notebook]').first().click();
      await notebook.getByText('| Idle').waitFor();
      await compute('x = 6 * 7; x', '42');
      await compute('import sys\npip = !pip --version\nprint("same", sys.prefix in pip[0])', 'same True');
    });

    test('a cell that takes too much memory ends its kernel alone, and she is told why', async () => {
      await notebook
        .locator('.jp-Cell .cm-content')
        .last()
        .fill('held = [b"x" * 2**24 for _ in range(1000)]');
      await notebook.keyboard.press('Shift+Enter');
      await notebook.getByRole('button', { name: 'Ok' }).click();
      await notebook.getByRole('alert').getByText('se agotó la memoria').waitFor();
      await keepScreenshot(notebook, 'course-kernel-killed');
      await press(notebook, 'Cerrar');
      await compute('x = 6 * 7; f"again {x}"', 'again 42');
    });

    test('the next cell has its variables after a drain', async () => {
      editor = await open('VS Code');
      await editor.getByRole('treeitem', { name: 'tp1' }).waitFor();
      const index =
        'drvms/redes-irene/files/content?path=/home/.local/share/code-server/extensions/extensions.json';
      await eventually(
        'it keeps extensions in her home',
        async () => (await stack.rest('GET', index)).status === 200,
      );
      const [{ node }] = (await hers()).nodes;
      await drvs(`node drain ${node}`);
      expect((await hers()).nodes[0].node).not.toBe(node);
      await compute('x + 1', '43');
    });

    test('and after an idle suspension', async () => {
      // Its autosave, two minutes after a change, would resume it.
      await notebook.locator('.lm-TabBar-tab.jp-mod-dirty').waitFor({ state: 'detached', timeout: 150_000 });
      await drvs('drvm lease redes-irene --idle suspend:1m');
      await eventually('it is suspended', async () => (await hers()).suspended, 400_000);
      // Long enough for both tabs to poll and to reconnect.
      await notebook.waitForTimeout(40_000);
      expect((await hers()).suspended).toBe(true);
      await drvs('drvm lease redes-irene --idle suspend:1h');
      await compute('print(x, file=open("tp1/respuesta", "w")); x + 2', '44');
      await keepScreenshot(notebook, 'course-notebook');
    });

    test('an assistant collects at the deadline', async () => {
      const assistant = await accept('eva@u.example');
      await assistant.getByRole('link', { name: 'redes', exact: true }).click();
      await stack.rest('PUT', 'courses/redes/assignments/tp1/deadline', {
        dueAt: new Date(Date.now() + 3_000),
      });
      await assistant.getByText('1 de 2 con cambios').waitFor();
      await inspect(assistant, 'course-assistant');
      const [download] = await Promise.all([
        assistant.waitForEvent('download'),
        assistant.getByText('Descargar entregas').click(),
      ]);
      expect(strFromU8(unzipSync(readFileSync(await download.path()))['redes-tp1/irene/respuesta'])).toBe(
        '42\n',
      );
      await press(admin, 'tp1');
      await admin.getByText('Sin cambios').waitFor();
      await inspect(admin, 'course-submissions');
    });

    test('VS Code is there after both', async () => {
      await editor.reload();
      await editor.getByRole('treeitem', { name: 'tp1' }).waitFor();
      await drvs('drvm suspend redes-irene');
      await editor.keyboard.press('Shift');
      await eventually('a key resumes it', async () => (await hers()).state === 'running');
      await keepScreenshot(editor, 'course-vscode');
      for (const tab of [editor, notebook]) await tab.close();
    });

    test("the portal's editor creates a file, and its terminals share one task", async () => {
      await student.getByRole('link', { name: 'Archivos' }).click();
      await press(student, 'Nuevo archivo');
      await student.getByRole('dialog').getByLabel('Nombre').fill('a_b.py');
      await student.keyboard.press('Enter');
      await student.locator('.cm-content').fill('print("x_y", 2 * 21)  # uno\n');
      await student.keyboard.press('Control+s');
      await student.getByRole('dialog').getByText('Guardado').waitFor();
      await inspect(student, 'course-editor');
      for (const [line, shown] of [
        ['python3 a_b.py >/tmp/kept; exit', 'Terminó con el código 0'],
        ['cat /tmp/kept', 'x_y 42'],
      ]) {
        await visit(student, `${stack.url}/drvms/redes-irene/console`);
        await press(student, 'Nueva consola');
        await student.getByText('user@').waitFor();
        await student.locator('.xterm').click();
        await student.keyboard.type(`${line}\n`);
        await student.getByText(shown).waitFor();
      }
      await keepScreenshot(student, 'course-terminal');
    });

    test('the student takes a course of another department with the same account', async () => {
      await drvs('tenant create biologia');
      await stack.rest('POST', 'courses', {
        name: 'celulas',
        tenant: 'biologia',
        template: 'aula',
        file: btoa('irene@u.example a@u.example b@u.example'),
      });
      await invitation('celulas', 'biologia.irene@u.example', student);
      await press(student, 'Ya tengo una cuenta');
      await press(student, 'Aceptar como irene@u.example');
      await student.getByRole('link', { name: 'celulas-irene' }).waitFor();
      await press(student, 'fisica');
      await student.getByRole('link', { name: 'redes-irene' }).waitFor();
      await visit(student, `${stack.url}/account`);
      await student.getByLabel('Clave pública').fill('ssh-ed25519 AAAA');
      await press(student, 'Agregar clave');
      await student.getByText('no es una clave pública').waitFor();
      await inspect(student, 'course-account');
      await visit(admin, stack.url);
      await admin.getByRole('link', { name: '3 DRVM detenidas' }).waitFor();
      await inspect(admin, 'course-map');
    });

    test('JupyterLab starts despite a broken package in ~/.local', async () => {
      await drvs('drvm create own --tenant fisica --template aula --accounts shared');
      await drvs('app open own jupyterlab');
      await drvs('app stop own jupyterlab');
      const breakIt = `folder=$(/.drvs/apps/jupyterlab/bin/python -m site --user-site); mkdir -p $folder
        echo 'raise ImportError("broken")' >$folder/tornado.py; ! /.drvs/apps/jupyterlab/bin/jupyter-lab --version`;
      expect(await stack.drvs('run', 'own', 'sh', '-c', breakIt)).toMatchObject({ code: 0 });
      const page = await (await newContext()).newPage();
      await page.goto((await drvs('app open own jupyterlab')).url);
      await page.locator('.jp-LauncherCard').first().waitFor({ timeout: 120_000 });
    });

    test('a course is linked to Moodle, and its students reach JupyterLab from there, also from a frame', async () => {
      const moodle = await startLtiPlatform('moodle', stack.url);
      using _ = { [Symbol.dispose]: moodle.stop };
      moodle.people.optica = [
        { id: '1', role: 'Instructor' },
        { id: '2', username: 'luz', name: 'Luz Vega' },
        { id: '3', username: 'olga', name: 'Olga Rey' },
      ];
      await drvs(`lti register moodle --kind moodle --site ${moodle.url} --client-id ${moodle.clientId}`);
      const { password } = await drvs('user create olga --tenant fisica --role member');
      const file = btoa('username,role\npaz,teacher');
      await stack.rest('POST', 'courses', { name: 'optica', tenant: 'fisica', template: 'aula', file });
      const click = async (path) => {
        const page = await (await newContext()).newPage();
        await page.goto(moodle.url + path, { waitUntil: 'commit' });
        return page;
      };
      const early = await click('/click/optica/2');
      await early.getByText('aún no está vinculado').waitFor();

      await admin.goto(`${moodle.url}/click/optica/1`, { waitUntil: 'commit' });
      await admin.getByRole('option', { name: 'optica (fisica)' }).waitFor({ state: 'attached' });
      await admin.getByLabel('Curso de DRVS').selectOption('optica (fisica)');
      await inspect(admin, 'lti-link');
      await press(admin, 'Vincular');
      await admin.getByText('Olga Rey').waitFor();
      await inspect(admin, 'lti-course');

      const framed = await click('/framed/optica/2');
      const [tab] = await Promise.all([
        framed.context().waitForEvent('page'),
        framed.frameLocator('iframe').getByRole('link', { name: 'Abrir DRVS en una ventana nueva' }).click(),
      ]);

      const olga = await click('/click/optica/3');
      await olga.getByRole('link', { name: 'Usar mi cuenta' }).waitFor();
      await inspect(olga, 'lti-choice');
      await olga.getByRole('link', { name: 'Usar mi cuenta' }).click();
      await olga.locator('input[autocomplete=username]').fill('olga');
      await olga.locator('input[autocomplete=current-password]').fill(password);
      await olga.keyboard.press('Enter');
      await olga.getByText('como Olga Rey').waitFor();
      await inspect(olga, 'lti-connect');
      await press(olga, 'Conectar y continuar');
      for (const page of [tab, olga]) {
        await page.waitForURL(/jupyterlab-\w+\.localhost/, INSTALL);
        await page.locator('.jp-LauncherCard').first().waitFor();
      }
    });
  });
});
