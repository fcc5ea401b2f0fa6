import type { HomeView, PersonalQuotaView, SelfServiceView } from '@drvs/contracts';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderColumns, renderFacts } from '../output/table.js';
import { formatCpu, formatInstant, formatMiB, parseAmounts } from '../quantities.js';
import type { Shell } from '../shell.js';

export function registerHome(program: Command, shell: Shell): void {
  program
    .command('home')
    .description('list your DRVMs with their expiry and deletion dates, and your personal quota')
    .action(async () => shell.result(await shell.api.get('/home'), renderHome));
}

export function registerSelfService(tenant: Command, shell: Shell): void {
  tenant
    .command('self-service')
    .description("let members create DRVMs from the department's templates, within a personal quota")
    .argument('<name>')
    .argument('[quota...]', 'drvms=2 cpu=1 memory=2Gi disk=10Gi, or off; without any, show the quota')
    .action(async (name: string, words: string[]) => {
      const route = '/tenants/{tenant}/self-service';
      if (words.join() === 'off')
        return shell.result(await shell.api.delete(route, { tenant: name }), renderSelfService);
      const change = parseQuota(words);
      const now = await shell.api.get(route, { tenant: name });
      if (words.length === 0) return shell.result(now, renderSelfService);
      const body = { drvms: 1, ...now.personalQuota, ...change };
      shell.result(await shell.api.put(route, { tenant: name, body }), renderSelfService);
    });
}

function parseQuota(words: readonly string[]): Partial<PersonalQuotaView> {
  const count = words.findLast((word) => word.startsWith('drvms='))?.slice('drvms='.length);
  if (count !== undefined && !/^\d{1,4}$/.test(count))
    throw usage(`"${count}" is not a number of DRVMs`, 'For instance drvms=2.');
  const amounts = parseAmounts(words.filter((word) => !word.startsWith('drvms=')));
  return count === undefined ? amounts : { ...amounts, drvms: Number(count) };
}

function quotaWords({ drvms, cpu, memoryMiB, diskGiB }: PersonalQuotaView): string {
  return [
    `${drvms} DRVM${drvms === 1 ? '' : 's'}`,
    cpu !== null && `${formatCpu(cpu)} vCPU`,
    memoryMiB !== null && `${formatMiB(memoryMiB)} of memory`,
    diskGiB !== null && `${diskGiB} GiB of disk`,
  ]
    .filter(Boolean)
    .join(', ');
}

const renderSelfService = ({ tenant, personalQuota }: SelfServiceView): string =>
  personalQuota === null
    ? `members of ${tenant} cannot create DRVMs\n`
    : `each member of ${tenant} may own ${quotaWords(personalQuota)}\n`;

function renderHome({ drvms, total, personalQuota, owned, templates }: HomeView): string {
  const table = renderColumns(drvms, {
    NAME: 'name',
    STATE: 'state',
    OWNER: 'owner',
    ACCESS: 'access',
    EXPIRES: ({ expiresAt }) => expiresAt && formatInstant(expiresAt),
    'DELETED ON': ({ deletesAt }) => deletesAt && formatInstant(deletesAt),
  });
  const more = total > drvms.length ? `and ${total - drvms.length} more: \`drvs drvm list\`\n` : '';
  const list = (drvms.length === 0 ? 'you have no DRVMs\n' : table) + more;
  if (personalQuota === null) return list;
  return `${list}\n${renderFacts([
    ['You own', quotaWords(owned)],
    ['You may own', quotaWords(personalQuota)],
    ['Templates', templates.join(', ') || 'none'],
  ])}`;
}
