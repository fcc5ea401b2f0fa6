// JupyterLab and VS Code, used in a browser while their tasks move to the other of two nodes and back.
import { expect } from '@jest/globals';
import { launchBrowser } from './browser.js';
import { eventually } from './stack.js';

const PROBE_EVERY_MS = 3_000;

async function compute(page, code, result) {
  await page.locator('.jp-Cell .cm-content').last().fill(code);
  await page.keyboard.press('Shift+Enter');
  await page.locator('.jp-OutputArea-output').getByText(result).waitFor();
}

const USES = {
  jupyterlab: {
    async begin(page) {
      await page.locator('.jp-LauncherCard[data-category=Notebook]').first().click();
      await page.getByText('| Idle').waitFor();
      await compute(page, 'x = 6 * 7; x', '42');
    },
    goOn: (page, nth) => compute(page, 'x += 1; x', String(42 + nth)),
  },
  vscode: {
    async begin(page, touch, timeoutMs) {
      await page.getByRole('treeitem').first().waitFor();
      // Its watcher starts some time after the list of files appears.
      await eventually(
        'it watches the home',
        async () => {
          await touch(`b-probe-${Date.now()}`);
          await page.waitForTimeout(PROBE_EVERY_MS);
          return page.getByRole('treeitem', { name: 'b-probe' }).count();
        },
        timeoutMs,
      );
    },
    /** Only its inotify watch tells it of a new file. */
    async goOn(page, nth, touch) {
      await touch(`a-note-${nth}`);
      await page.getByRole('treeitem', { name: `a-note-${nth}` }).waitFor();
    },
  },
};

/** @param rest calls the API as the person, below the DRVM's path */
export async function expectApplicationMoves(name, { rest, migrate, timeoutMs }) {
  await using browser = await launchBrowser();
  const page = await browser.newPage();
  page.setDefaultTimeout(timeoutMs);
  await page.goto(
    await eventually('it is ready', async () => (await rest('POST', `applications/${name}`)).url, timeoutMs),
  );
  const task = async () =>
    (await rest('GET', 'processes')).items.find(({ command }) => /^(JupyterLab|VS Code) /.test(command));
  const touch = async (file) =>
    rest('POST', 'processes', { program: 'touch', args: [file], node: (await task()).node });
  await USES[name].begin(page, touch, timeoutMs);
  for (const nth of [1, 2]) {
    const { pid, node } = await task();
    const to = node === 'node1' ? 'node2' : 'node1';
    await migrate(pid, to);
    expect(await task()).toMatchObject({ pid, node: to });
    await USES[name].goOn(page, nth, touch);
  }
  await page.close();
  await rest('DELETE', `applications/${name}`);
}
