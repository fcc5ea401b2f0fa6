import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ProcessRow } from '@drvs/contracts';
import { afterEach, expect, it } from '@jest/globals';
import { dataFolder } from '../../../apps/cli/src/stack/data-folder.js';
import { readRunFile } from '../../../apps/cli/src/stack/run-file.js';
import { axeViolations, keepScreenshot, untilHydrated } from '../../support/browser.js';
import { cCompiler, compileC } from '../../support/c-program.js';
import { labTest, labTestWith } from '../../support/lab.js';
import { eventually, ROOT, untilNodesReport } from '../../support/stack.js';
import {
  create,
  killProcesses,
  member,
  NODES,
  open,
  processes,
  stack,
  startSleeper,
  supra,
  withAula,
} from './site.js';

/** A process in `aula` that prints a few lines each second, all of them different. */
const startPrimes = () =>
  create<ProcessRow>('drvms/aula/processes', { program: '/bin/primes', args: ['0', '10000000'] });

export function programTests() {
  withAula();
  afterEach(killProcesses);

  it("shows a program's output growing, and migrates the program by its button", async () => {
    const primes = await startPrimes();
    const page = await open(supra);
    await page.getByRole('link', { name: 'aula', exact: true }).click();
    const output = page.getByTestId('output');
    const printedBeyond = (length: number) =>
      eventually('the output grows', async () => {
        const text = (await output.textContent()) ?? '';
        return text.length > length && text;
      });
    const first = await printedBeyond(60);
    expect((await printedBeyond(first.length)).slice(0, first.length)).toBe(first);
    await keepScreenshot(page, 'drvm-light-en');
    expect(await axeViolations(page)).toEqual([]);

    const target = NODES.find((name) => name !== primes.node)!;
    await page.getByRole('button', { name: `Migrate process ${primes.pid}` }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByRole('radio', { name: target }).click();
    await dialog.getByRole('button', { name: 'Migrate', exact: true }).click();
    await dialog
      .getByText(new RegExp(`Moved from ${primes.node} to ${target}: .* sent, paused for`))
      .waitFor();
    await keepScreenshot(page, 'migrated-light-en');
    const row = page.locator(`tr[data-pid="${primes.pid}"]`);
    await row.getByText(target, { exact: true }).waitFor();
    await dialog.getByRole('button', { name: `Move back to ${primes.node}` }).click();
    await row.getByText(primes.node, { exact: true }).waitFor();
    await dialog.getByText(new RegExp(`Moved from ${target} to ${primes.node}`)).waitFor();
    await dialog.getByRole('button', { name: 'Close' }).last().click();

    // Dragged, it is asked about in the same dialog; and so by its key.
    await row.dragTo(page.locator(`[data-node="${target}"]`));
    await dialog.getByRole('radio', { name: target }).waitFor();
    expect(await dialog.getByRole('radio', { name: target }).isChecked()).toBe(true);
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    await dialog.waitFor({ state: 'hidden' });
    await row.getByRole('button', { name: /primes/ }).focus();
    await page.keyboard.press('m');
    await dialog.getByText(`Migrate process ${primes.pid} from ${primes.node}`).waitFor();
    await page.keyboard.press('Escape');
    await printedBeyond((await output.textContent())!.length);
  }, 90_000);

  labTest(
    'moves several processes at once, after a look at what it takes, and back',
    async () => {
      await startSleeper('node1');
      const { pid } = await startSleeper('node2');
      const page = await open(member, '/drvms/aula');
      const here = await processes();
      for (const each of here) await page.getByLabel(`Select process ${each.pid}`, { exact: true }).check();
      await page.getByRole('button', { name: `Migrate ${here.length} processes` }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByRole('radio', { name: 'node2' }).click();
      await dialog.getByText(`Process ${pid} is already on this node`).waitFor();
      expect(await dialog.getByRole('button', { name: 'Migrate' }).isDisabled()).toBe(true);
      await dialog.getByRole('radio', { name: 'node3' }).click();
      await dialog.getByText(/^About .* will be transferred, with a pause of/).waitFor();
      await dialog.getByRole('button', { name: 'Migrate' }).click();
      const nodes = async () => new Set((await processes()).map(({ node }) => node));
      await eventually('all are there', async () => [...(await nodes())].join() === 'node3');
      const untilAllReport = (text: RegExp) =>
        dialog
          .getByText(text)
          .nth(here.length - 1)
          .waitFor();
      await untilAllReport(/Moved from node\d to node3/);
      await dialog.getByRole('button', { name: 'Move all back' }).click();
      await untilAllReport(/Moved from node3 to/);
      await eventually('they are apart again', async () => (await nodes()).size === 2);
    },
    90_000,
  );

  labTest(
    'keeps typed text after Back and Escape',
    async () => {
      const page = await open(member, '/drvms/aula');
      await page.getByRole('link', { name: 'Files' }).click();
      await page.getByRole('button', { name: 'New folder' }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByLabel('Name').fill('día 1');
      const keep = page.getByRole('button', { name: 'Keep editing' });
      for (const leave of [() => page.evaluate('history.back()'), () => page.keyboard.press('Escape')]) {
        await leave();
        await keep.waitFor();
        await keepScreenshot(page, 'unsaved-light-en');
        await keep.click();
        await keep.waitFor({ state: 'detached' });
        expect(page.url()).toContain('/files');
        expect(await dialog.getByLabel('Name').inputValue()).toBe('día 1');
      }
      await dialog.getByRole('button', { name: 'Cancel' }).click();
    },
    90_000,
  );

  it('takes files in, shows them, gives them out, and runs a program that came so', async () => {
    const page = await open(member, '/drvms/aula');
    await page.getByRole('link', { name: 'Files' }).click();
    await page.getByRole('button', { name: 'New folder' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Name').fill('día 1');
    await dialog.getByRole('button', { name: 'Create' }).click();
    await page.getByRole('button', { name: 'día 1', exact: true }).click();
    await page.getByText('This folder is empty').waitFor();

    const hello = await readFile(join(ROOT, 'libs/dvos/dist/guest/hello.wasm'));
    const files = [
      { name: 'mío.wasm', mimeType: 'application/wasm', buffer: hello },
      { name: 'notas.txt', mimeType: 'text/plain', buffer: Buffer.from('primero\n') },
    ];
    const upload = page.locator('input[type=file]');
    await upload.setInputFiles(files);
    const link = page.getByRole('link', { name: 'notas.txt' });
    await link.waitFor();
    await page.getByRole('link', { name: 'mío.wasm' }).waitFor();
    expect(await axeViolations(page)).toEqual([]);
    await keepScreenshot(page, 'files-light-en');
    const textOf = async () => {
      await page.getByRole('button', { name: 'Actions for notas.txt' }).click();
      const item = page.getByRole('menuitem', { name: 'Download' });
      const [download] = await Promise.all([page.waitForEvent('download'), item.click()]);
      return readFile(await download.path(), 'utf8');
    };
    expect(await textOf()).toBe('primero\n');

    await upload.setInputFiles({ ...files[1]!, buffer: Buffer.from('segundo\n') });
    await dialog.getByText('Replace notas.txt?').waitFor();
    await dialog.getByRole('button', { name: 'Replace' }).click();
    await eventually('it is the new one', async () => (await textOf()) === 'segundo\n');

    await page.getByRole('button', { name: 'Actions for mío.wasm' }).click();
    await page.getByRole('menuitem', { name: 'Rename' }).click();
    await dialog.getByLabel('Name').fill('notas.txt');
    await dialog.getByRole('button', { name: 'Rename' }).click();
    await dialog.getByText('Replace notas.txt?').waitFor();
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    expect(await dialog.getByLabel('Name').inputValue()).toBe('notas.txt');
    await dialog.getByLabel('Name').fill('saludo.wasm');
    await dialog.getByRole('button', { name: 'Rename' }).click();
    await page.getByRole('link', { name: 'saludo.wasm' }).waitFor();
    const { body } = await stack.rest<{ pid: number }>('POST', 'drvms/aula/processes', {
      program: '/día 1/saludo.wasm',
    });
    await eventually('it greets', async () => /Hello/.test(await stack.printed('aula', body.pid)));

    await page.getByRole('navigation', { name: 'Folder path' }).getByRole('button', { name: 'Root' }).click();
    await page.getByRole('button', { name: 'Actions for día 1' }).click();
    await page.getByRole('menuitem', { name: 'Delete' }).click();
    await dialog.getByRole('button', { name: 'Delete' }).click();
    await page.getByRole('button', { name: 'día 1', exact: true }).waitFor({ state: 'detached' });
  }, 90_000);

  labTest(
    'runs a program, and shows its output and its end, also after a reload',
    async () => {
      const page = await open(member, '/drvms/aula');
      await page.getByRole('button', { name: 'Run a program' }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByLabel('Program').fill('/bin/hello');
      await dialog.getByRole('button', { name: 'Run a program' }).click();
      // Until then, the page may show the end of an earlier program.
      await dialog.waitFor({ state: 'detached' });
      const expectItsEnd = async () => {
        await page.getByText('exit code 0').waitFor();
        await page.getByRole('group').getByRole('button', { name: /hello/, pressed: true }).waitFor();
        expect((await page.getByTestId('output').textContent())!.match(/Hello/g)).toHaveLength(1);
      };
      await expectItsEnd();
      await page.reload();
      await expectItsEnd();
    },
    90_000,
  );

  labTestWith('clang')(
    'shows the output of a program that ended earlier, with colours and overwritten lines',
    async () => {
      const program = join(stack.data, '../colours.wasm');
      await compileC((await cCompiler())!, join(ROOT, 'test/e2e/programs/colours.c'), program);
      expect(await stack.drvs('run', 'aula', program)).toMatchObject({ code: 0 });
      expect((await stack.drvs('ps', 'aula', '--ended')).stdout).toMatch(/exit 0 .* colours/);
      const page = await open(member, '/drvms/aula');
      await page.getByRole('button', { name: /colours/ }).click();
      await page.getByText('exit code 0').waitFor();
      expect(await page.getByTestId('output').textContent()).toBe('año π ROJO\n100%\nok\n');
      expect(await page.getByText('ROJO').getAttribute('style')).toContain('rgb(255, 107, 107)');
      expect(await axeViolations(page)).toEqual([]);
      await keepScreenshot(page, 'ended-output');
    },
    90_000,
  );

  labTest(
    'says that the API is away, keeps what was typed, and goes on when it is back',
    async () => {
      await startPrimes();
      const page = await open(member, '/drvms/aula');
      await page.getByRole('button', { name: 'Run a program' }).click();
      const dialog = page.getByRole('dialog');
      await dialog.getByLabel('Program').fill('/bin/hello');
      const lines = async () => (await page.getByTestId('output').textContent())!.split('\n');
      await eventually('the program has printed', async () => (await lines()).length > 3);
      const api = (await stack.parts()).find(({ name }) => name === 'api');
      const run = dialog.getByRole('button', { name: 'Run a program' });
      // The API stays away for as long as its supervisor is paused.
      const { supervisor } = readRunFile(dataFolder(stack.data))!;
      process.kill(supervisor.pid, 'SIGSTOP');
      let before: number;
      try {
        process.kill(api!.pid!, 'SIGKILL');
        await run.click();
        await dialog.getByText('The API is not responding').waitFor();
        before = (await lines()).length;
      } finally {
        process.kill(supervisor.pid, 'SIGCONT');
      }
      await untilNodesReport(stack);
      expect(await dialog.getByLabel('Program').inputValue()).toBe('/bin/hello');
      // Behind the dialog all goes on where it was, without a line lost or told twice.
      const after = await eventually('more is printed', async () => {
        const now = await lines();
        return now.length > before + 1 && now;
      });
      expect(new Set(after).size).toBe(after.length);
      await run.click();
      await page.getByText('exit code 0').waitFor();
    },
    90_000,
  );

  labTest(
    'joins a console, which goes on as it was after the page was left',
    async () => {
      await stack.rest('POST', 'drvms/aula/consoles', { command: ['/bin/cat'] });
      const page = await open(member, '/drvms/aula');
      await page.getByRole('link', { name: 'Consoles' }).click();
      const join = async () => {
        await page.getByRole('tab', { name: /cat/ }).click();
        await page.locator('[role=status][data-state=live]').waitFor();
      };
      const screen = page.locator('.xterm-rows');
      const shows = (text: string) => screen.getByText(text).first().waitFor();
      await join();
      await page.keyboard.type('buen día\n');
      await shows('buen día');
      await keepScreenshot(page, 'console-light-en');

      await page.reload();
      await untilHydrated(page);
      await join();
      await shows('buen día');
      const paste = () =>
        page.evaluate(`{
        const clipboardData = new DataTransfer();
        clipboardData.setData('text/plain', 'first\\nsecond\\n');
        const event = new ClipboardEvent('paste', { clipboardData, bubbles: true, cancelable: true });
        document.querySelector('.xterm-helper-textarea').dispatchEvent(event);
      }`);
      const dialog = page.getByRole('dialog');
      await paste();
      await dialog.getByRole('button', { name: 'Cancel' }).click();
      await dialog.waitFor({ state: 'hidden' });
      await paste();
      await dialog.getByText('Paste 2 lines that will run immediately?').waitFor();
      await dialog.getByRole('button', { name: 'Paste' }).click();
      await shows('second');
      await page.getByRole('switch', { name: 'Screen reader mode' }).click();
      expect(await axeViolations(page)).toEqual([]);
      await page.emulateMedia({ colorScheme: 'dark' });
      await keepScreenshot(page, 'console-dark-en');
      await page.emulateMedia({ colorScheme: null });
      await page.getByRole('button', { name: 'Close console' }).click();
      await page.getByRole('dialog').getByRole('button', { name: 'Close console' }).click();
      await page.locator('[role=status][data-state=ended]').waitFor();
    },
    90_000,
  );
}
