import { type RouteBody } from '@drvs/client';
import { type Amounts, capabilitiesOf, DrvsError, ROLES, type Role, type TenantView } from '@drvs/contracts';
import { parseNumber } from '@drvs/input';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { formatCpu, formatMiB, parseAmounts } from '../quantities.js';
import type { Shell } from '../shell.js';
import { registerSelfService } from './self-service.js';
import { registerTenantNetwork } from './site-access.js';

export function registerTenant(program: Command, shell: Shell): void {
  const tenant = program
    .command('tenant')
    .alias('department')
    .description('manage departments, their quotas and members');

  tenant
    .command('create')
    .description('create a department')
    .argument('<name>')
    .argument(
      '[quota...]',
      'cpu=4 memory=4Gi disk=20Gi network=1G (default: limited only by cluster capacity)',
    )
    .action(async (name: string, words: string[]) => {
      const quota = withoutNulls(parseAmounts(words));
      const made = await shell.api.post('/tenants', { body: { name, quota } });
      shell.result(made, () => `${name} created\n`);
    });

  tenant
    .command('list')
    .alias('ls')
    .description('list departments with their quota and usage')
    .action(async () => {
      shell.table(
        await shell.api.list('/tenants'),
        'no departments yet; create one with `drvs tenant create NAME`',
        {
          NAME: 'name',
          CPU: ({ used, quota }) => share(formatCpu(used.cpu), quota.cpu, formatCpu),
          MEMORY: ({ used, quota }) => share(formatMiB(used.memoryMiB), quota.memoryMiB, formatMiB),
          DISK: ({ used, quota }) => share(`${used.diskGiB} GiB`, quota.diskGiB, (gib) => `${gib} GiB`),
          DEVICES: ({ devices }) => renderDevices(devices),
          WEIGHT: 'weight',
          SHARE: ({ dominantShare }) => renderShare(dominantShare),
        },
      );
    });

  tenant
    .command('show')
    .description('show a department')
    .argument('<name>')
    .action(async (name: string) => {
      const view = await shell.api.get('/tenants/{tenant}', { tenant: name });
      shell.facts(view, [
        ['Name', view.name],
        ['Id', view.id],
        ['CPU', share(formatCpu(view.used.cpu), view.quota.cpu, formatCpu)],
        ['Memory', share(formatMiB(view.used.memoryMiB), view.quota.memoryMiB, formatMiB)],
        ['Disk', share(`${view.used.diskGiB} GiB`, view.quota.diskGiB, (gib) => `${gib} GiB`)],
        ['Devices', renderDevices(view.devices)],
        ['Weight', String(view.weight)],
        ['Allowed DVOS', view.allowedDvos.join(', ') || null],
        ['Dominant share', renderShare(view.dominantShare)],
      ]);
    });

  registerSelfService(tenant, shell);
  registerTenantNetwork(tenant, shell);

  tenant
    .command('quota')
    .description('set the quota of a department')
    .argument('<name>')
    .argument(
      '<amounts...>',
      'cpu=4 memory=4Gi disk=20Gi network=1G devices.gpu=2; cpu=none removes that limit',
    )
    .action(async (name: string, words: string[]) => {
      const devices = parseDeviceLimits(words.filter((word) => word.startsWith('devices.')));
      const quota = parseAmounts(words.filter((word) => !word.startsWith('devices.')));
      const after = await shell.api.patch('/tenants/{tenant}', {
        tenant: name,
        body: { quota, devices: Object.keys(devices).length === 0 ? undefined : devices },
      });
      shell.result(after, () => `${name}: ${words.join(' ')}\n`);
    });

  tenant
    .command('set')
    .description(
      "set a department's fair-share weight: under contention, weight=2 gets twice the share of weight=1",
    )
    .argument('<name>')
    .argument('<settings...>', 'weight=2')
    .action(async (name: string, words: string[]) => {
      const [word] = words;
      const weight = /^weight=(.+)$/.exec(word ?? '')?.[1];
      if (words.length !== 1 || weight === undefined)
        throw usage(`"${words.join(' ')}" is not a setting`, 'Write weight=2.');
      const after = await shell.api.patch('/tenants/{tenant}', {
        tenant: name,
        body: { weight: parseNumber(weight) },
      });
      shell.result(after, () => `${name}: weight ${after.weight}\n`);
    });

  tenant
    .command('allow')
    .description('let a department create DRVMs of a kind that runs native programs')
    .argument('<name>')
    .argument('<dvos>', 'linux or vm')
    .action((name: string, dvos: string) => setAllowed(shell, name, dvos, true));

  tenant
    .command('deny')
    .description('withdraw the permission for a kind of DRVM; existing DRVMs keep running')
    .argument('<name>')
    .argument('<dvos>', 'linux or vm')
    .action((name: string, dvos: string) => setAllowed(shell, name, dvos, false));

  tenant
    .command('remove')
    .alias('rm')
    .description('remove a department that has no DRVMs')
    .argument('<name>')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, options: { yes?: boolean }) => {
      await shell.confirm(`Remove department ${name}?`, options.yes);
      await shell.api.delete('/tenants/{tenant}', { tenant: name });
      shell.result({ name }, () => `${name} removed\n`);
    });

  const member = tenant.command('member').description('manage the members of a department');
  member
    .command('add')
    .description('add a user to a department')
    .argument('<department>')
    .argument('<user>')
    .addOption(
      new Option(
        '--role <role>',
        "the user's role in the department (default: member, or the role they have there)",
      ).choices(ROLES),
    )
    .action(async (name: string, user: string, { role }: { role?: Role }) => {
      const { api } = shell;
      const before = role === undefined ? await api.get('/users/{user}', { user }) : null;
      const view =
        before?.tenant === name
          ? before
          : await api.patch('/users/{user}', { user, body: { tenant: name, role: role ?? 'member' } });
      shell.result(view, () => `${user} is ${view.role} of ${name}\n`);
    });
  member
    .command('remove')
    .alias('rm')
    .description('remove a user who belongs to the department')
    .argument('<department>')
    .argument('<user>')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, user: string, options: { yes?: boolean }) => {
      const { api } = shell;
      const view = await api.get('/users/{user}', { user });
      if (view.tenant !== name) throw new DrvsError('NotFound', `${user} does not belong to ${name}`);
      await shell.confirm(`Remove user ${user} of ${name}?`, options.yes);
      await api.delete('/users/{user}', { user });
      shell.result({ tenant: name, user }, () => `${user} removed from ${name}\n`);
    });
}

