import type { Command } from 'commander';
import type { Shell } from '../shell.js';
import { runInStack, runWith } from '../stack/api-command.js';
import { dataFolder } from '../stack/data-folder.js';
import { defaultData, repositoryRoot } from '../stack/repository.js';

interface Rekeyed {
  secretFile: string;
  isNewSecret: boolean;
  replaced: number;
  actions: string[];
}

const REKEY = { args: ['rekey'], needsStop: true };

export function registerSecret(program: Command, shell: Shell): void {
  program
    .command('secret')
    .description('manage the secret that encrypts keys and passwords in the database')
    .command('rekey')
    .description(
      'replace a lost secret; run on the API host while the API is stopped. DRVMs and their files are kept',
    )
    .option(
      '--data <dir>',
      'the data folder of `up` (default: use DATABASE_URL and DRVS_SECRET_FILE if set, else the default of `up`)',
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async ({ data, yes }: { data?: string; yes?: boolean }) => {
      const root = repositoryRoot();
      const { env } = shell;
      await shell.confirm(
        'Give up the lost secret? Webhooks, two-factor authentication and the passwords for power drivers, mail, sign-in and backups must be entered again.',
        yes,
      );
      const isStack = data !== undefined || !env.DATABASE_URL || !(env.DRVS_SECRET_FILE || env.DRVS_DATA);
      shell.result(
        await (isStack
          ? runInStack<Rekeyed>(shell, root, dataFolder(data ?? defaultData(root)), REKEY)
          : runWith<Rekeyed>(root, env, REKEY)),
        renderRekeyed,
      );
    });
}

function renderRekeyed({ secretFile, isNewSecret, replaced, actions }: Rekeyed): string {
  const secret = isNewSecret
    ? `new secret in ${secretFile}: back it up, and copy it to every API host`
    : `${secretFile} matches this database and is kept`;
  return `${[secret, `${replaced} encrypted values replaced`, ...actions].join('\n')}\n`;
}
