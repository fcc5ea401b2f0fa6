import { ROLES, type Role, SHARE_ACCESS } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { formatAgo, formatInstant, parseExpiry } from '../quantities.js';
import type { Shell } from '../shell.js';

const DAY_MS = 86_400_000;

interface CreateOptions {
  tenant?: string;
  role?: Role;
  drvm?: string;
  access?: (typeof SHARE_ACCESS)[number];
  expires?: Date;
}

export function registerToken(program: Command, shell: Shell): void {
  const token = program.command('token').description('manage API tokens');

  token
    .command('create')
    .description('create a token; it is shown only once')
    .argument('<name>')
    .option('--tenant <department>', 'restrict the token to this department')
    .addOption(new Option('--role <role>', "the token's role").choices(ROLES))
    .option('--drvm <drvm>', 'in place of a role: the token reaches only this DRVM')
    .addOption(
      new Option('--access <level>', 'its highest access to that DRVM; by default use').choices(SHARE_ACCESS),
    )
    .option(
      '--expires <duration>',
      'how long the token is valid, such as 30d or 12h, or the date on which it expires',
      parseExpiry,
    )
    .action(async (name: string, options: CreateOptions) => {
      const made = await shell.api.post('/tokens', {
        body: {
          name,
          tenant: options.tenant ?? null,
          role: options.role,
          drvm: options.drvm,
          access: options.access,
          expiresInDays:
            options.expires === undefined ? undefined : (options.expires.getTime() - Date.now()) / DAY_MS,
        },
      });
      if (!shell.isJson) {
        shell.note(
          `the token ${made.id}, ${made.expiresAt ? `until ${formatInstant(made.expiresAt)}` : 'no expiry'}; it is not shown again:`,
        );
      }
      shell.result(made, () => `${made.token}\n`);
    });

  token
    .command('list')
    .alias('ls')
    .description('list tokens, without their secrets')
    .action(async () => {
      shell.table(await shell.api.list('/tokens'), 'no tokens', {
        ID: 'id',
        NAME: 'name',
        ROLE: 'role',
        DEPARTMENT: 'tenant',
        EXPIRES: ({ expiresAt }) => expiresAt ?? 'never',
        USED: ({ lastUsedAt }) => formatAgo(lastUsedAt, Date.now()),
        PARENT: 'parentId',
        LIMIT: ({ drvm, access }) => (drvm ? `${drvm} (${access})` : '-'),
      });
    });

  token
    .command('revoke')
    .description('revoke a token and every token created with it')
    .argument('<id>')
    .action(async (id: string) => {
      await shell.api.delete('/tokens/{id}', { id });
      shell.result({ id }, () => `${id} revoked\n`);
    });
}
