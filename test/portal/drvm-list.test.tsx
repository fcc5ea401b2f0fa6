import { DrvsError } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import { DrvmsScreen } from '../../apps/portal/src/app/(portal)/drvms/drvms-screen.js';
import { aDrvm, dvosKinds, pageOf } from './support/fixtures.js';
import { screen, show, user, within } from './support/show.js';

describe('the list of DRVMs', () => {
  it.each([
    ['supra-admin', true],
    ['tenant-admin', true],
    ['member', false],
    ['auditor', false],
  ] as const)('offers creation and selection to the role %s: %s', async (role, isOffered) => {
    await show(<DrvmsScreen />, { role, api: { queue: [], dvosKinds, drvms: pageOf([aDrvm()]) } });
    await screen.findByText('aula');
    const controls = [screen.queryByText('Create a DRVM'), screen.queryByLabelText('Select aula')];
    expect(controls.map((control) => control !== null)).toEqual([isOffered, isOffered]);
  });

  it('does not offer to suspend a kind that cannot be suspended', async () => {
    const drvms = pageOf([aDrvm({ dvos: 'batch' })]);
    await show(<DrvmsScreen />, { api: { queue: [], dvosKinds, drvms } });
    await user.click(await screen.findByLabelText('Select aula'));
    const isDisabled = (name: string) => screen.getByRole('button', { name }).hasAttribute('disabled');
    expect([isDisabled('Stop'), isDisabled('Suspend')]).toEqual([false, true]);
  });

  it('tells a member, in Spanish, whom to ask for a first DRVM', async () => {
    await show(<DrvmsScreen />, {
      role: 'member',
      locale: 'es',
      api: { queue: [], dvosKinds, drvms: pageOf([]) },
    });
    await screen.findByText('Todavía no hay DRVM');
    expect(document.body.textContent).toContain('Pídale una al administrador de su departamento.');
    expect(screen.queryAllByRole('link')).toEqual([]);
  });

  it('shows why the request failed, and the list after another try', async () => {
    let isBroken = true;
    const drvms = () => {
      if (isBroken) throw new DrvsError('Internal', 'the database is away');
      return pageOf([aDrvm()]);
    };
    await show(<DrvmsScreen />, { api: { queue: [], dvosKinds, drvms } });
    const alert = await screen.findByRole('alert');
    expect(alert.textContent).toContain('the database is away');

    isBroken = false;
    await user.click(within(alert).getByText('Try again'));
    await screen.findByText('aula');
    expect(screen.queryByRole('alert')).toBeNull();
  });
});
