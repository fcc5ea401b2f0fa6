/** Makes one change through the API, and refuses beforehand what no request could do. */
import type { RouteBody } from '@drvs/client';
import { DEPARTMENT_PREFIX } from '@drvs/contracts';
import { defaultDisk } from '../commands/placement-options.js';
import { parseChanges } from '../commands/policy.js';
import { withdraw } from '../commands/sharing.js';
import { noteWarnings } from '../commands/warnings.js';
import { bodyOf, Failure } from '../failure.js';
import { noteAbsentNodes } from '../output/absent-nodes.js';
import type { Shell } from '../shell.js';
import { keyOf, toApi } from './amounts.js';
import type { Change } from './changes.js';
import type { ClusterFile, Department, Drvm, Policy, Template } from './cluster-file.js';
import { type Current, departmentsAdmittedTo } from './current.js';
import { setProjects } from './projects.js';
import { setReservations } from './reservations.js';

const FIXED = ['dvos', 'accounts', 'image', 'guests', 'replicas', 'onDemand'];

/** @throws Failure InvalidInput, before anything is changed */
export function requirePossible(change: Change, file: ClusterFile, { cluster }: Current): void {
  const { action, kind, name, path, differences } = change;
  const refuse = (key: string | undefined, message: string, hint: string): never => {
    throw new Failure('InvalidInput', `${file.where([...path, key ?? ''])}: ${message}`, { hint });
  };
  const has = (key: string): boolean => differences.some((each) => each.key === key);
  if (
    kind === 'department' &&
    action === 'delete' &&
    Object.keys(cluster.departments![name]!.drvms!).length > 0
  )
    refuse(
      undefined,
      `the department ${name} is not in the file, but has DRVMs`,
      `To keep it, add \`${name}: {}\`. To delete its DRVMs, add \`${name}: {drvms: {}}\` and prune.`,
    );
  if (kind !== 'drvm') return;
  if (action === 'create' && !has('template') && !(has('cpu') && has('memory')))
    refuse(undefined, `the new DRVM ${name} has no size`, 'Give it cpu and memory, or a template.');
  const fixed = action === 'change' ? differences.find(({ key }) => FIXED.includes(key)) : undefined;
  if (fixed?.key === 'accounts' && fixed.from === 'shared' && fixed.to === 'personal')
    refuse(
      fixed.key,
      `${name} has a shared account, and a file does not convert it`,
      `Run \`drvs account convert ${name}\` first, which stops it.`,
    );
  if (fixed)
    refuse(
      fixed.key,
      `${fixed.key} of ${name} is ${fixed.from}, and is fixed at creation`,
      'Keep the value, or create a DRVM under another name and copy the files.',
    );
}

/** @throws Failure with the code of the API's error, and the line that it is about */
export async function carryOut(
  shell: Shell,
  change: Change,
  file: ClusterFile,
  current: Current,
): Promise<void> {
  const wanted = change.path.reduce<unknown>(
    (value, step) => (value as Record<string, unknown> | undefined)?.[step],
    file.cluster,
  );
  try {
    if (change.kind === 'policy') await setPolicy(shell, wanted as Policy);
    else if (change.kind === 'department') await setDepartment(shell, change, wanted as Department);
    else if (change.kind === 'template') await setTemplate(shell, change, wanted as Template, current);
    else await setDrvm(shell, change, wanted as Drvm, current);
  } catch (error) {
    const { code, message, hint, field = '', details } = bodyOf(error);
    const keys = field
      .replace(/^body\./, '')
      .split('.')
      .map(keyOf);
    throw new Failure(
      code,
      `${file.where([...change.path, ...keys])}: ${change.kind} ${change.name}: ${message}`,
      {
        hint: `${hint ?? ''} The changes before it are made; apply the file again to continue.`.trim(),
        details,
        cause: error,
      },
    );
  }
}

async function setPolicy({ api }: Shell, { modes, parameters = {}, windows }: Policy): Promise<void> {
  const { policy } = parseChanges(Object.entries(parameters).map(([name, value]) => `${name}=${value}`));
  await api.patch('/planner', { body: { modes, policy, windows } as RouteBody<'patch', '/planner'> });
}

async function setDepartment({ api }: Shell, { action, name }: Change, wanted: Department): Promise<void> {
  if (action === 'delete') {
    await api.delete('/tenants/{tenant}', { tenant: name });
    return;
  }
  const { devices, ...quota } = wanted.quota ?? {};
  const body = {
    quota: toApi(quota),
    devices,
    weight: wanted.weight,
    allowedDvos: wanted.allow,
  } as RouteBody<'patch', '/tenants/{tenant}'>;
  if (action === 'create') await api.post('/tenants', { body: { name, quota: body.quota } });
  await api.patch('/tenants/{tenant}', { tenant: name, body });
}

