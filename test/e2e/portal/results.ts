import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { unzipSync } from 'fflate';
import type { Locator } from 'playwright-core';
import { axeViolations, keepScreenshot } from '../../support/browser.js';
import { putFile } from '../../support/drvm-files.js';
import { member, open, stack, withAula } from './site.js';

const SVG =
  '<svg xmlns="http://www.w3.org/2000/svg" width="90" height="40"><script>top.hasRun=1</script></svg>';
const PNG =
  'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==';

async function downloaded(link: Locator): Promise<Buffer> {
  const [download] = await Promise.all([link.page().waitForEvent('download'), link.click()]);
  return readFile(await download.path());
}

const widthOf = (image: Locator) =>
  image.evaluate(async (element: HTMLImageElement) => {
    await element.decode();
    return element.naturalWidth;
  });

export function resultTests() {
  withAula();

  it('uploads a picked and a dropped folder, shows and edits their files, and downloads them', async () => {
    const local = join(stack.data, '../práctica');
    await mkdir(join(local, 'datos/vacía'), { recursive: true });
    const files = { 'notas.txt': 'uno\r\ndos\r\n', 'plot.svg': SVG, 'datos/a.csv': 'a,b\n' };
    for (const [name, text] of Object.entries(files)) await writeFile(join(local, name), text);
    await writeFile(join(local, 'dot.png'), PNG, 'base64');
    const page = await open(member, '/drvms/aula/files?path=/tmp');
    await page.getByRole('button', { name: 'Upload folder' }).waitFor();
    const [chooser] = await Promise.all([
      page.waitForEvent('filechooser'),
      page.getByRole('button', { name: 'Upload folder' }).click(),
    ]);
    await chooser.setFiles(local);
    await page.getByRole('button', { name: 'práctica', exact: true }).click();
    await page.getByRole('link', { name: 'notas.txt' }).waitFor();

    // Only the browser itself can make a drop that holds a folder.
    const dialog = page.getByRole('dialog');
    const devtools = await page.context().newCDPSession(page);
    const { x, y } = (await page.getByRole('table').boundingBox())!;
    const data = { items: [], files: [join(local, 'datos')], dragOperationsMask: 1 };
    for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
      await devtools.send('Input.dispatchDragEvent', { type, x: x + 20, y: y + 20, data });
    const sent = page.waitForResponse(/files\/tree/);
    await dialog.getByRole('button', { name: 'Replace' }).click();
    await sent;

    for (const [name, width] of [
      ['plot.svg', 90],
      ['dot.png', 1],
    ] as const) {
      await page.getByRole('link', { name }).click();
      expect(await widthOf(dialog.getByRole('img', { name }))).toBe(width);
      await dialog.getByRole('button', { name: 'Close' }).click();
    }
    expect(await page.evaluate('window.hasRun')).toBeUndefined();

    await page.getByRole('link', { name: 'notas.txt' }).click();
    await dialog.getByRole('textbox').fill('mine\n');
    await page.keyboard.press('Escape');
    await page.getByRole('button', { name: 'Keep editing' }).click();
    await page.getByRole('button', { name: 'Keep editing' }).waitFor({ state: 'detached' });
    expect(await dialog.locator('.cm-line').allTextContents()).toEqual(['mine', '']);
    await putFile(stack, 'aula', '/tmp/práctica/notas.txt', 'theirs\r\n');
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.getByText('the file has changed since you opened it').waitFor();
    expect(await axeViolations(page)).toEqual([]);
    await keepScreenshot(page, 'editor-light-en');
    await dialog.getByRole('button', { name: 'Discard my changes and reload' }).click();
    await dialog.getByRole('alert').waitFor({ state: 'detached' });
    expect(await dialog.locator('.cm-line').allTextContents()).toEqual(['theirs', '']);
    await dialog.getByRole('textbox').fill('theirs\nmine\n');
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.getByText('Saved', { exact: true }).waitFor();
    await dialog.getByRole('button', { name: 'Close' }).click();

    const archive = unzipSync(await downloaded(page.getByRole('link', { name: 'Download folder' })));
    expect(Object.keys(archive)).toEqual(
      ['', 'datos/', 'datos/a.csv', 'datos/vacía/', 'dot.png', 'notas.txt', 'plot.svg'].map(
        (name) => `práctica/${name}`,
      ),
    );
    expect(Buffer.from(archive['práctica/notas.txt']!).toString()).toBe('theirs\r\nmine\r\n');
  }, 120_000);

  it('brings the output of a new run into view, and keeps it in the history', async () => {
    const page = await open(member, '/drvms/aula?run=1');
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Program').fill('/bin/echo');
    await dialog.getByLabel('Arguments').fill('forty-two');
    await dialog.getByRole('button', { name: 'Run a program' }).click();
    const line = page.getByTestId('output').getByText('forty-two');
    const { y, height } = (await line.boundingBox())!;
    expect([y > 0, y + height < page.viewportSize()!.height]).toEqual([true, true]);
    await page.getByText('exit code 0').waitFor();

    await page.getByRole('link', { name: 'History', exact: true }).click();
    const row = page.getByRole('row').filter({ hasText: '/bin/echo forty-two' });
    await row.getByText('exit code 0').waitFor();
    expect(await row.textContent()).toContain(member.name);
    expect(String(await downloaded(page.getByRole('link', { name: 'Download output' })))).toBe('forty-two\n');
    expect(await axeViolations(page)).toEqual([]);
    await keepScreenshot(page, 'runs-light-en');
  }, 120_000);
}
