import { expect, it } from '@jest/globals';
import CrontabSection from '../../apps/portal/src/app/(portal)/drvms/[name]/jobs/crontab-section.js';
import ServicesSection from '../../apps/portal/src/app/(portal)/drvms/[name]/jobs/services-section.js';
import { fill, screen, show, user, waitFor } from './support/show.js';

const web = {
  name: 'web',
  user: 'ana',
  command: 'httpd',
  state: 'crashed',
  detail: 'it exited with code 3',
  job: 7,
  restarts: 2,
};
const open = (mayUse) =>
  show(<ServicesSection drvm={{ name: 'lab', id: 'lab' }} hasAccounts mayUse={mayUse} />, {
    api: {
      services: [web],
      projects: [
        {
          name: 'optics',
          isMember: true,
          since: '2027-01-01T00:00:00Z',
          hasFolder: false,
          rights: 'view',
          members: [],
          groups: [],
          coordinators: [],
        },
      ],
      addService: web,
      controlService: web,
    },
  });
const click = async (name) => user.click((await screen.findAllByRole('button', { name })).at(-1));

it('a person adds a service for a project, and stops it', async () => {
  const api = await open(true);
  await click('Add a service');
  await fill(await screen.findByLabelText(/^Name/), 'db');
  await fill(screen.getByLabelText(/^Command/), 'postgres -D db');
  await screen.findByRole('option', { name: 'optics' });
  await user.selectOptions(screen.getByLabelText('Share with a project'), 'optics');
  await click('Add a service');
  const input = {
    name: 'db',
    command: ['/bin/sh', '-c', 'postgres -D db'],
    sharedWith: 'optics',
    port: null,
  };
  await waitFor(() => expect(api.callsOf('addService')).toMatchObject([{ input }]));
  await click('Stop web');
  await click('Stop');
  await waitFor(() =>
    expect(api.callsOf('controlService')).toMatchObject([{ service: 'web', action: 'stop' }]),
  );
});

it('a viewer sees why a service is down, and has no buttons', async () => {
  await open(false);
  await screen.findByText('it exited with code 3');
  expect(screen.queryAllByRole('button')).toEqual([]);
});

it('a person edits their crontab', async () => {
  const crontab = { text: '@daily a\n', timeZone: 'UTC' };
  const api = await show(<CrontabSection drvm="lab" />, { api: { crontab, setCrontab: crontab } });
  await click('Edit the crontab');
  await fill(await screen.findByLabelText('Crontab'), '@weekly a');
  await click('Save');
  await waitFor(() => expect(api.callsOf('setCrontab')).toMatchObject([{ input: { text: '@weekly a' } }]));
});
