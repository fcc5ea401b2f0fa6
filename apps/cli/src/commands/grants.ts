import { withSources } from '@drvs/input';
import type { Command } from 'commander';
import { renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';

const listOf = (items: readonly string[]): string => items.join(', ') || '-';

export function registerGrants(program: Command, shell: Shell): void {
  program
    .command('grants')
    .description('list the site folders, outbound access and published ports of all departments and DRVMs')
    .action(async () => {
      const [tenants, drvms] = await Promise.all([
        shell.api.list('/grants/tenants'),
        shell.api.list('/grants/drvms'),
      ]);
      const ofTenants = tenants.map(({ tenant, folders, outbound, proxy }) => [
        tenant,
        listOf(folders),
        listOf(outbound),
        proxy ?? '-',
      ]);
      const ofDrvms = drvms.map(({ drvm, outbound, publish, address }) => [
        drvm,
        listOf(outbound),
        listOf(publish.map(({ node, port, to, from }) => withSources(`${node}:${port}:${to}`, from))),
        address ?? '-',
      ]);
      shell.result({ tenants, drvms }, () =>
        [
          renderTable(['TENANT', 'FOLDERS', 'OUTBOUND', 'PROXY'], ofTenants),
          ...(drvms.length > 0 ? [renderTable(['DRVM', 'OUTBOUND', 'PUBLISHED', 'ADDRESS'], ofDrvms)] : []),
        ].join('\n'),
      );
    });
}
