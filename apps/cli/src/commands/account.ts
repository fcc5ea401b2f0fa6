import { AccountAction, AccountView, DrvmView, homeOf, SHARED_FOLDER } from '@drvs/contracts';
import { parseDiskMiB } from '@drvs/input';
import { Command } from 'commander';
import { usage } from '../failure.js';
import { formatBytes, formatMiB } from '../quantities.js';
import { Shell } from '../shell.js';

/** The API responds when it has visited every file, which may take an hour. */
const CONVERSION_MS = 3_660_000;
const NONE = 'none';

const ACTIONS: Record<AccountAction, string> = {
  retire: 'free a name: its account and home are renamed to NAME.UID, and its sessions end',
  transfer: 'give an account and its home to the user who has its name now; its sessions end',
};

export function registerAccount(program: Command, shell: Shell): void {
  const accounts = program.command('account').description('manage the personal accounts in a linux DRVM');

  accounts
    .command('list')
    .alias('ls')
    .description('list the people who have used a DRVM, and their use of its disk')
    .argument('<drvm>')
    .action(async (drvm: string) =>
      shell.table((await shell.api.get('/drvms/{drvm}/accounts', { drvm })).items, 'no personal accounts', {
        NAME: 'name',
        UID: 'uid',
        HOME: 'home',
        STATE: 'state',
        DISK: (account) => `${sizeOf(account.diskUsedBytes)}${isOver(account) ? ' (over)' : ''}`,
        ALLOWED: ({ diskAllowedBytes }) => sizeOf(diskAllowedBytes),
        LIMIT: ({ diskLimitMiB }) => (diskLimitMiB ? formatMiB(diskLimitMiB) : 'default'),
      }),
    );

  accounts
    .command('limit')
    .description('set the disk limit of an account; without an account, show or set the default')
    .argument('<drvm>')
    .argument('[account]')
    .option('--disk <size>', `such as 50Gi; ${NONE} removes the setting`, (text) =>
      text === NONE ? NONE : parseDiskMiB(text),
    )
    .action((drvm: string, account: string | undefined, { disk }: { disk?: number | typeof NONE }) => {
      const limitMiB = disk === NONE ? null : disk;
      return account === undefined
        ? limitAll(shell, drvm, limitMiB)
        : limitOne(shell, drvm, account, limitMiB);
    });

  accounts
    .command('convert')
    .description('give each person an account of their own; a DRVM that runs is stopped and started')
    .argument('<drvm>')
    .option('-y, --yes', 'do not ask')
    .action(async (drvm: string, { yes }: { yes?: boolean }) =>
      shell.result(
        await convert(shell, drvm, yes),
        (view) => `${view.name} has personal accounts; its former files are in ${newPlaceOf(view)}\n`,
      ),
    );

  for (const action of AccountAction.options) {
    accounts
      .command(action)
      .description(ACTIONS[action])
      .argument('<drvm>')
      .argument('<account>')
      .action(async (drvm: string, account: string) =>
        shell.result(
          await shell.api.post('/drvms/{drvm}/accounts/{account}/reassign', {
            drvm,
            account,
            body: { action },
          }),
          ({ name, home, state }) => `the account ${name} is ${state}; its files are in ${home}\n`,
        ),
      );
  }
}

const sizeOf = (bytes: number | null): string => (typeof bytes === 'number' ? formatBytes(bytes) : '-');

const isOver = ({ diskUsedBytes, diskAllowedBytes }: AccountView): boolean =>
  (diskUsedBytes ?? 0) > (diskAllowedBytes ?? 0);

async function limitAll(shell: Shell, drvm: string, limitMiB: number | null | undefined): Promise<void> {
  shell.result(
    limitMiB === undefined
      ? await shell.api.get('/drvms/{drvm}/disk-policy', { drvm })
      : await shell.api.put('/drvms/{drvm}/disk-policy', { drvm, body: { defaultLimitMiB: limitMiB } }),
    ({ defaultLimitMiB }) =>
      `default disk limit per person: ${defaultLimitMiB === null ? NONE : formatMiB(defaultLimitMiB)}\n`,
  );
}

async function limitOne(
  shell: Shell,
  drvm: string,
  account: string,
  limitMiB: number | null | undefined,
): Promise<void> {
  if (limitMiB === undefined)
    throw usage(
      `no limit is given for ${account}`,
      'Add --disk, or see the limits with `drvs account list`.',
    );
  shell.result(
    await shell.api.put('/drvms/{drvm}/accounts/{account}/disk-limit', { drvm, account, body: { limitMiB } }),
    (view) =>
      `${view.name} has ${limitMiB === null ? 'the default disk limit' : `a disk limit of ${formatMiB(limitMiB)}`}${isOver(view) ? `, and must remove ${formatBytes(view.diskUsedBytes! - view.diskAllowedBytes!)} to write again` : ''}\n`,
  );
}

const newPlaceOf = ({ owner }: DrvmView): string => (owner ? homeOf({ name: owner }) : SHARED_FOLDER);

async function convert(shell: Shell, drvm: string, isSure: boolean | undefined): Promise<DrvmView> {
  const { api } = shell;
  const view = await api.get('/drvms/{drvm}', { drvm });
  if (view.accounts) return view;
  const mustStop = view.dvos === 'linux' && view.state !== 'stopped';
  await shell.confirm(
    `Move the files of ${view.name} to ${newPlaceOf(view)}${mustStop ? ', and end its programs' : ''}? This cannot be undone.`,
    isSure,
  );
  if (mustStop) await shell.ended(await api.post('/drvms/{drvm}/stop', { drvm }), true);
  try {
    await api.put('/drvms/{drvm}/accounts', {
      drvm,
      body: { accounts: 'personal' },
      silenceMs: CONVERSION_MS,
    });
  } finally {
    if (mustStop) await shell.ended(await api.post('/drvms/{drvm}/start', { drvm }), true);
  }
  return api.get('/drvms/{drvm}', { drvm });
}
