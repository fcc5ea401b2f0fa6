import { describe, expect, it } from '@jest/globals';
import { AccountsSection } from '../../apps/portal/src/app/(portal)/drvms/[name]/configuration/accounts-section.js';
import { PENDING } from './support/fixture-api.js';
import { fill, screen, show, user, waitFor, within } from './support/show.js';

const MIB = 2 ** 20;
const section = <AccountsSection drvm={{ id: 'lab', name: 'lab', state: 'running', accounts: 'personal' }} />;
const anAccount = (name, disk) => ({
  name,
  uid: 2000,
  home: `/home/${name}`,
  state: 'active',
  isOwn: false,
  ...disk,
});
const drvmAccounts = [
  anAccount('ana', { diskUsedBytes: 1900 * MIB, diskAllowedBytes: 1843 * MIB }),
  anAccount('beto', { diskUsedBytes: 20 * MIB, diskAllowedBytes: 100 * MIB, diskLimitMiB: 100 }),
  anAccount('carla', {}),
];
const rowOf = async (name) => (await screen.findByText(name)).closest('tr').textContent;

async function edit(name, value?) {
  await user.click(await screen.findByRole('button', { name: `Edit ${name}` }));
  const dialog = within(await screen.findByRole('dialog'));
  if (value !== undefined) await fill(dialog.getByLabelText('Limit (GiB)'), value);
  await user.click(dialog.getByRole('button', { name: 'Save' }));
  await waitFor(() => expect(screen.queryByRole('dialog')).toBeNull());
}

describe('the accounts of a DRVM', () => {
  it('show a member who has filled the disk, and no way to change a limit', async () => {
    await show(section, {
      api: { drvmAccounts, diskPolicy: { defaultLimitMiB: 51_200 }, sharing: PENDING },
      role: 'member',
    });
    expect(await rowOf('ana')).toMatch(/1,900 \/ 1,843 MiBOver the limit.*Default/);
    expect(await rowOf('beto')).toContain('20 / 100 MiB100 MiB');
    expect(await rowOf('carla')).toContain('Not measured yet');
    await screen.findByText('Default disk limit per person: 50 GiB.');
    expect(screen.queryAllByRole('button')).toEqual([]);
  });

  it('let a manager set, keep and remove a limit, and set the default', async () => {
    const policy = { defaultLimitMiB: null };
    const api = await show(section, {
      api: {
        drvmAccounts,
        diskPolicy: policy,
        setAccountDiskLimit: drvmAccounts[0],
        setDiskPolicy: ({ defaultLimitMiB }) => Object.assign(policy, { defaultLimitMiB }),
      },
    });
    await edit('Disk limit of ana', '1.5');
    await edit('Disk limit of beto');
    await edit('Disk limit of beto', '');
    expect(api.callsOf('setAccountDiskLimit')).toEqual([
      { drvm: 'lab', account: 'ana', limitMiB: 1536 },
      { drvm: 'lab', account: 'beto', limitMiB: 100 },
      { drvm: 'lab', account: 'beto', limitMiB: null },
    ]);
    await edit('Default disk limit', '20');
    await screen.findByText('Default disk limit per person: 20 GiB.');
  });
});
