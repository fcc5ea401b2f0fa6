import { readFile } from 'node:fs/promises';
import type { BackupRepositoryView } from '@drvs/contracts';
import { parseWholeNumber } from '@drvs/input';
import { type Command } from 'commander';
import { Failure, usage } from '../failure.js';
import type { Shell } from '../shell.js';

const SCHEDULE = 'backup.schedule';

type Schedule = Record<string, string | number>;

/** Where backups go, and when they are made. */
export function registerBackupSettings(backup: Command, shell: Shell): void {
  const repository = backup.command('repository').description('manage the backup repository');
  const show = (view: BackupRepositoryView): void =>
    shell.facts(view, [
      ['Location', view.location],
      [
        'Password',
        view.passwordFile === null
          ? 'set manually: keep a copy outside the cluster'
          : `in ${view.passwordFile}`,
      ],
      ['Backups', String(view.backups)],
      ['Unreadable', view.unreadableSnapshots?.join(', ') || 'none'],
      [
        'Next run',
        `${view.nextRunAt ?? 'not scheduled'}${view.scheduled === 'control-plane' ? ' (only the control plane)' : ''}`,
      ],
    ]);

  repository
    .command('show')
    .description('show the repository')
    .action(async () => show(await shell.api.get('/backups/repository')));

  repository
    .command('set')
    .description(
      'use another repository, new or existing; S3 keys come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    )
    .argument('<location>', 'an absolute path on the API host, or s3:https://HOST/BUCKET[/PREFIX]')
    .option(
      '--password-file <file>',
      'file with the repository password (or set RESTIC_PASSWORD); without one, a local repository stores a generated password',
    )
    .action(
      async (
        location: string,
        { passwordFile = shell.env.RESTIC_PASSWORD_FILE }: { passwordFile?: string },
      ) => {
        const { env } = shell;
        const password = passwordFile ? await readPassword(passwordFile) : env.RESTIC_PASSWORD || undefined;
        const keys = location.startsWith('s3:') && {
          accessKeyId: env.AWS_ACCESS_KEY_ID,
          secretAccessKey: env.AWS_SECRET_ACCESS_KEY,
          region: env.AWS_DEFAULT_REGION || undefined,
        };
        show(await shell.api.put('/backups/repository', { body: { location, password, ...keys } }));
      },
    );

  repository
    .command('scan')
    .description('reload the list of backups from the repository')
    .action(async () => show(await shell.api.post('/backups/repository/scan')));

  backup
    .command('schedule')
    .description('show or change the schedule and retention of cluster-wide backups')
    .argument('[cron]', 'a five-field cron expression, a macro such as @daily, or "off"')
    .option('--time-zone <zone>', 'time zone of the cron expression and of day boundaries (default: UTC)')
    .option('--keep-last <count>', 'number of most recent backups to keep (default: 3)', parseWholeNumber)
    .option(
      '--keep-daily <count>',
      'also keep the last backup of this many days (default: 7)',
      parseWholeNumber,
    )
    .option(
      '--keep-weekly <count>',
      'also keep the last backup of this many weeks (default: 4)',
      parseWholeNumber,
    )
    .option(
      '--keep-monthly <count>',
      'also keep the last backup of this many months (default: 6)',
      parseWholeNumber,
    )
    .action(async (cron: string | undefined, options: Schedule) => {
      const { api } = shell;
      let setting = (await api.get('/settings')).items.find(({ key }) => key === SCHEDULE);
      if (cron !== undefined || Object.keys(options).length > 0) {
        if (cron === undefined && !setting?.value)
          throw usage('there is no schedule yet', 'For instance: drvs backup schedule @daily');
        const value =
          cron === 'off' ? null : { ...(setting?.value as Schedule), ...options, ...(cron && { cron }) };
        setting = await api.put('/settings/{key}', { key: SCHEDULE, body: { value } });
      }
      shell.result((setting?.value ?? null) as Schedule | null, (now) =>
        now === null
          ? setting?.isDefault
            ? 'the control plane is backed up daily; DRVMs have no schedule\n'
            : 'no scheduled backups\n'
          : `${now.cron} (${now.timeZone}); keeps the last ${now.keepLast}, ${now.keepDaily} daily, ${now.keepWeekly} weekly, ${now.keepMonthly} monthly\n`,
      );
    });
}

async function readPassword(path: string): Promise<string> {
  try {
    return (await readFile(path, 'utf8')).trim();
  } catch (cause) {
    throw new Failure('InvalidInput', `the password file cannot be read: ${(cause as Error).message}`, {
      cause,
    });
  }
}
