import { describe, expect, it } from '@jest/globals';
import { DrvmScreen } from '../../apps/portal/src/app/(portal)/drvms/[name]/drvm-screen.js';
import { aDrvm, aProcess, dvosKinds, ofDrvmScreen } from './support/fixtures.js';
import { fill, screen, show, user, waitFor, within } from './support/show.js';

const aula = <DrvmScreen name="aula" id={null} />;
const shownPids = () =>
  Array.from(document.querySelectorAll('tr[data-pid]'), (row) => Number(row.getAttribute('data-pid')));

describe('the screen of a DRVM', () => {
  it('pages, sorts and searches ten thousand processes', async () => {
    const crowd = Array.from({ length: 10_001 }, (_, at) =>
      aProcess({ pid: at + 1, cpuMs: at === 7_776 ? 90_000 : 4, command: `worker ${at}` }),
    );
    await show(aula, { api: ofDrvmScreen(aDrvm(), crowd) });
    await screen.findByText('1–25 of 10,001');
    expect(shownPids()).toHaveLength(25);

    await user.click(screen.getByText('Next'));
    await screen.findByText('26–50 of 10,001');
    expect(shownPids()[0]).toBe(26);
    await user.selectOptions(screen.getByLabelText('Sort by'), 'CPU time');
    await waitFor(() => expect(shownPids()[0]).toBe(7777));
    const search = screen.getByRole('searchbox');
    await fill(search, 'worker 999');
    await screen.findByText('1–11 of 11');
    await fill(search, 'nothing like it');
    await screen.findByText('No matching processes.');
  });

  it.each(['member', 'auditor'])(
    "shows the %s their own program's output, and not a colleague's",
    async (role) => {
      const processes = [aProcess({ pid: 7, account: 'beto' }), aProcess({ pid: 8, account: 'ana' })];
      const drvmAccounts = [{ name: 'ana', uid: 2_000, home: '/home/ana', state: 'active', isOwn: true }];
      const sharing = { isPrivate: false, access: 'use', shares: [] };
      const api = await show(aula, {
        role,
        api: { ...ofDrvmScreen(aDrvm({ accounts: 'personal' }), processes), drvmAccounts, sharing },
      });
      await waitFor(() => expect(api.callsOf('output')).not.toEqual([]));
      expect(new Set(api.callsOf('output').map(({ pid }) => pid))).toEqual(new Set([8]));
    },
  );

  it('counts the seconds while a program loads, and then shows its end', async () => {
    const loaded = Promise.withResolvers<object>();
    const output = { stream: 'stdout', offset: 0, nextOffset: 0, text: '', exitCode: 0 };
    const api = await show(aula, {
      api: { ...ofDrvmScreen(), runProgram: loaded.promise, output },
      address: '/drvms/aula?run=1',
    });
    const dialog = within(await screen.findByRole('dialog'));
    await fill(dialog.getByLabelText(/^Program/), '/bin/hello');
    await user.click(dialog.getByRole('button', { name: 'Run a program' }));
    expect((await dialog.findByRole('timer')).textContent).toMatch(/Loading the program: \d+ s/);

    loaded.resolve(aProcess({ pid: 7 }));
    await screen.findByText(/exit code 0/);
    expect(api.callsOf('runProgram')).toMatchObject([{ input: { program: '/bin/hello' } }]);
    expect(api.callsOf('output')).toMatchObject([{ pid: 7 }]);
  });

  it("shows a program's output as text, with colours and overwritten lines", async () => {
    const text = '<b>año</b> \x1b[31mROJO\x1b[0m\n10%\r100%\n';
    const output = { stream: 'stdout', offset: 0, nextOffset: text.length, text, exitCode: 0 };
    await show(aula, { api: { ...ofDrvmScreen(aDrvm(), [aProcess()]), output } });
    expect((await screen.findByText('ROJO')).style.color).toBe('#ff6b6b');
    expect(screen.getByTestId('output').textContent).toBe('<b>año</b> ROJO\n100%\n');
  });

  it('says why a task is held, and resumes it after a confirmation', async () => {
    const held = '/home/rows has changed since its checkpoint';
    const checkpoints = { everySeconds: 60, lastAt: '2026-03-01T10:00:00Z', failure: null, held };
    const processes = [aProcess({ pid: 7, state: 'waiting', checkpoints })];
    const api = await show(aula, { api: { ...ofDrvmScreen(aDrvm(), processes), killProcess: true } });
    await screen.findByText(new RegExp(held));
    await user.click(screen.getByRole('button', { name: 'Resume process 7' }));
    await user.click(within(await screen.findByRole('dialog')).getByRole('button', { name: 'Resume' }));
    await waitFor(() => expect(api.callsOf('killProcess')).toMatchObject([{ pid: 7, signal: 'SIGCONT' }]));
  });

  it('links to consoles only where the kind of DVOS has them', async () => {
    const kinds = Promise.withResolvers<object[]>();
    await show(aula, { api: { ...ofDrvmScreen(aDrvm({ dvos: 'batch' })), dvosKinds: kinds.promise } });
    const link = await screen.findByText('Consoles');

    kinds.resolve(dvosKinds);
    await waitFor(() => expect(link.isConnected).toBe(false));
    expect(screen.getByText('Files').closest('a')!.pathname).toBe('/drvms/aula/files');
  });
});

describe('the actions of a DRVM', () => {
  it.each([
    ['running', false, ['Suspend', 'Stop']],
    ['degraded', false, ['Start', 'Suspend', 'Stop']],
    ['failed', false, ['Start', 'Stop']],
    ['stopped', false, ['Start']],
    ['stopped', true, ['Resume', 'Stop']],
  ])('are those that the state %s allows (suspended: %s)', async (state, suspended, offered) => {
    await show(aula, { api: ofDrvmScreen(aDrvm({ state, suspended })) });
    // This DOM has no popovers.
    const menu = await screen.findByRole('menu', { hidden: true });
    menu.dispatchEvent(Object.assign(new Event('toggle'), { newState: 'open' }));
    await screen.findByText(/^Owner and sharing/);
    const labels = screen.getAllByRole('menuitem', { hidden: true }).map(({ textContent }) => textContent);
    const verbs = new Set(
      labels.map((label) => /^(Start|Resume|Suspend|Stop)[^…]*$/.exec(label)?.[1]).filter(Boolean),
    );
    expect([...verbs]).toEqual(offered);
  });
});
