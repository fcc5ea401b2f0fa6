import { type Amounts, QUOTA_REQUEST_STATES, type QuotaRequestView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { formatAgo, formatCpu, formatMiB, parseAmounts } from '../quantities.js';
import type { Shell } from '../shell.js';

const AMOUNTS = 'cpu=2 memory=4Gi disk=20Gi network=1G';

/** Departments that ask for more than their quota allows, and the decisions. */
export function registerQuota(program: Command, shell: Shell): void {
  const quota = program.command('quota').description('request and review quota increases');

  quota
    .command('request')
    .description('request a quota increase from the supra-administrators')
    .argument('<amounts...>', `the increase, such as ${AMOUNTS}`)
    .requiredOption('--reason <text>', 'why the increase is needed')
    .option('--tenant <department>', 'the department (default: your own)')
    .action(async (words: string[], { reason, tenant }: { reason: string; tenant?: string }) => {
      const more = parseMore(words);
      const made = await shell.api.post('/quota-requests', { body: { more, reason, tenant } });
      shell.result(made, () => `${made.id}: ${made.tenant} asks for ${amountsText(made.more)} more\n`);
    });

  quota
    .command('list')
    .alias('ls')
    .description('list quota requests and decisions, newest first')
    .addOption(new Option('--state <state>', 'only requests in this state').choices(QUOTA_REQUEST_STATES))
    .action(async ({ state }: { state?: QuotaRequestView['state'] }) => {
      shell.table(await shell.api.list('/quota-requests', { query: { state } }), 'no quota requests', {
        ID: 'id',
        DEPARTMENT: 'tenant',
        MORE: ({ more }) => amountsText(more),
        STATE: ({ state: reached }) => reached,
        GRANTED: ({ granted }) => (granted === null ? '-' : amountsText(granted)),
        AGE: ({ createdAt }) => formatAgo(createdAt, Date.now()),
        REASON: 'reason',
        ANSWER: ({ answer }) => answer || '-',
      });
    });

  quota
    .command('approve')
    .description('approve a request in full or in part')
    .argument('<id>')
    .argument('[amounts...]', `the amounts to grant, such as ${AMOUNTS} (default: all that was requested)`)
    .option('--answer <text>', 'message to the department')
    .action(async (id: string, words: string[], { answer }: { answer?: string }) => {
      const granted = words.length === 0 ? undefined : parseMore(words);
      const view = await shell.api.post('/quota-requests/{id}/approve', { id, body: { granted, answer } });
      shell.result(view, () => `${view.tenant} may have ${amountsText(view.granted ?? view.more)} more\n`);
    });

  quota
    .command('refuse')
    .description('reject a request with a reason')
    .argument('<id>')
    .requiredOption('--reason <text>', 'message to the department')
    .action(async (id: string, { reason }: { reason: string }) => {
      const view = await shell.api.post('/quota-requests/{id}/refuse', { id, body: { reason } });
      shell.result(view, () => `the quota of ${view.tenant} is unchanged\n`);
    });

  quota
    .command('withdraw')
    .description('withdraw an open request')
    .argument('<id>')
    .action(async (id: string) => {
      const view = await shell.api.post('/quota-requests/{id}/withdraw', { id });
      shell.result(view, () => `${view.tenant} withdrew its request for ${amountsText(view.more)}\n`);
    });
}

function parseMore(words: readonly string[]): Partial<Amounts> {
  const amounts = parseAmounts(words);
  const [without] = Object.entries(amounts).find(([, value]) => value === null) ?? [];
  if (without) throw usage('"none" is not an amount that can be requested', `Write ${AMOUNTS}.`);
  return amounts as Partial<Amounts>;
}

const amountsText = ({ cpu, memoryMiB, diskGiB, networkMbps }: Amounts): string =>
  [
    cpu > 0 && `${formatCpu(cpu)} vCPU`,
    memoryMiB > 0 && `${formatMiB(memoryMiB)} of memory`,
    diskGiB > 0 && `${diskGiB} GiB of disk`,
    networkMbps > 0 && `${networkMbps} Mbit/s`,
  ]
    .filter(Boolean)
    .join(', ');
