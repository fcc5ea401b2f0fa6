import { Argument, type Command } from 'commander';
import { formatAgo, formatCpu } from '../quantities.js';
import type { Shell } from '../shell.js';

export function registerLoan(program: Command, shell: Shell): void {
  program
    .command('loan')
    .description('inspect the CPU that idle DRVMs lend to busy ones')
    .command('list')
    .alias('ls')
    .description('list current loans')
    .option('--node <node>', 'only loans on this node')
    .option('--drvm <drvm>', 'only loans of this DRVM')
    .action(async ({ node, drvm }: { node?: string; drvm?: string }) => {
      const { items } = await shell.api.get('/loans', { query: { node, drvm } });
      shell.table(items, 'no loans', {
        NODE: 'node',
        DRVM: 'drvm',
        DEPARTMENT: 'tenant',
        '': 'side',
        CPU: ({ cpu }) => formatCpu(cpu),
        HOLDS: ({ heldCpu }) => formatCpu(heldCpu),
        GUARANTEED: ({ guaranteedCpu }) => formatCpu(guaranteedCpu),
        CEILING: ({ ceilingCpu }) => formatCpu(ceilingCpu),
        SINCE: ({ since }) => formatAgo(since, Date.now()),
      });
    });
}

/** `policy lending on|off`. */
export function registerLending(policy: Command, shell: Shell): void {
  policy
    .command('lending')
    .description('enable or disable CPU lending from idle DRVMs to busy ones')
    .addArgument(new Argument('<state>').choices(['on', 'off']))
    .action(async (state: 'on' | 'off') => {
      const value = await shell.api.put('/settings/{key}', {
        key: 'lending.enabled',
        body: { value: state === 'on' },
      });
      shell.result(value, () =>
        state === 'on' ? 'lending is on\n' : 'lending is off; current loans are being returned\n',
      );
    });
}
