import type { RecoveryView } from '@drvs/contracts';
import type { Command } from 'commander';
import { formatInstant, formatMs } from '../quantities.js';
import type { Shell } from '../shell.js';

const NOTHING_HELD = 'nothing is on hold\n';

export function registerRecovery(program: Command, shell: Shell): void {
  const recovery = program.command('recovery').description('review and confirm a restored database');

  recovery
    .command('status')
    .description('show the users, credentials, leases and deletions that are on hold')
    .action(async () => shell.result(await shell.api.get('/recovery'), renderHold));

  recovery
    .command('confirm')
    .description('end the hold: users can sign in, and leases, deletions and retention apply again')
    .option('--keep-credentials', 'keep the tokens and SSH keys of the dump, even if they were revoked since')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async ({ yes, keepCredentials = false }: { yes?: boolean; keepCredentials?: boolean }) => {
      const held = await shell.api.get('/recovery');
      if (held.restoredAt === null) return shell.result(held, renderHold);
      await shell.confirm(
        `${renderHold(held)}First disable the users who have left since the dump. Admit the others, ${keepCredentials ? 'keep' : 'revoke'} these tokens and keys, and apply the rest?`,
        yes,
      );
      shell.result(
        await shell.api.post('/recovery/confirm', { body: { keepCredentials } }),
        () =>
          `confirmed; the tokens and SSH keys of the dump are ${keepCredentials ? 'valid again' : 'revoked'}, and the keep period of each lease that has ended starts again\n`,
      );
    });
}

function renderHold({
  restoredAt,
  leases,
  deletions,
  silentNodes,
  users,
  tokens,
  sshKeys,
}: RecoveryView): string {
  if (restoredAt === null) return NOTHING_HELD;
  return [
    `the database was restored ${formatInstant(restoredAt)}; on hold until \`drvs recovery confirm\`:`,
    `  the sign-in of users (${users}), API tokens (${tokens}) and SSH keys (${sshKeys})`,
    '  the retention of backups and history',
    ...leases.map(
      ({ tenant, drvm, endsAt, keepSeconds }) =>
        `  the lease of ${tenant}~${drvm}: until ${formatInstant(endsAt)}, files kept for ${formatMs(keepSeconds * 1000)}`,
    ),
    ...deletions.map((name) => `  the deletion of ${name}`),
    ...silentNodes.map((node) => `  members' access to the DRVMs on ${node}, which has not reported`),
    '',
  ].join('\n');
}
