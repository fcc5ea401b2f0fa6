import type { Command } from 'commander';
import type { ApplyOptions } from '../apply/apply.js';
import type { Shell } from '../shell.js';

export function registerApply(program: Command, shell: Shell): void {
  program
    .command('apply')
    .description(
      'bring departments, quotas, templates, DRVMs and the planner policy to what a YAML file says',
    )
    .requiredOption('-f, --file <file>', 'the file; - is standard input')
    .option('--dry-run', 'show the differences without applying them')
    .option('--prune', 'delete what is missing from the sections that the file has')
    .option('-y, --yes', 'do not ask before pruning')
    .action(async (options: ApplyOptions) => (await import('../apply/apply.js')).apply(shell, options));

  program
    .command('export')
    .description(
      'print departments, quotas, templates, DRVMs and the planner policy as a file for `drvs apply`',
    )
    .action(async () => (await import('../apply/apply.js')).exportCluster(shell));
}
