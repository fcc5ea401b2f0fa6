import { type SiteAccessView, siteFolderOf, siteFolderPath, siteTreeOf } from '@drvs/contracts';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderFacts } from '../output/table.js';
import type { Shell } from '../shell.js';
import { parseRanges } from './network.js';

const ROUTE = '/tenants/{tenant}/site-access';

export function registerFolder(program: Command, shell: Shell): void {
  const folder = program
    .command('folder')
    .description("show folders of the nodes to a department's linux tasks");
  const command = (name: string, description: string): Command =>
    folder.command(name).description(description).requiredOption('--tenant <department>', 'the department');
  const change = async (tenant: string, edit: (folders: string[]) => string[]): Promise<void> => {
    const { folders, generation } = await shell.api.get(ROUTE, { tenant });
    shell.result(
      await shell.api.patch(ROUTE, {
        tenant,
        body: { folders: edit(folders) },
        headers: { 'if-match': `"${generation}"` },
      }),
      renderFolders,
    );
  };

  command('list', "list a department's folders")
    .alias('ls')
    .action(async ({ tenant }: { tenant: string }) =>
      shell.result(await shell.api.get(ROUTE, { tenant }), renderFolders),
    );

  command('add', 'show a folder, at the same path, to tasks that start from now on')
    .argument('<path>', 'the same on every node', withoutLastSlash)
    .option('--writable', 'let tasks write it; it must be on a file server, and writable by all')
    .option(
      '--site-accounts',
      "only for DRVMs with the site's accounts: its own permissions decide who reads and writes, also in the mounts below it",
    )
    .action((path: string, options: { tenant: string; writable?: boolean; siteAccounts?: boolean }) => {
      const added = options.siteAccounts ? siteTreeOf(path) : siteFolderOf(path, options.writable ?? false);
      return change(options.tenant, (folders) => [...without(folders, path), added]);
    });

  command('remove', 'withdraw a folder from tasks that start from now on; its files stay')
    .alias('rm')
    .argument('<path>', 'as listed', withoutLastSlash)
    .action((path: string, { tenant }: { tenant: string }) =>
      change(tenant, (folders) => {
        const rest = without(folders, path);
        if (rest.length < folders.length) return rest;
        throw usage(`${tenant} has no folder ${path}`, `See \`drvs folder list --tenant ${tenant}\`.`);
      }),
    );
}

export function registerTenantNetwork(parent: Command, shell: Shell): void {
  parent
    .command('network')
    .description("show or change the outbound access and proxy of all of a department's linux DRVMs")
    .argument('<name>')
    .option(
      '--outbound <ranges>',
      'address ranges its tasks may connect to, such as 10.1.0.7/32',
      parseRanges,
    )
    .option('--no-outbound', "leave only each DRVM's own grant")
    .option('--proxy <url>', 'the default of http_proxy and https_proxy; grant its address too')
    .option('--no-proxy', 'remove the proxy')
    .action(
      async (
        tenant: string,
        { outbound, proxy }: { outbound?: string[] | false; proxy?: string | false },
      ) => {
        const body = { outbound: outbound === false ? [] : outbound, proxy: proxy === false ? null : proxy };
        const isChange = outbound !== undefined || proxy !== undefined;
        shell.result(
          await (isChange ? shell.api.patch(ROUTE, { tenant, body }) : shell.api.get(ROUTE, { tenant })),
          (view) =>
            renderFacts([
              ['Department', view.tenant],
              ['Outbound access', view.outbound.join(', ') || 'none'],
              ['Proxy', view.proxy ?? 'none'],
            ]),
        );
      },
    );
}

const without = (folders: string[], path: string): string[] =>
  folders.filter((each) => siteFolderPath(each) !== siteFolderPath(path));

/** A shell's completion adds one. */
const withoutLastSlash = (path: string): string => path.replace(/(?<=.)\/$/, '');

const renderFolders = ({ tenant, folders }: SiteAccessView): string =>
  `${folders.join('\n') || `${tenant} has no folders`}\n`;
