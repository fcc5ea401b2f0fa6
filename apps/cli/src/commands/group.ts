import type { GroupView } from '@drvs/contracts';
import type { Command } from 'commander';
import { renderFacts } from '../output/table.js';
import type { Shell } from '../shell.js';

const GROUP = 'its name, or DEPARTMENT~NAME';

export function registerGroup(program: Command, shell: Shell): void {
  const group = program
    .command('group')
    .description('manage groups of people, with whom DRVMs can be shared');

  group
    .command('create')
    .description('create a group')
    .argument('<name>')
    .argument('[users...]')
    .option('--tenant <department>', 'the department (default: your own)')
    .action(async (name: string, members: string[], { tenant }: { tenant?: string }) => {
      shell.result(await shell.api.post('/groups', { body: { name, tenant, members } }), renderGroup);
    });

  group
    .command('list')
    .alias('ls')
    .description('list groups')
    .action(async () => {
      shell.table(await shell.api.list('/groups'), 'no groups; create one with `drvs group create NAME`', {
        NAME: 'name',
        DEPARTMENT: 'tenant',
        PEOPLE: ({ members }) => String(members.length),
      });
    });

  group
    .command('show')
    .description('show a group and its people')
    .argument('<group>', GROUP)
    .action(async (name: string) => {
      shell.result(await shell.api.get('/groups/{group}', { group: name }), renderGroup);
    });

  for (const [action, description] of [
    ['add', 'add people to a group'],
    ['remove', 'remove people from a group'],
  ] as const) {
    group
      .command(action)
      .description(description)
      .argument('<group>', GROUP)
      .argument('<users...>')
      .action(async (name: string, users: string[]) => {
        shell.result(
          await shell.api.patch('/groups/{group}', { group: name, body: { [action]: users } }),
          renderGroup,
        );
      });
  }

  group
    .command('delete')
    .description('delete a group and withdraw its shares; its people and their DRVMs are kept')
    .argument('<group>', GROUP)
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, options: { yes?: boolean }) => {
      await shell.confirm(`Delete the group ${name} and withdraw its shares?`, options.yes);
      await shell.api.delete('/groups/{group}', { group: name });
      shell.result({ name }, () => `${name} deleted\n`);
    });
}

const renderGroup = ({ name, tenant, members }: GroupView): string =>
  renderFacts([
    ['Name', name],
    ['Department', tenant],
    ['People', members.join(', ') || 'none'],
  ]);
