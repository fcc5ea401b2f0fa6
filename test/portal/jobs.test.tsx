import { expect, it } from '@jest/globals';
import { JobScreen } from '../../apps/portal/src/app/(portal)/drvms/[name]/jobs/[job]/job-screen.js';
import { JobsScreen } from '../../apps/portal/src/app/(portal)/drvms/[name]/jobs/jobs-screen.js';
import { slurmMemory, slurmTime } from '../../apps/portal/src/app/(portal)/drvms/[name]/jobs/slurm-values.js';
import { PENDING } from './support/fixture-api.js';
import { aDrvm, dvosKinds, pageOf } from './support/fixtures.js';
import { screen, show, user, waitFor } from './support/show.js';

const at = '2026-03-01T12:00:00Z';
const STATES = ['COMPLETED', 'FAILED', 'OUT_OF_MEMORY', 'CANCELLED'];
const elements = STATES.map((state, index) => ({
  ...{ id: `12_${index}`, number: 20 + index, name: 'sweep', user: 'ana', state, notices: [] },
  ...{ submittedAt: at, startedAt: at, endedAt: at, elapsedSeconds: 5, usedCpuSeconds: 1 },
  ...{ cpus: 1, memoryMiB: 100, gpus: 0, peakMemoryMiB: 9, nodes: [], pids: [], restarts: 0 },
}));
const states = STATES.map((state, index) => ({ state, count: 1, indexes: `${index}` }));
const fixtures = (array = {}) => ({
  drvm: aDrvm({ dvos: 'linux' }),
  dvosKinds,
  job: elements[1],
  jobs: ({ filter }) => pageOf(elements.filter(({ state }) => state === (filter.state ?? state))),
  jobReport: {
    ...{ directory: '/home', project: 'optics', ranks: 1, nodeCount: 1, reservedCpus: 1 },
    ...{ stepSeconds: 1, samples: [], moves: [], suggestion: { memoryMiB: 200 } },
    array: { count: 4, states, hasForgottenFailure: false, ...array },
  },
  jobScript: { text: '#!/bin/sh', args: [], options: [], maySubmitAgain: true },
  projects: [
    {
      name: 'optics',
      members: [],
      since: at,
      chargedCpuHours: 0,
      chargedGpuHours: 0,
      coordinators: [],
      groups: [],
      isMember: true,
      rights: 'view',
      hasFolder: false,
      shares: 1,
    },
  ],
  reservations: [],
  jobPolicy: {},
  submitJob: { id: '30_[1-2]' },
});
const showArray = (array, setting) =>
  show(<JobScreen name="aula" id="aula-id" job="12" />, { api: fixtures(array), ...setting });
const press = async (name) => user.click(await screen.findByRole('button', { name }));
const shownIds = () => [...document.querySelectorAll('[data-job]')].map((row) => row.dataset.job);

it('an array’s page counts and filters its elements, and submits only the failed ones again', async () => {
  const api = await showArray();
  await waitFor(() => expect(shownIds()).toEqual(['20', '21', '22', '23']));
  await press('failed: 1');
  await waitFor(() => expect(shownIds()).toEqual(['21']));
  expect(api.callsOf('jobs').at(-1).filter).toEqual({ array: 12, state: 'FAILED' });
  await press('all: 4');
  await press('Submit the 2 failed elements again');
  await screen.findByRole('option', { name: 'As before: optics' });
  await press('Submit');
  await waitFor(() => expect(location.pathname).toBe('/drvms/aula/jobs/30'));
  expect(api.callsOf('submitJob')).toMatchObject([{ input: { like: '12_[1,2]', options: ['--mem=200M'] } }]);
});

it('an array’s page offers its cancelled elements on request, and says that it lacks a failure', async () => {
  await showArray({ count: 9, hasForgottenFailure: true }, { address: '/?state=CANCELLED', locale: 'es' });
  await screen.findByRole('button', { name: 'Volver a enviar el elemento cancelado' });
  await screen.findByText(
    /^5 elementos quedan solo en el historial de trabajos, y al menos uno no se completó/,
  );
});

it('the list of jobs is filtered by state, and leads from an element to its array', async () => {
  const sections = { services: PENDING, crontab: PENDING, jobLoans: PENDING, projects: PENDING };
  await show(<JobsScreen name="aula" id="aula-id" />, { api: { ...fixtures(), ...sections, jobUsage: [] } });
  await user.selectOptions(await screen.findByLabelText('Filter by state'), 'out of memory');
  await waitFor(() => expect(shownIds()).toEqual(['22']));
  expect(screen.getByRole('link', { name: 'Array 12' }).pathname).toBe('/drvms/aula/jobs/12');
});

it('memory and time are converted to the notation of sbatch, which itself is kept', () => {
  const amounts = ['200 MiB', '1.5G', '1,5 GB', '4g', '0', '512', '-1', 'much'];
  expect(amounts.map(slurmMemory)).toEqual(['200M', '1536M', '1536M', '4g', '0', '512', null, null]);
  const times = ['2h', '1h 30min', '45s', '90', '1:30:00', '2-12', 'UNLIMITED', '1.5', '0h'];
  expect(times.map(slurmTime)).toEqual(['120', '90', '1', '90', '1:30:00', '2-12', 'UNLIMITED', null, null]);
});
