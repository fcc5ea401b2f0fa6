import type { DiagnosisView } from '@drvs/contracts';
import type { Command } from 'commander';
import { bodyOf, Exit } from '../failure.js';
import { renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';

/** A node may have to fetch CRIU first. */
const MOVES_MS = 1_800_000;

export function registerDoctor(program: Command, shell: Shell): void {
  program
    .command('doctor')
    .description(
      'check clocks, cgroups, ports, disks, certificates, the database, Redis, pools, images and backups',
    )
    .option('--all', 'list the checks that passed, too')
    .option(
      '--move <department>',
      'also move a real task around the nodes, in a temporary DRVM of this department',
    )
    .option('--bundle <file>', 'also write state and local logs, without secrets, as gzipped JSON')
    .option(
      '--data <dir>',
      'with --bundle: the data folder of `up`, for its logs (default: .drvs in the repository)',
    )
    .action(async (options: { all?: boolean; move?: string; bundle?: string; data?: string }) => {
      const diagnosis = (async () =>
        shell.api.post(
          '/diagnosis',
          options.move ? { body: { moveIn: options.move }, silenceMs: MOVES_MS } : {},
        ))();
      if (options.bundle !== undefined) {
        // The logs are needed most when the API does not respond.
        const outcome = await diagnosis.catch(bodyOf);
        const { writeBundle } = await import('../support-bundle.js');
        await writeBundle(shell, options.bundle, outcome, options.data);
        if (!shell.isJson) shell.note(`wrote ${options.bundle}`);
      }
      const view = await diagnosis;
      shell.result(view, () => render(view, options.all === true));
      if (!view.isHealthy) throw new Exit(1);
    });
}

function render({ findings }: DiagnosisView, withPassed: boolean): string {
  const listed = findings.filter(({ status }) => withPassed || status !== 'ok');
  const rows = listed.map(({ status, check, subject, detail }) => [status, check, subject, detail]);
  const remedies = new Set(listed.flatMap(({ check, remedy }) => (remedy ? `${check}: ${remedy}\n` : [])));
  const count = (wanted: string): number => findings.filter(({ status }) => status === wanted).length;
  return [
    rows.length > 0 ? renderTable(['STATUS', 'CHECK', 'SUBJECT', 'DETAIL'], rows) : '',
    [...remedies].join(''),
    `${count('ok')} passed, ${count('warning')} with warnings, ${count('failed')} failed\n`,
  ]
    .filter((part) => part !== '')
    .join('\n');
}
