import type { Command } from 'commander';
import { Failure, usage } from '../failure.js';
import { formatBytes, formatInstant } from '../quantities.js';
import type { Shell } from '../shell.js';
import { download } from './course-files.js';

/** The backups of DRVMs that were deleted after their leases. */
export function registerFinalBackups(backup: Command, shell: Shell): void {
  backup
    .command('deleted')
    .description('list the DRVMs that were deleted after their leases, whose files you can download')
    .action(async () => {
      shell.table((await shell.api.get('/final-backups')).items, 'no deleted DRVM has files for you', {
        ID: 'id',
        DRVM: ({ tenant, drvm }) => `${tenant}~${drvm}`,
        FILES: ({ files, isWhole }) => (isWhole ? String(files) : 'yours'),
        SIZE: ({ bytes, isWhole }) => (isWhole ? formatBytes(bytes) : '-'),
        'KEPT UNTIL': ({ keptUntil }) => formatInstant(keptUntil),
      });
    });

  backup
    .command('download')
    .description('download the files of a DRVM that was deleted after its lease, as a tar.gz archive')
    .argument('<drvm>', 'its name, or the id of its final backup')
    .option('-o, --output <file>', 'a new file for the archive (default: DRVM.tar.gz)')
    .action(async (which: string, { output }: { output?: string }) => {
      const { items } = await shell.api.get('/final-backups');
      const [found, other] = items.filter(({ id, tenant, drvm }) =>
        [id, drvm, `${tenant}~${drvm}`].includes(which),
      );
      const hint = 'See `drvs backup deleted`.';
      if (!found) throw new Failure('NotFound', `there is no final backup of ${which} for you`, { hint });
      if (other) throw usage(`several deleted DRVMs were named ${which}; give the id of a backup`, hint);
      const file = output ?? `${found.drvm}.tar.gz`;
      await download(shell, file, () =>
        shell.api.open('get', '/final-backups/{id}/archive', { id: found.id }),
      );
      shell.result({ file, ...found }, () =>
        found.isWhole
          ? `${file} has the files of ${found.drvm}\n`
          : `${file} has your home in ${found.drvm}, and what you could read in /home/shared\n`,
      );
    });
}
