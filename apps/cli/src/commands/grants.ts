import { withSources } from '@drvs/input';
import type { Command } from 'commander';
import { renderColumns, renderSection } from '../output/table.js';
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
      const ofTenants = renderColumns(tenants, {
        DEPARTMENT: 'tenant',
        FOLDERS: ({ folders }) => listOf(folders),
        OUTBOUND: ({ outbound }) => listOf(outbound),
        PROXY: 'proxy',
      });
      const ofDrvms = renderSection('', drvms, {
        DRVM: 'drvm',
        OUTBOUND: ({ outbound }) => listOf(outbound),
        PUBLISHED: ({ publish }) =>
          listOf(publish.map(({ node, port, to, from }) => withSources(`${node}:${port}:${to}`, from))),
        ADDRESS: 'address',
      });
      shell.result({ tenants, drvms }, () => ofTenants + ofDrvms);
    });
}