async function setTemplate(
  { api }: Shell,
  { action, department, name }: Change,
  wanted: Template,
  { templateIds }: Current,
): Promise<void> {
  const template = templateIds.get(`${department ?? ''}/${name}`)!;
  if (action === 'delete') {
    await api.delete('/templates/{template}', { template });
    return;
  }
  const { description, ...settings } = wanted;
  const body = { description, body: toApi(settings) };
  if (action === 'change') await api.patch('/templates/{template}', { template, body });
  else await api.post('/templates', { body: { name, tenant: department ?? undefined, ...body } });
}

async function setDrvm(shell: Shell, change: Change, wanted: Drvm, current: Current): Promise<void> {
  const { api } = shell;
  if (change.action === 'create') return createDrvm(shell, change, wanted);
  const drvm = current.drvmIds.get(`${change.department}/${change.name}`)!;
  if (change.action === 'delete') {
    await shell.follow(await api.delete('/drvms/{drvm}', { drvm }));
    return;
  }
  const others = change.differences.filter(({ key }) => !/^(queue|projects)\./.test(key));
  const differsIn = (part: string): boolean =>
    change.differences.some(({ key }) => key.startsWith(`${part}.`));
  const { owner, openTo, shutdownSeconds, firmware, diskBus, networkCard, osType, reservations, ...size } =
    Object.fromEntries(others.map(({ key, to }) => [key, to])) as Drvm;
  if (differsIn('queue')) await setQueue(shell, drvm, wanted);
  // A DRVM cannot have both an owner and other departments.
  if (owner === null) await api.put('/drvms/{drvm}/owner', { drvm, body: { owner } });
  if (openTo) await setDepartments(shell, drvm, openTo);
  if (differsIn('projects')) await setProjects(api, drvm, wanted.projects!);
  if (owner) await api.put('/drvms/{drvm}/owner', { drvm, body: { owner } });
  if (shutdownSeconds ?? firmware ?? diskBus ?? networkCard ?? osType)
    await api.patch('/drvms/{drvm}/guests', {
      drvm,
      body: { shutdownSeconds, firmware, diskBus, networkCard, osType },
    });
  if (Object.keys(size).length > 0) {
    const response = await api.patch('/drvms/{drvm}', { drvm, body: toApi(size) });
    if (!('rejected' in response)) await shell.follow(response);
  }
  if (reservations) await setReservations(api, drvm, reservations);
}

async function createDrvm(shell: Shell, { department, name }: Change, wanted: Drvm): Promise<void> {
  const { template, owner, queue, openTo, projects, reservations, ...settings } = wanted;
  const body = { name, tenant: department!, owner: owner ?? undefined, ...toApi(settings) } as RouteBody<
    'post',
    '/drvms'
  >;
  const created = await (template === undefined
    ? shell.api.post('/drvms', { body: { diskGiB: defaultDisk(settings), ...body } })
    : shell.api.post('/templates/{template}/drvms', {
        template: await idOf(shell, department, template),
        body,
      }));
  noteWarnings(shell, created);
  if ('operation' in created) await shell.follow(created.operation);
  if (queue) await setQueue(shell, `${department}~${name}`, wanted);
  if (openTo) await setDepartments(shell, `${department}~${name}`, openTo);
  if (projects) await setProjects(shell.api, `${department}~${name}`, projects);
  if (reservations) await setReservations(shell.api, `${department}~${name}`, reservations);
}

async function setDepartments(shell: Shell, drvm: string, names: readonly string[]): Promise<void> {
  const [wanted, admitted] = [new Set(names), new Set(await departmentsAdmittedTo(shell.api, drvm))];
  for (const name of wanted.difference(admitted))
    await shell.api.put('/drvms/{drvm}/shares/{grantee}', {
      drvm,
      grantee: DEPARTMENT_PREFIX + name,
      body: { access: 'use' },
    });
  for (const name of admitted.difference(wanted))
    await withdraw(shell, drvm, DEPARTMENT_PREFIX + name).catch((error: unknown) => {
      const { code, message } = bodyOf(error);
      if (code !== 'ConfirmationRequired') throw error;
      throw new Failure(code, message, {
        hint: `Run \`drvs drvm unshare ${drvm} ${DEPARTMENT_PREFIX}${name} --yes\` first.`,
      });
    });
}

async function setQueue(shell: Shell, drvm: string, { queue }: Drvm): Promise<void> {
  const { api } = shell;
  const current = await api.get('/drvms/{drvm}/job-policy', { drvm });
  await api.put('/drvms/{drvm}/job-policy', { drvm, body: { ...current, ...queue } });
  await noteAbsentNodes(shell, drvm, queue ?? {});
}

/** The department's own template comes before a shared one of that name. */
async function idOf({ api }: Shell, department: string | null, name: string): Promise<string> {
  const named = (await api.get('/templates')).items.filter((each) => each.name === name);
  const found =
    named.find(({ tenant }) => tenant === department) ?? named.find(({ tenant }) => tenant === null);
  if (found) return found.id;
  throw new Failure('NotFound', `${department} has no template ${name}`, {
    field: 'template',
    hint: 'See `drvs template list`.',
  });
}
