/** The cluster as it is, in the form of the file. */
import {
  type AllocationView,
  DEFAULT_SHUTDOWN_SECONDS,
  DEPARTMENT_PREFIX,
  type DrvmView,
  type QueuePolicy,
  type TenantView,
} from '@drvs/contracts';
import { stringify } from 'yaml';
import type { ApiClient } from '../api/client.js';
import { fromApi, written } from './amounts.js';
import type { Cluster, Department, Drvm, Policy, Template } from './cluster-file.js';
import { exportedProjects, type Projects, readProjects } from './projects.js';
import { readReservations } from './reservations.js';

export interface Current {
  /** With all parameters of the policy, also those that have their default. */
  cluster: Cluster;
  changedParameters: readonly string[];
  /** By `department/name`; a shared template has no department. */
  templateIds: ReadonlyMap<string, string>;
  /** By `department/name`. */
  drvmIds: ReadonlyMap<string, string>;
}

/** @param needs whether to read a DRVM's queue policy or its projects, which costs a request each */
export async function readCurrent(
  api: ApiClient,
  needs: (drvm: DrvmView, part: 'queue' | 'projects' | 'reservations') => boolean,
): Promise<Current> {
  const { tenant: own } = await api.get('/auth/me');
  const [tenants, { items: templates }, drvms, allocations, planner] = await Promise.all([
    api.list('/tenants'),
    api.get('/templates'),
    api.list('/drvms'),
    api.list('/allocations'),
    own === null ? api.get('/planner') : undefined,
  ]);
  const queues = new Map<string, QueuePolicy>();
  for (const { id } of drvms.filter((drvm) => drvm.dvos === 'linux' && needs(drvm, 'queue'))) {
    const queue = await api.get('/drvms/{drvm}/job-policy', { drvm: id });
    if (Object.keys(queue).length > 0) queues.set(id, queue);
  }
  const projects = new Map<string, Projects | undefined>();
  for (const { id } of drvms.filter((drvm) => drvm.dvos === 'linux' && needs(drvm, 'projects')))
    projects.set(id, await readProjects(api, id));
  const admitted = new Map<string, string[]>();
  for (const { id } of drvms.filter(({ accounts, isPrivate }) => accounts && !isPrivate)) {
    const names = await departmentsAdmittedTo(api, id);
    if (names.length > 0) admitted.set(id, names);
  }
  const reservations = new Map<string, Drvm['reservations']>();
  for (const { id } of drvms.filter((drvm) => drvm.dvos === 'linux' && needs(drvm, 'reservations'))) {
    const listed = await readReservations(api, id);
    if (listed.length > 0) reservations.set(id, listed);
  }
  const slices = Map.groupBy(allocations, ({ drvmId }) => drvmId);
  const templatesOf = (owner: string | null): Record<string, Template> =>
    sorted(
      templates
        .filter(({ tenant }) => tenant === owner)
        .map(({ name, description, body }) => [name, { description, ...fromApi(body) }]),
    );
  const departmentOf = (view: TenantView): Department => ({
    quota: { ...fromApi(view.quota), devices: view.devices.quota },
    weight: view.weight,
    allow: view.allowedDvos as Department['allow'],
    templates: templatesOf(view.name),
    drvms: sorted(
      drvms
        .filter(({ tenant }) => tenant === view.name)
        .map((drvm) => [
          drvm.name,
          {
            ...drvmOf(drvm, slices.get(drvm.id) ?? []),
            queue: queues.get(drvm.id),
            projects: projects.get(drvm.id),
            openTo: admitted.get(drvm.id),
            reservations: reservations.get(drvm.id),
          },
        ]),
    ),
  });
  const policy: Policy | undefined = planner && {
    modes: planner.modes as Policy['modes'],
    parameters: Object.fromEntries(
      Object.entries(planner.policy).flatMap(([name, value]) =>
        typeof value === 'number'
          ? [[name, value]]
          : Object.entries(value).map(([inner, number]) => [`${name}.${inner}`, number]),
      ),
    ),
    windows: planner.windows,
  };
  return {
    cluster: {
      version: 1,
      policy,
      templates: own === null ? templatesOf(null) : undefined,
      departments: sorted(tenants.map((view) => [view.name, departmentOf(view)])),
    },
    changedParameters: planner?.changed ?? [],
    templateIds: new Map(templates.map(({ id, tenant, name }) => [`${tenant ?? ''}/${name}`, id])),
    drvmIds: new Map(drvms.map(({ id, tenant, name }) => [`${tenant}/${name}`, id])),
  };
}

export async function departmentsAdmittedTo(api: ApiClient, drvm: string): Promise<string[]> {
  const { shares } = await api.get('/drvms/{drvm}/shares', { drvm });
  return shares
    .flatMap(({ grantee }) =>
      grantee.startsWith(DEPARTMENT_PREFIX) ? grantee.slice(DEPARTMENT_PREFIX.length) : [],
    )
    .sort();
}

const sorted = <T>(entries: [string, T][]): Record<string, T> =>
  Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)));

function drvmOf(view: DrvmView, slices: readonly AllocationView[]): Drvm {
  const sum = (name: 'cpu' | 'memoryMiB' | 'diskGiB' | 'networkMbps'): number =>
    Math.round(1000 * slices.reduce((total, slice) => total + slice[name], 0)) / 1000;
  return {
    cpu: sum('cpu'),
    memory: sum('memoryMiB'),
    disk: sum('diskGiB'),
    network: sum('networkMbps'),
    nodes: slices.length,
    owner: view.owner,
    dvos: view.dvos,
    accounts: view.dvos === 'linux' ? (view.accounts ?? 'shared') : undefined,
    image: view.image?.split('@')[0],
    ...(view.guests && {
      guests: view.guests,
      shutdownSeconds: view.shutdownSeconds,
      firmware: view.firmware,
      diskBus: view.diskBus,
      networkCard: view.networkCard,
      osType: view.osType ?? 'other',
    }),
    replicas: view.memoryReplicas ?? view.replicas,
    onDemand: view.onDemand,
  };
}

/** Left out of an export where a DRVM has them. The default kind differs between sites, so it is always written. */
const DEFAULTS: Readonly<Record<string, unknown>> = {
  network: 0,
  owner: null,
  replicas: 1,
  shutdownSeconds: DEFAULT_SHUTDOWN_SECONDS,
  onDemand: false,
};

/** What `drvs export` prints: amounts with their units, and without defaults. */
export function exported({ cluster, changedParameters }: Current): object {
  const each = <T>(entries: Record<string, T> | undefined, change: (value: T, key: string) => unknown) =>
    entries && Object.fromEntries(Object.entries(entries).map(([key, value]) => [key, change(value, key)]));
  const withUnits = (values: object | undefined) =>
    each(values as Record<string, unknown>, (value, key) => written(key, value));
  const { policy, templates, departments } = cluster;
  return {
    version: 1,
    policy: policy && {
      ...policy,
      parameters: each(policy.parameters, (value, name) =>
        changedParameters.includes(name) ? value : undefined,
      ),
    },
    templates: each(templates, withUnits),
    departments: each(departments, (department) => ({
      ...department,
      quota: withUnits(department.quota),
      templates: each(department.templates, withUnits),
      drvms: each(department.drvms, (drvm) =>
        each<unknown>(
          { ...drvm, projects: drvm.projects && exportedProjects(drvm.projects) },
          (value, key) => (DEFAULTS[key] === value ? undefined : written(key, value)),
        ),
      ),
    })),
  };
}

export const toYaml = (value: object): string => stringify(value, { aliasDuplicateObjects: false });
