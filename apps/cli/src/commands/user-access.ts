import { parseDurationSeconds } from '@drvs/input';
import { type Command, Option } from 'commander';
import type { Shell } from '../shell.js';
import { runInStack, runWith } from '../stack/api-command.js';
import { dataFolder } from '../stack/data-folder.js';
import { defaultData, repositoryRoot } from '../stack/repository.js';

interface LinkOptions {
  mail?: boolean;
  language: 'en' | 'es';
  expires?: number;
}

/** The commands of `drvs user` that get somebody in who has no password, or has lost it. */
export function registerUserAccess(user: Command, shell: Shell): void {
  for (const [verb, purpose, description] of [
    [
      'invite',
      'invitation',
      'create a one-time link with which a new user chooses a password; valid for 7 days',
    ],
    ['reset', 'reset', 'create a one-time link with which a user chooses another password; valid for 1 day'],
  ] as const) {
    user
      .command(verb)
      .description(description)
      .argument('<name>')
      .option('--mail', "send it to the user's address instead of printing it")
      .addOption(
        new Option('--language <language>', 'the language of the mail').choices(['en', 'es']).default('en'),
      )
      .option('--expires <duration>', 'how long the link is valid, up to 90d', parseDurationSeconds)
      .action(async (name: string, { mail, language, expires }: LinkOptions) => {
        const expiresInHours = expires === undefined ? undefined : expires / 3_600;
        const body = { purpose, mail, language, expiresInHours };
        const link = await shell.api.post('/users/{user}/links', { user: name, body });
        if (!shell.isJson) shell.note(`the link works once, until ${link.expiresAt}`);
        shell.result(link, ({ url, mailedTo }) => `${url ?? `mail to ${mailedTo} is queued`}\n`);
      });
  }

  user
    .command('recover')
    .description(
      'give a locked-out supra-administrator a new password, without signing in; run on the API host. Also enables the account, turns its two-factor authentication off and ends its sessions and tokens',
    )
    .argument('<name>')
    .option('--create', 'create a new supra-administrator with this name instead')
    .option(
      '--data <dir>',
      'the data folder of `up` (default: use DATABASE_URL if set, else the default of `up`)',
    )
    .action(async (name: string, { create, data }: { create?: boolean; data?: string }) => {
      const root = repositoryRoot();
      const command = { args: ['recover', name, ...(create ? ['--create'] : [])], needsStop: false };
      const recovered = await (data === undefined && shell.env.DATABASE_URL
        ? runWith<{ password: string }>(root, shell.env, command)
        : runInStack<{ password: string }>(shell, root, dataFolder(data ?? defaultData(root)), command));
      if (!shell.isJson) shell.note(`the new password of ${name}; it is not shown again:`);
      shell.result(recovered, ({ password }) => `${password}\n`);
    });
}
