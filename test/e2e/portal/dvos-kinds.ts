import { expect, it } from '@jest/globals';
import { keepScreenshot } from '../../support/browser.js';
import { eventually } from '../../support/stack.js';
import { open, stack, startSleeper, supra, withAula } from './site.js';

export function dvosKindTests() {
  withAula();

  it('lists the kinds of DVOS with their capabilities', async () => {
    expect(await stack.list('dvos-kinds')).toMatchObject([
      { name: 'mol', programFormat: '.wasm', migration: true, replicas: true, consoles: true },
      { name: 'batch', programFormat: '.wasm', migration: false, replicas: false, consoles: false },
      { name: 'linux', migration: true, replicas: false, consoles: true },
      { name: 'vm', migration: true, guests: true, snapshots: true },
    ]);
  });

  it('suspends a DRVM and resumes it', async () => {
    await startSleeper('node1');
    const page = await open(supra, '/drvms/aula');
    const choose = async (name: string) => {
      await page.getByRole('button', { name: 'Actions', exact: true }).click();
      await page.getByRole('menuitem', { name, exact: true }).click();
    };
    const note = page.getByText('The DRVM is suspended.');
    const isSettled = (suspended: boolean) =>
      eventually(`suspended is ${suspended}`, async () => {
        const operations = await stack.list<{ endedAt: string | null }>('operations?drvm=aula');
        const { body } = await stack.rest<{ suspended: boolean }>('GET', 'drvms/aula');
        return body.suspended === suspended && operations.every(({ endedAt }) => endedAt !== null);
      });
    await choose('Suspend');
    await isSettled(true);
    await note.waitFor();
    await keepScreenshot(page, 'suspended-drvm');
    await choose('Resume');
    await isSettled(false);
    await note.waitFor({ state: 'detached' });
    expect((await stack.rest('GET', 'drvms/aula')).body).toMatchObject({ state: 'running' });
  }, 180_000);
}
