import { type ImportRowView, MAX_TABLE_BYTES } from '@drvs/contracts';
import type { Command } from 'commander';
import { readInputFile } from '../input-file.js';
import { reportImport } from '../output/import-report.js';
import { renderTable } from '../output/table.js';
import { formatCpu, formatMs } from '../quantities.js';
import type { Shell } from '../shell.js';

export function registerImport(drvm: Command, shell: Shell): void {
  drvm
    .command('import')
    .description('create DRVMs from a template, one per row of a CSV or xlsx file')
    .argument('<file>', 'a table with a header row: name,cpu,memory,… (- for standard input)')
    .requiredOption('--template <template>', 'the template with their common settings')
    .option(
      '--dry-run',
      'show the outcome without creating anything; each row is planned after the rows before it',
    )
    .action(async (file: string, { template, dryRun }: { template: string; dryRun?: boolean }) => {
      const bytes = await readInputFile(shell, file, MAX_TABLE_BYTES);
      const report = await shell.api.post('/templates/{template}/import', {
        template,
        body: {
          file: bytes.toString('base64'),
          dryRun,
          timeZone: Intl.DateTimeFormat().resolvedOptions().timeZone,
        },
      });
      reportImport(shell, report, render);
    });
}

function render(rows: ImportRowView[]): string {
  return renderTable(
    ['LINE', 'NAME', 'OUTCOME', 'DEPARTMENT', 'CPU', 'MEMORY', 'DISK', 'NETWORK', 'LEASE', 'NODES'],
    rows.map(({ line, name, outcome, values, nodes }) => [
      String(line),
      name,
      outcome,
      ...(values ? cellsOf(values) : Array<string>(6).fill('-')),
      nodes.join(',') || '-',
    ]),
  );
}

function cellsOf(values: NonNullable<ImportRowView['values']>): string[] {
  const { tenant, cpu, memoryMiB, diskGiB, networkMbps, leaseSeconds, leaseEndsAt } = values;
  return [
    tenant ?? '-',
    formatCpu(cpu),
    memoryMiB % 1024 === 0 ? `${memoryMiB / 1024} GiB` : `${memoryMiB} MiB`,
    `${diskGiB} GiB`,
    networkMbps === 0 ? '-' : `${networkMbps} Mbit/s`,
    leaseSeconds === null ? (leaseEndsAt ?? '-') : formatMs(leaseSeconds * 1000),
  ];
}
