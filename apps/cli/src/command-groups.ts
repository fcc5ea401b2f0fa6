/** Arranges `drvs --help` by who needs each command. */
import { type Command, Help, type Option } from 'commander';
import { FIRST_STEPS } from './examples.js';

/** The names of the commands under each heading, in the order in which the help shows them. */
const GROUPS: Readonly<Record<string, string>> = {
  'Everyday commands:': 'login home drvm app console run job cp ps logs',
  'Programs, files and software:':
    'kill runs output migrate top edit port-forward service crontab environment image guest batch',
  'Your account:': 'whoami switch logout ssh-key totp token session site completion',
  'For teachers:': 'course assignment template reservation lti',
  'For department administrators:': 'user group account project quota usage queue backup op',
  'Running the cluster (operators):':
    'up down status doctor node topology device pools upgrade quarantine recovery authority secret setting mail',
  'Departments and placement (operators):': 'tenant grants folder apply export plan policy schedule loan sim',
  'Monitoring (operators):': 'events alert webhook telemetry energy audit',
};

const FOOTER = `
First steps:
${FIRST_STEPS.map((line) => `  ${line}`).join('\n')}

\`drvs COMMAND --help\` shows a command's options and examples.`;

const ORDER = Object.values(GROUPS).flatMap((names) => names.split(' '));

/** Call it after all commands are registered, or their own help would inherit this layout. */
export function groupCommands(program: Command): void {
  for (const [heading, names] of Object.entries(GROUPS))
    for (const command of program.commands)
      if (names.split(' ').includes(command.name())) command.helpGroup(heading);
  program.addHelpText('after', FOOTER).configureHelp({
    ...program.configureHelp(),
    subcommandTerm: (command) => command.name(),
    groupItems<T extends Command | Option>(all: T[], visible: T[], groupOf: (item: T) => string) {
      if (all !== (program.commands as unknown)) return new Help().groupItems(all, visible, groupOf);
      const listed = visible
        .filter((item) => item.name() !== 'help')
        .sort((a, b) => ORDER.indexOf(a.name()) - ORDER.indexOf(b.name()));
      return Map.groupBy(listed, groupOf);
    },
  });
}
