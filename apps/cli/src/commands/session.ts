import type { Command } from 'commander';
import { usage } from '../failure.js';
import { formatAgo } from '../quantities.js';
import type { Shell } from '../shell.js';

export function registerSession(program: Command, shell: Shell): void {
  const session = program.command('session').description('list and end sign-in sessions');

  async function userOf({ user }: { user?: string }): Promise<string> {
    if (user !== undefined) return user;
    if (shell.api.credentials.token !== null)
      throw usage('an API token has no sessions', 'Name a user with --user.');
    return (await shell.api.get('/auth/me')).name;
  }

  session
    .command('list')
    .alias('ls')
    .description("list your sessions, or a user's")
    .option('--user <name>', 'whose sessions')
    .action(async (options: { user?: string }) => {
      const { items } = await shell.api.get('/users/{user}/sessions', { user: await userOf(options) });
      shell.table(items, 'no sessions', {
        ID: 'id',
        METHOD: 'method',
        ADDRESS: 'address',
        STARTED: ({ createdAt }) => formatAgo(createdAt, Date.now()),
        USED: ({ isCurrent, lastUsedAt }) => (isCurrent ? 'this session' : formatAgo(lastUsedAt, Date.now())),
        EXPIRES: 'expiresAt',
      });
    });

  session
    .command('end')
    .description('end one session, or all except this one')
    .argument('[id]')
    .option('--all', 'end all sessions except this one')
    .option('--user <name>', 'whose sessions')
    .action(async (id: string | undefined, options: { user?: string; all?: boolean }) => {
      if ((id === undefined) !== (options.all ?? false))
        throw usage("give either a session's id or --all", 'See `drvs session list`.');
      const user = await userOf(options);
      if (id !== undefined) await shell.api.delete('/users/{user}/sessions/{id}', { user, id });
      const result =
        id === undefined ? await shell.api.delete('/users/{user}/sessions', { user }) : { ended: 1 };
      shell.result(result, ({ ended }) => `${ended} ${ended === 1 ? 'session' : 'sessions'} ended\n`);
    });
}
