import { MAX_TABLE_BYTES, type RosterRowView } from '@drvs/contracts';
import type { Command } from 'commander';
import { readInputFile } from '../input-file.js';
import { reportImport } from '../output/import-report.js';
import { renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';

export function registerUserImport(user: Command, shell: Shell): void {
  user
    .command('import')
    .description('create the users of a roster who do not exist yet, and print their passwords')
    .argument('<file>', 'a CSV or xlsx file with user names or e-mail addresses (- for standard input)')
    .option('--tenant <tenant>', 'the department (default: your own)')
    .option('--dry-run', 'show the users as understood without creating any')
    .action(async (file: string, { tenant, dryRun }: { tenant?: string; dryRun?: boolean }) => {
      const bytes = await readInputFile(shell, file, MAX_TABLE_BYTES);
      const report = await shell.api.post('/users/import', {
        body: { file: bytes.toString('base64'), tenant, dryRun },
      });
      reportImport(shell, report, render);
    });
}

const render = (rows: RosterRowView[]): string =>
  renderTable(
    ['LINE', 'USER', 'DISPLAY NAME', 'E-MAIL', 'ROLE', 'OUTCOME', 'PASSWORD'],
    rows.map(({ line, name, displayName, email, role, outcome, password }) =>
      [String(line), name, displayName, email, role, outcome, password].map((cell) => cell || '-'),
    ),
  );
