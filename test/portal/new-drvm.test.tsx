import { describe, expect, it } from '@jest/globals';
import { NewDrvmScreen } from '../../apps/portal/src/app/(portal)/drvms/new/new-drvm-screen.js';
import { PENDING } from './support/fixture-api.js';
import { aDepartment, aDrvm, aSite, dvosKinds, pageOf } from './support/fixtures.js';
import { fill, screen, show, user, waitFor, within } from './support/show.js';

const field = (name: string) => screen.getByLabelText<HTMLInputElement>(new RegExp(`^${name}( \\*)?$`));
const createButton = () => screen.getByRole<HTMLButtonElement>('button', { name: 'Create' });

const showForm = (address = '/drvms/new', allowedDvos = [], site = {}, role = 'tenant-admin') =>
  show(<NewDrvmScreen />, {
    role,
    address,
    api: {
      dvosKinds,
      site: aSite(site),
      tenants: pageOf([aDepartment({ quota: { cpu: 5 }, allowedDvos })]),
      planDrvm: PENDING,
      images: pageOf([]),
      environments: pageOf([]),
      createDrvm: ({ input }) => ({ drvm: aDrvm({ name: input.name }), operation: { id: 'creation' } }),
    },
  });

describe('the form for a new DRVM', () => {
  it('shows how it reads an amount, and cannot be sent with too little memory', async () => {
    await showForm();
    await fill(field('Name'), 'lab');
    await fill(field('Memory'), '4 GiB');
    await screen.findByText('= 4096 MiB');
    expect(createButton().disabled).toBe(false);

    await fill(field('Memory'), '4');
    await screen.findByText('The minimum is 192 MiB.');
    expect(createButton().disabled).toBe(true);
  });

  it('shows the share of the quota and the equivalent command', async () => {
    await showForm();
    await fill(field('Name'), 'lab');
    await fill(field('CPU'), '100m');
    await fill(field('Memory'), '192');
    await fill(field('Disk'), '500 MB');
    await within(await screen.findByLabelText('Department quota')).findByText(/0\.1 \/ 5 vCPU/);
    await user.click(screen.getByText('Equivalent CLI, REST and GraphQL requests'));
    await screen.findByText(
      /^drvs drvm create lab --tenant quimica --dvos mol --cpu 0\.1 --memory 192Mi --disk 1Gi/,
    );
  });

  it('shows no purpose as chosen while the proposal is unknown, so that a click on any of them counts', async () => {
    await show(<NewDrvmScreen />, {
      role: 'tenant-admin',
      address: '/drvms/new',
      api: {
        dvosKinds,
        site: aSite({ defaultDvos: 'linux' }),
        tenants: PENDING,
        planDrvm: PENDING,
        images: pageOf([]),
        environments: pageOf([]),
      },
    });
    await screen.findByText(/^Choose linux/);
    expect(screen.queryAllByRole('radio', { checked: true })).toEqual([]);
    await user.click(screen.getByRole('radio', { name: /^Jobs and SSH/ }));
    screen.getByRole('radio', { name: /^Jobs and SSH/, checked: true });
  });

  it('puts a DRVM for jobs on one node when only its name is typed', async () => {
    const api = await showForm('/drvms/new', ['linux']);
    await screen.findByText(/^Choose linux/);
    await fill(field('Name'), 'lab');
    await user.click(createButton());
    await waitFor(() => expect(location.pathname).toBe('/drvms/lab'));
    expect(api.callsOf('createDrvm')).toMatchObject([
      { input: { dvos: 'linux', policy: 'pack', nodeCount: null } },
    ]);
  });

  it("preselects the site's linux with personal accounts, and asks for a shared account by name", async () => {
    const api = await showForm('/drvms/new', [], { defaultDvos: 'linux' }, 'supra-admin');
    await screen.findByText(/^Choose linux/);
    await screen.findByRole('option', { name: 'quimica' });
    await fill(field('Name'), 'lab');
    expect(field('Personal accounts').checked).toBe(true);
    await user.click(field('Personal accounts'));
    await user.click(createButton());
    await waitFor(() => expect(location.pathname).toBe('/drvms/lab'));
    expect(api.callsOf('createDrvm')).toMatchObject([{ input: { dvos: 'linux', accounts: 'shared' } }]);
  });

  it('preselects mol where no node offers linux, and says so', async () => {
    await showForm('/drvms/new', ['linux'], { lacksLinux: true });
    await screen.findByText(/^No node offers linux/);
    await screen.findByText(/^Choose mol/);
  });

  it('offers only what the chosen kind of DVOS supports', async () => {
    const api = await showForm('/drvms/new?cpu=0.3&memory=256');
    await screen.findByText('Supports: consoles, live migration, replicas, snapshots');
    await user.selectOptions(field('Replicas'), '3');
    await user.selectOptions(screen.getByLabelText('Operating system (DVOS)'), 'batch');
    await screen.findByText('Supports: snapshots');
    expect(field('Replicas')).toMatchObject({ disabled: true, value: '1' });

    await fill(field('Name'), 'jobs');
    await user.click(createButton());
    await waitFor(() => expect(location.pathname).toBe('/drvms/jobs'));
    expect(api.callsOf('createDrvm')).toMatchObject([
      { input: { dvos: 'batch', replicas: 1, cpu: 0.3, memoryMiB: 256 } },
    ]);
  });
});
