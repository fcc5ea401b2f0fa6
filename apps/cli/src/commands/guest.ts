import { GuestAction } from '@drvs/contracts';
import type { Command } from 'commander';
import { renderGuests } from '../output/drvm-text.js';
import { Shell } from '../shell.js';

export function registerGuest(program: Command, shell: Shell): void {
  const group = program.command('guest').description('manage the guests of a vm DRVM');
  const control = async (drvm: string, guest: string, action: GuestAction): Promise<void> =>
    shell.result(
      await shell.api.post('/drvms/{drvm}/guests/{guest}/control', { drvm, guest, body: { action } }),
      (row) => renderGuests([row]),
    );

  group
    .command('list')
    .alias('ls')
    .description('list guests with their memory and paging rate')
    .argument('<drvm>')
    .action(async (drvm: string) =>
      shell.result(await shell.api.list('/drvms/{drvm}/guests', { drvm }), renderGuests),
    );

  group
    .command('restart')
    .description("shut a guest down, and boot it with the DRVM's present size")
    .argument('<drvm>')
    .argument('[guest]', 'its name', 'guest1')
    .action((drvm: string, guest: string) => control(drvm, guest, 'restart'));

  group
    .command('reset')
    .description("replace a guest's disk with its image")
    .argument('<drvm>')
    .argument('[guest]', 'its name', 'guest1')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (drvm: string, guest: string, options: { yes?: boolean }) => {
      await shell.confirm(
        `Reset ${guest} of ${drvm}? All its files are lost, with /home and its snapshots.`,
        options.yes,
      );
      await control(drvm, guest, 'reset');
    });
}
