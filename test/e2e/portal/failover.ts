import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { DrvmView } from '@drvs/contracts';
import { expect } from '@jest/globals';
import { keepScreenshot } from '../../support/browser.js';
import { succeed } from '../../support/drvm-files.js';
import { labTest } from '../../support/lab.js';
import { eventually } from '../../support/stack.js';
import { create, deleteDrvms, member, NODES, open, stack } from './site.js';

export function failoverTests() {
  labTest(
    'keeps a console at work while the nodes under its pipeline lose power',
    async () => {
      const size = { cpu: 0.6, memoryMiB: 960, diskGiB: 3 };
      await deleteDrvms();
      await succeed(stack, 'drvms', { name: 'taller', tenant: 'demo', nodes: NODES, replicas: 2, ...size });
      const protectedHome = (former = '') =>
        eventually(
          'all nodes are up and the files are on two',
          async () => {
            const { body } = await stack.rest<DrvmView>('GET', 'drvms/taller');
            const home = body.nodes.find(({ isHome }) => isHome)?.node;
            const hasCopy = body.nodes.some(({ isInStep, isHome }) => isInStep && !isHome);
            return (
              body.state === 'running' && body.protection?.isProtected && hasCopy && home !== former && home
            );
          },
          90_000,
        );
      const home = await protectedHome();
      const [near, far] = NODES.filter((name) => name !== home);
      const { console } = await create<{ console: number }>('drvms/taller/consoles', { node: near });
      const overview = await open(member, '/drvms/taller');
      await overview.getByText('Protected: it survives the loss of any one node.').waitFor();
      await keepScreenshot(overview, 'drvm-protected');
      const page = await open(member, '/drvms/taller/console');
      await page.getByRole('tab', { name: new RegExp(`${console}`) }).click();
      await page.locator('[role=status][data-state=live]').waitFor();
      const shown = async () => {
        const rows = await page.locator('.xterm-rows > div').allTextContents();
        return rows.map((row) => row.replaceAll('\u00a0', ' ').trimEnd()).join('\n');
      };
      const shows = (text: RegExp) =>
        eventually(`the terminal shows ${text}`, async () => text.test(await shown()), 60_000).catch(
          async () => expect(await shown()).toMatch(text),
        );
      const type = async (line: string) => {
        await page.keyboard.type(line);
        await page.keyboard.press('Enter');
      };
      const signal = async (node: string, name: NodeJS.Signals) => {
        for (const pid of await processesOf(join(stack.data, 'nodes', node))) process.kill(pid, name);
      };

      await type(`echo 'n=0; while sleep 0.3; do n=$((n+1)); echo $n; done' > count; sha256sum count > sums`);
      await type(
        `on ${home} sh count | on ${far} tee early | on ${home} cat | on ${near} tee late > /dev/null &`,
      );
      await type(`until [ -s late ]; do sleep 0.3; done; on ${near} top`);
      const stages = [
        [home, 'sh count'],
        [far, 'tee early'],
        [home, 'cat'],
        [near, 'tee late'],
      ];
      const topShows = async (states: string) => {
        for (const [node, command] of stages)
          await shows(new RegExp(`${node} [${states}] .* ${command}$`, 'm'));
      };
      await topShows('RW');
      await keepScreenshot(page, 'pipeline-before');

      // A node that hangs closes no connection: it only falls silent.
      await signal(home, 'SIGSTOP');
      try {
        await topShows('Z');
        await shows(new RegExp(`^${home} +does not answer$`, 'm'));
        await keepScreenshot(page, 'pipeline-after');
        await page.keyboard.press('Control+C');
        await shows(/[$#]\s*$/);
        await type('seq $(wc -l < late) | cmp - late && sha256sum late >> sums && sha256sum -c sums');
        await shows(/^count: OK\nlate: OK$/m);
      } finally {
        await signal(home, 'SIGCONT');
      }

      // Now the shell itself is on the node with the files, and that one crashes.
      const next = await protectedHome(home);
      await type(`clear; migrate $$ ${next}; echo moved $?`);
      await shows(/^moved 0$/m);
      await signal(next, 'SIGKILL');
      await shows(/this is a new shell/);
      await type('sha256sum -c sums');
      await shows(/^count: OK\nlate: OK$/m);
      await keepScreenshot(page, 'pipeline-new-shell');
    },
    240_000,
  );
}

/** Those of this machine that have the folder in their command lines or environments. */
async function processesOf(folder: string): Promise<number[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
  const texts = (pid: string) =>
    Promise.all(
      ['cmdline', 'environ'].map((file) => readFile(`/proc/${pid}/${file}`, 'latin1').catch(() => '')),
    );
  const found = await Promise.all(
    pids.map(async (pid) =>
      (await texts(pid)).some((text) => text.includes(`${folder}/`) || text.includes(`${folder}\0`)),
    ),
  );
  return pids.filter((_, index) => found[index]).map(Number);
}
