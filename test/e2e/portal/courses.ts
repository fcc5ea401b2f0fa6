import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { strFromU8, unzipSync } from 'fflate';
import type { Locator, Page } from 'playwright-core';
import { axeViolations, keepScreenshot, visit } from '../../support/browser.js';
import { eventually } from '../../support/stack.js';
import { stackSql } from '../../support/stack-sql.js';
import { contextOf, create, createUser, deleteDrvms, newContext, stack } from './site.js';

const MOODLE = [
  '\u{feff}Nombre,Apellido(s),"Dirección de correo",Grupos',
  'María,Núñez,mnunez@example.edu,A',
  'Tomás,"<b>Ríos</b>",trios@example.edu,A',
  'Julia,Paz,jpaz(at)example.edu,B',
].join('\r\n');

const roster = (text: string) => ({ name: 'Redes.csv', mimeType: 'text/csv', buffer: Buffer.from(text) });
const LAPTOP = { locale: 'es-AR', viewport: { width: 1366, height: 768 } };
const button = (within: Page | Locator, name: string) => within.getByRole('button', { name, exact: true });
const dayIn = (days: number): string => new Date(Date.now() + days * 86_400_000).toISOString().slice(0, 10);

async function downloaded(control: Locator): Promise<Buffer> {
  const [download] = await Promise.all([control.page().waitForEvent('download'), control.click()]);
  return readFile(await download.path());
}

async function chooseFolder(control: Locator, name: string, files: Record<string, string>): Promise<void> {
  const folder = join(stack.data, '..', name);
  await mkdir(folder);
  for (const [file, text] of Object.entries(files)) await writeFile(join(folder, file), text);
  const [chooser] = await Promise.all([control.page().waitForEvent('filechooser'), control.click()]);
  await chooser.setFiles(folder);
}

/** Backdates the idle time. The API still has to measure the DRVM as idle, and stops it itself. */
async function idleUntilStopped(drvm: string): Promise<void> {
  await eventually(`${drvm} is stopped for being idle`, async () => {
    const [lease] = await stackSql(
      stack,
      `UPDATE lease SET idle_since = '2020-01-01Z' FROM drvm
       WHERE drvm.id = lease.drvm_id AND drvm.name = $1 RETURNING idle_acted_at`,
      [drvm],
    );
    return lease.idle_acted_at !== null;
  });
  await eventually('its stop has ended', async () =>
    (await stack.list<{ endedAt: string | null }>(`operations?drvm=${drvm}`)).every(({ endedAt }) => endedAt),
  );
}

