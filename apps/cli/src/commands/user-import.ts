import { MAX_TABLE_BYTES, type RosterRowView } from '@drvs/contracts';
import type { Command } from 'commander';
import { readInputFile } from '../input-file.js';
import { reportImport } from '../output/import-report.js';
import { renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';

interface ImportOptions {
  tenant?: string;
  dryRun?: boolean;
  yes?: boolean;
}

export function registerUserImport(user: Command, shell: Shell): void {
  user
    .command('import')
    .description('create the users of a roster who do not exist yet, and print their passwords')
    .argument('<file>', 'a CSV or xlsx file with user names or e-mail addresses (- for standard input)')
    .option('--tenant <department>', 'the department (default: your own)')
    .option('--dry-run', 'show the users as understood without creating any')
    .option('-y, --yes', 'do not show the preview and ask for confirmation')
    .action(async (path: string, { tenant, dryRun, yes }: ImportOptions) => {
      const file = (await readInputFile(shell, path, MAX_TABLE_BYTES)).toString('base64');
      const send = (dryRun?: boolean) => shell.api.post('/users/import', { body: { file, tenant, dryRun } });
      if (!dryRun && !yes && shell.stdin.isTTY && shell.stderr.isTTY) {
        shell.note(render((await send(true)).rows));
        await shell.confirm('Import this roster?', false);
      }
      reportImport(shell, await send(dryRun), render);
    });
}

const render = (rows: RosterRowView[]): string =>
  renderTable(
    ['LINE', 'USER', 'DISPLAY NAME', 'E-MAIL', 'ROLE', 'OUTCOME', 'PASSWORD'],
    rows.map(({ line, name, displayName, email, role, outcome, password }) =>
      [String(line), name, displayName, email, role, outcome, password].map((cell) => cell || '-'),
    ),
  );
