import { setTimeout as delay } from 'node:timers/promises';
import { GuestAction, requireBooted } from '@drvs/contracts';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderGuests } from '../output/drvm-text.js';
import { Shell } from '../shell.js';
import { registerGuestExport } from './guest-export.js';
import { addGuestOptions, type GuestOptions, guestSettings } from './guest-options.js';

const POLL_MS = 1_000;

export function registerGuest(program: Command, shell: Shell): void {
  const group = program.command('guest').description('manage the guests of a vm DRVM');
  const control = async (
    drvm: string,
    guest: string,
    action: GuestAction,
    force?: boolean,
  ): Promise<void> => {
    const { api } = shell;
    let row = await api.post('/drvms/{drvm}/guests/{guest}/control', {
      drvm,
      guest,
      body: { action, force },
    });
    if (row.state === 'stopping') shell.note(`${guest} is still shutting down; --force cuts its power`);
    while (row.state === 'stopping' || (row.state === 'booting' && row.node === null)) {
      await delay(POLL_MS);
      row = (await api.list('/drvms/{drvm}/guests', { drvm })).find(({ name }) => name === guest)!;
    }
    if (row.warning) shell.note(`warning: ${row.warning}`);
    requireBooted(row);
    shell.result(row, () => renderGuests([{ ...row, warning: undefined }]));
  };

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
    .option('--force', 'cut its power instead; data that is not yet on its disk is lost')
    .action((drvm: string, guest: string, { force }: { force?: boolean }) =>
      control(drvm, guest, 'restart', force),
    );

  addGuestOptions(group.command('set'), shell)
    .description("change the guests' shutdown timeout, hardware or cloud-init data")
    .argument('<drvm>')
    .action(async (drvm: string, options: GuestOptions) => {
      const body = guestSettings(options);
      const lines = [
        body.shutdownSeconds !== undefined &&
          `the guests of ${drvm} have ${body.shutdownSeconds} s to shut down\n`,
        (body.firmware ?? body.diskBus ?? body.networkCard ?? body.osType) &&
          'the hardware changes at `drvs guest restart`, or at the next start\n',
        body.userData !== undefined && 'the user data applies after `drvs guest reset`\n',
      ].filter(Boolean);
      if (lines.length === 0) throw usage('no setting was given', 'For instance: --shutdown-timeout 5m');
      shell.result(await shell.api.patch('/drvms/{drvm}/guests', { drvm, body }), () => lines.join(''));
    });

  registerGuestExport(group, shell);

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
