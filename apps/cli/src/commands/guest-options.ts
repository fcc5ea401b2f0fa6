/** The options that a creation, a template and `guest set` share. */

import { GuestHardware, type GuestSettingsChange, MAX_USER_DATA_BYTES } from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import { type Command, Option } from 'commander';
import { readInputText } from '../input-file.js';
import type { Shell } from '../shell.js';

export interface GuestOptions extends Omit<GuestSettingsChange, 'shutdownSeconds'> {
  shutdownTimeout?: number;
}

/** A file in UTF-16 with Windows line ends is larger than its text. */
const MAX_FILE_BYTES = 4 * MAX_USER_DATA_BYTES;

/** The file of `--user-data` is read before the action runs, which gets its text. */
export function addGuestOptions(command: Command, shell: Shell): Command {
  const { firmware, diskBus, networkCard, osType } = GuestHardware.shape;
  const hardware = (flags: string, what: string, choices: readonly string[]): Option =>
    new Option(flags, `${what} of the guests of a vm DRVM; a new DRVM has that of its image`).choices(
      choices,
    );
  return command
    .option(
      '--shutdown-timeout <duration>',
      'how long a guest of a vm DRVM may take to shut down, up to 15m; a new DRVM has 2m',
      (text) => parseDurationSeconds(text),
    )
    .addOption(hardware('--firmware <type>', 'firmware', firmware.options))
    .addOption(hardware('--disk-bus <type>', 'disk controller', diskBus.options))
    .addOption(hardware('--network-card <type>', 'network card', networkCard.options))
    .addOption(hardware('--os-type <type>', 'operating system', osType.unwrap().options))
    .option('--user-data <file>', 'cloud-init data for the first boot of the guests of a vm DRVM')
    .hook('preAction', async () => {
      const file: string | undefined = command.getOptionValue('userData');
      if (file) command.setOptionValue('userData', await readInputText(shell, file, MAX_FILE_BYTES));
    });
}

export function guestSettings(options: GuestOptions): GuestSettingsChange {
  const { shutdownTimeout, firmware, diskBus, networkCard, osType, userData } = options;
  return { shutdownSeconds: shutdownTimeout, firmware, diskBus, networkCard, osType, userData };
}