export function courseTests() {
  it('takes a course from a Moodle export to the collected results, in Spanish on a laptop', async () => {
    await deleteDrvms();
    await create('tenants', { name: 'informatica' });
    await using teachers = await contextOf(
      await createUser('docente', 'tenant-admin', 'informatica'),
      LAPTOP,
    );
    const page = await teachers.newPage();
    await visit(page, `${stack.url}/courses`);
    const dialog = page.getByRole('dialog');

    // The administrator sets the course up without leaving the screen, or scrolling it.
    await page.getByRole('link', { name: 'Crear un curso' }).click();
    await button(page, 'Crear una plantilla').click();
    await dialog.getByRole('textbox', { name: 'Nombre' }).fill('chica');
    await button(dialog, 'Guardar').click();
    await dialog.waitFor({ state: 'detached' });
    await page.getByLabel('Último día').fill(dayIn(100));
    await page.getByLabel('Archivo CSV o xlsx').setInputFiles(roster(MOODLE));
    await page.getByText('Línea 4, columna «Dirección de correo»:').waitFor();
    await page.getByRole('row', { name: /^2 María Núñez mnunez@example\.edu redes-mnunez/ }).waitFor();
    await page.getByRole('cell', { name: 'Tomás <b>Ríos</b>' }).waitFor();
    await keepScreenshot(page, 'course-preview-light-es');
    expect(await page.evaluate(() => document.documentElement.scrollHeight)).toBe(768);
    expect(await axeViolations(page)).toEqual([]);
    await button(page, 'Crear con 2 personas').click();
    const links = String(await downloaded(button(page, 'Descargar los enlaces')));
    await keepScreenshot(page, 'course-created-light-es');
    await page.getByRole('link', { name: 'Abrir el curso' }).click();

    await button(page, 'Repartir').click();
    await chooseFolder(button(dialog, 'Elegir una carpeta'), 'enunciado', { 'datos.txt': 'b\nc\na\n' });
    await dialog.getByText('1 archivo, 6 B: enunciado').waitFor();
    await keepScreenshot(page, 'course-hand-out-light-es');
    await button(dialog, 'Repartir').click();
    await page.getByText('entregado a 2 de 2').waitFor();

    // A student accepts the invitation, uploads a folder and runs a program.
    await using students = await newContext(LAPTOP);
    const hers = await students.newPage();
    const card = hers.getByRole('region', { name: 'redes-mnunez', exact: true });
    await visit(hers, /mnunez@example\.edu.*?(http[^",;]+)/.exec(links)![1]!);
    await hers.getByLabel('Contraseña nueva').fill('una clave solo mía');
    await button(hers, 'Guardar e ingresar').click();
    await card.getByText('Suya').waitFor();
    expect(await hers.getByText('redes-trios').count()).toBe(0);
    await keepScreenshot(hers, 'student-home-light-es');
    await card.getByRole('link', { name: 'Archivos' }).click();
    await button(hers, 'enunciado').waitFor();
    const script = 'sort /home/enunciado/datos.txt > /home/tp1/resultado.txt\necho listo\n';
    await chooseFolder(button(hers, 'Subir carpeta'), 'tp1', { 'ordenar.sh': script });
    await button(hers, 'tp1').click();
    await hers.getByRole('link', { name: 'ordenar.sh' }).waitFor();
    await keepScreenshot(hers, 'student-files-light-es');
    await hers.getByRole('link', { name: 'Mis DRVM' }).click();
    await card.getByRole('link', { name: 'Ejecutar' }).click();
    const run = hers.getByRole('dialog');
    await run.getByRole('textbox', { name: 'Programa' }).fill('/bin/sh');
    await run.getByRole('textbox', { name: 'Argumentos' }).fill('/home/tp1/ordenar.sh');
    await button(run, 'Ejecutar un programa').click();
    await hers.getByTestId('output').getByText('listo').waitFor();
    await hers.getByText('código de salida 0').waitFor();
    await keepScreenshot(hers, 'student-run-light-es');

    // After an idle stop, she starts the DRVM and downloads the result.
    await hers.getByRole('link', { name: 'Mis DRVM' }).click();
    await idleUntilStopped('redes-mnunez');
    await card.getByText('detenido', { exact: true }).waitFor();
    await keepScreenshot(hers, 'student-stopped-light-es');
    await button(card, 'Iniciar').click();
    await card.getByText('en marcha', { exact: true }).waitFor();
    await keepScreenshot(hers, 'student-started-light-es');
    await card.getByRole('link', { name: 'Archivos' }).click();
    await button(hers, 'tp1').click();
    await hers.getByRole('link', { name: 'resultado.txt' }).click();
    expect(String(await downloaded(hers.getByRole('dialog').getByRole('link', { name: 'Descargar' })))).toBe(
      'a\nb\nc\n',
    );

    // The administrator collects all, and sees whose work is missing.
    await button(page, 'Recoger').click();
    await dialog.getByLabel('Carpeta en cada DRVM').fill('/home/tp1');
    const archive = unzipSync(await downloaded(button(dialog, 'Descargar')));
    await button(dialog, 'Listo').click();
    expect(strFromU8(archive['redes/mnunez/resultado.txt']!)).toBe('a\nb\nc\n');
    expect(strFromU8(archive['redes/report.csv']!)).toMatch(/trios.*missing/);
    await page.getByRole('row', { name: /María Núñez.*aceptada.*2 archivos/ }).waitFor();
    await page.getByRole('row', { name: /Ríos.*pendiente.*sin archivos/ }).waitFor();
    await keepScreenshot(page, 'course-light-es');
    expect(await axeViolations(page)).toEqual([]);

    // The corrected roster adds only who was missing; ending the course can be undone by extending it.
    await button(page, 'Actualizar la lista').click();
    await dialog.getByLabel('Archivo CSV o xlsx').setInputFiles(roster(MOODLE.replace('(at)', '@')));
    await dialog.getByText('2 ya existen').waitFor();
    await keepScreenshot(page, 'course-sync-light-es');
    await button(dialog, 'Actualizar la lista').click();
    expect(String(await downloaded(button(dialog, 'Descargar los enlaces'))).match(/\w+(?=@)/g)).toEqual([
      'jpaz',
      'jpaz',
    ]);
    await button(dialog, 'Listo').click();
    await page.getByText('entregado a 3 de 3').waitFor();
    await page.getByRole('checkbox', { name: 'Seleccionar María Núñez' }).check();
    await button(page, 'Detener').click();
    await button(dialog, 'Detener').click();
    await dialog.getByText('Completado: 1 de 1.').waitFor();
    await button(dialog, 'Listo').click();
    await page.getByRole('button', { name: / con redes$/ }).click();
    await page.getByRole('menuitem', { name: 'Finalizar el curso' }).click();
    await button(dialog, 'Finalizar el curso').click();
    await button(page, 'Prorrogar').click();
    await dialog.getByLabel('Último día').fill(dayIn(200));
    await button(dialog, 'Prorrogar').click();
    await page.getByText('en curso', { exact: true }).waitFor();
  }, 300_000);
}
