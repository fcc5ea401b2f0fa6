import type { RecoveryView } from '@drvs/contracts';
import type { Command } from 'commander';
import { formatInstant, formatMs } from '../quantities.js';
import type { Shell } from '../shell.js';

const NOTHING_HELD = 'nothing is on hold\n';

export function registerRecovery(program: Command, shell: Shell): void {
  const recovery = program.command('recovery').description('review and confirm a restored database');

  recovery
    .command('status')
    .description('show the leases and deletions that are on hold')
    .action(async () => shell.result(await shell.api.get('/recovery'), renderHold));

  recovery
    .command('confirm')
    .description('end the hold: leases, deletions and retention apply again')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async ({ yes }: { yes?: boolean }) => {
      const held = await shell.api.get('/recovery');
      if (held.restoredAt === null) return shell.result(held, renderHold);
      await shell.confirm(`${renderHold(held)}Apply these, and the retention settings?`, yes);
      shell.result(
        await shell.api.post('/recovery/confirm'),
        () => 'confirmed; the keep period of each lease that has ended starts again\n',
      );
    });
}

function renderHold({ restoredAt, leases, deletions, silentNodes }: RecoveryView): string {
  if (restoredAt === null) return NOTHING_HELD;
  return [
    `the database was restored ${formatInstant(restoredAt)}; on hold until \`drvs recovery confirm\`:`,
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
