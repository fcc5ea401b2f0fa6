// Responses that many screens need. `FixtureApi` checks them against the API's schema whenever they are used.
import { DVOS_KINDS } from '../../../apps/api/src/drvms/lifecycle/dvos-kinds.js';
import { type ProcessSearch, processPage } from '../../../apps/api/src/drvms/processes/process-page.js';
import { type Fixtures, PENDING } from './fixture-api.js';

export const dvosKinds = DVOS_KINDS;

/** A whole list, as one page. */
export const pageOf = (nodes: object[]) => ({ nodes, pageInfo: { hasNextPage: false, endCursor: null } });

export const aDepartment = (changes: object = {}) => ({
  id: 'quimica',
  name: 'quimica',
  generation: 1,
  allowedDvos: [],
  quota: {},
  used: { cpu: 0, memoryMiB: 0, diskGiB: 0 },
  ...changes,
});

export const aDrvm = (changes: object = {}) => ({
  id: 'aula-id',
  name: 'aula',
  tenant: 'quimica',
  dvos: 'mol',
  state: 'running',
  detail: '',
  suspended: false,
  onDemand: false,
  replicate: false,
  replicas: 1,
  generation: 1,
  createdAt: '2026-03-01T12:00:00Z',
  slices: [],
  operations: [],
  ...changes,
});

export const aProcess = (changes: object = {}) => ({
  pid: 1,
  node: 'node1',
  state: 'waiting',
  cpuMs: 4,
  memoryBytes: 65_536,
  command: '/bin/primes',
  ...changes,
});

/** All that the screen of a DRVM asks for. The API's own function searches the processes. */
export const ofDrvmScreen = (
  drvm: object | null = aDrvm(),
  processes: ReturnType<typeof aProcess>[] = [],
): Fixtures => ({
  drvm,
  dvosKinds,
  processPage: (search: ProcessSearch) => processPage(processes, search),
  endedProcesses: [],
  output: PENDING,
  telemetryHistory: PENDING,
});

export const aSite = (more = {}) => ({
  sendsMail: true,
  defaultDvos: 'mol',
  lacksLinux: false,
  teaches: false,
  usesJobs: false,
  ...more,
});

export const aCourse = (changes: object = {}) => ({
  id: 'redes-id',
  name: 'redes',
  tenant: 'quimica',
  template: 'lab',
  dvos: 'mol',
  state: 'active',
  perTeam: false,
  keepSeconds: 86_400,
  people: 1,
  accepted: 1,
  drvms: 1,
  running: 0,
  generation: 1,
  ...changes,
});
