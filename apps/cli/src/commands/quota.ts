import { type Amounts, QUOTA_REQUEST_STATES, type QuotaRequestView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { formatAgo, formatCpu, formatMiB, parseAmounts } from '../quantities.js';
import type { Shell } from '../shell.js';

const AMOUNTS = 'cpu=2 memory=4Gi disk=20Gi network=1G';

/** Departments that ask for more than their quota allows, and the answers. */
export function registerQuota(program: Command, shell: Shell): void {
  const quota = program.command('quota').description('ask for more than the quota allows, and answer');

  quota
    .command('request')
    .description('ask for more; the supra-administrators decide')
    .argument('<amounts...>', `by how much the quota is to grow: ${AMOUNTS}`)
    .requiredOption('--reason <text>', 'what it is needed for')
    .option('--tenant <tenant>', 'the department; left out, your own')
    .action(async (words: string[], { reason, tenant }: { reason: string; tenant?: string }) => {
      const more = parseMore(words);
      const made = await shell.api.post('/quota-requests', { body: { more, reason, tenant } });
      shell.answer(made, () => `${made.id}: ${made.tenant} asks for ${amountsText(made.more)} more\n`);
    });

  quota
    .command('list')
    .alias('ls')
    .description('who asked for more, and what was answered; the newest first')
    .addOption(new Option('--state <state>', 'only those').choices(QUOTA_REQUEST_STATES))
    .action(async ({ state }: { state?: QuotaRequestView['state'] }) => {
      shell.table(
        await shell.api.list('/quota-requests', { query: { state } }),
        {
          ID: ({ id }) => id,
          DEPARTMENT: ({ tenant }) => tenant,
          MORE: ({ more }) => amountsText(more),
          STATE: ({ state: reached }) => reached,
          GRANTED: ({ granted }) => (granted === null ? '-' : amountsText(granted)),
          AGE: ({ createdAt }) => formatAgo(createdAt, Date.now()),
          REASON: ({ reason }) => reason,
          ANSWER: ({ answer }) => answer || '-',
        },
        'nobody has asked for more',
      );
    });

  quota
    .command('approve')
    .description('raise the quota by what was asked, or by a part of it')
    .argument('<id>')
    .argument('[amounts...]', `a part of it: ${AMOUNTS}; left out, all that was asked`)
    .option('--answer <text>', 'what the department is told')
    .action(async (id: string, words: string[], { answer }: { answer?: string }) => {
      const granted = words.length === 0 ? undefined : parseMore(words);
      const view = await shell.api.post('/quota-requests/{id}/approve', { id, body: { granted, answer } });
      shell.answer(view, () => `${view.tenant} may have ${amountsText(view.granted ?? view.more)} more\n`);
    });

  quota
    .command('refuse')
    .description('leave the quota as it is, and say why')
    .argument('<id>')
    .requiredOption('--reason <text>', 'what the department is told')
    .action(async (id: string, { reason }: { reason: string }) => {
      const view = await shell.api.post('/quota-requests/{id}/refuse', { id, body: { reason } });
      shell.answer(view, () => `the quota of ${view.tenant} stays as it is\n`);
    });

  quota
    .command('withdraw')
    .description('take a request back that has not been answered')
    .argument('<id>')
    .action(async (id: string) => {
      const view = await shell.api.post('/quota-requests/{id}/withdraw', { id });
      shell.answer(view, () => `${view.tenant} no longer asks for ${amountsText(view.more)}\n`);
    });
}

function parseMore(words: readonly string[]): Partial<Amounts> {
  const amounts = parseAmounts(words);
  const [without] = Object.entries(amounts).find(([, value]) => value === null) ?? [];
  if (without) throw usage('"none" is no amount to ask for', `Write ${AMOUNTS}.`);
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