async function setAllowed(shell: Shell, tenant: string, dvos: string, isAllowed: boolean): Promise<void> {
  if (!capabilitiesOf(dvos).nativePrograms)
    throw usage(`every department may create ${dvos} DRVMs`, 'Limit them with `drvs tenant quota`.');
  const before = await shell.api.get('/tenants/{tenant}', { tenant });
  const others = before.allowedDvos.filter((kind) => kind !== dvos);
  const body = { allowedDvos: isAllowed ? [...others, dvos] : others };
  const after = await shell.api.patch('/tenants/{tenant}', {
    tenant,
    body: body as RouteBody<'patch', '/tenants/{tenant}'>,
  });
  shell.result(after, () => `${tenant} may ${isAllowed ? '' : 'not '}create ${dvos} DRVMs\n`);
}

const share = (used: string, limit: number | undefined | null, format: (value: number) => string): string =>
  limit == null ? `${used} (no limit)` : `${used} of ${format(limit)}`;

function parseDeviceLimits(words: readonly string[]): Record<string, number | null> {
  const limits: Record<string, number | null> = {};
  for (const word of words) {
    const match = /^devices\.([a-z][a-z0-9-]*)=(\d+|none)$/.exec(word);
    if (!match) throw usage(`"${word}" is not a device limit`, 'Write devices.gpu=2, or devices.gpu=none.');
    limits[match[1] as string] = match[2] === 'none' ? null : Number(match[2]);
  }
  return limits;
}

function renderDevices({ quota, used }: TenantView['devices']): string {
  const types = [...new Set([...Object.keys(quota), ...Object.keys(used)])].sort();
  return (
    types
      .map((type) => `${type} ${used[type] ?? 0}${quota[type] === undefined ? '' : ` of ${quota[type]}`}`)
      .join(', ') || '-'
  );
}

function renderShare({ share: part, class: dominant }: TenantView['dominantShare']): string {
  return dominant === null ? '0 %' : `${Math.round(part * 1000) / 10} % (${dominant})`;
}

const withoutNulls = (amounts: Record<string, number | null>): Partial<Amounts> =>
  Object.fromEntries(Object.entries(amounts).filter(([, value]) => value !== null)) as Partial<Amounts>;
