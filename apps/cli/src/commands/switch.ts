import { Command } from 'commander';
import { usage } from '../failure.js';
import { Shell } from '../shell.js';

export function registerSwitch(program: Command, shell: Shell): void {
  program
    .command('switch')
    .description('list the departments of your account, or continue in one of them')
    .argument('[department]')
    .option('--join <link>', "accept another department's invitation with this account")
    .action(async (department: string | undefined, { join }: { join?: string }) => {
      if ((department ?? join) === undefined)
        return shell.table(
          (await shell.api.get('/auth/departments')).items,
          'an API token stays in its department',
          {
            DEPARTMENT: ({ tenant }) => tenant ?? '(all)',
            USER: 'user',
            CURRENT: ({ isCurrent }) => (isCurrent ? 'yes' : ''),
          },
        );
      if (department !== undefined && join !== undefined) throw usage('give either a department or --join');
      const now = await (join === undefined
        ? shell.api.put('/auth/departments/current', { body: { user: department! } })
        : shell.api.post('/auth/departments', { body: { token: join.slice(join.indexOf('#') + 1) } }));
      shell.result(now, ({ tenant, user }) => `you are ${user} in ${tenant ?? 'the whole cluster'}\n`);
    });
}
