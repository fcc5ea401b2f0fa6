import { text } from 'node:stream/consumers';
import type { RouteQuery } from '@drvs/client';
import { USAGE_BY, type UsageView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { renderTable } from '../output/table.js';
import { noteRange, parseTime } from '../quantities.js';
import type { Shell } from '../shell.js';

export function registerUsage(program: Command, shell: Shell): void {
  program
    .command('usage')
    .description(
      'show allocated and used resources by department, DRVM, person, course or project, by default for this month',
    )
    .option('--tenant <tenant>', 'only this department')
    .option('--person <name>', "only this person's part")
    .option('--course <course>', "only this course's DRVMs")
    .option('--project <project>', "only this project's jobs")
    .option('--from <time>', 'start time, such as 2026-11-01', parseTime)
    .option('--to <time>', 'end time (exclusive)', parseTime)
    .addOption(new Option('--by <what>', 'group rows by this').choices(USAGE_BY).default('tenant'))
    .option('--csv', 'print CSV')
    .action(async ({ csv, ...query }: RouteQuery<'get', '/usage'> & { csv?: boolean }) => {
      const { api } = shell;
      noteRange(shell, query);
      if (csv) {
        shell.out(await text(await api.open('get', '/usage', { query: { ...query, format: 'csv' } })));
        return;
      }
      shell.result(await api.get('/usage', { query }), render);
    });
}

const two = (value: number): string => value.toFixed(2);
const gib = (bytes: number): string => (bytes / 2 ** 30).toFixed(2);

function render({ items, total, by }: UsageView): string {
  const rows = [
    ...items.map((item) => ({
      ...item,
      name: by === 'tenant' || by === 'day' ? item.tenant : `${item.tenant}/${item[by] ?? '(other)'}`,
    })),
    { ...total, name: 'total', day: null },
  ];
  return renderTable(
    [
      'WHO',
      'DAY',
      'CORE-H',
      'USED',
      'MEM GiB-H',
      'USED',
      'DISK GiB-H',
      'READ GiB',
      'WRITTEN GiB',
      'DISK OPS',
      'RECEIVED GiB',
      'SENT GiB',
      'kWh',
      'GPU-H',
      'JOBS',
    ],
    rows.map((row) => [
      row.name,
      row.day ?? '-',
      two(row.coreHours),
      two(row.usedCoreHours),
      two(row.memoryGiBHours),
      two(row.usedMemoryGiBHours),
      two(row.diskGiBHours),
      gib(row.readBytes),
      gib(row.writtenBytes),
      String(row.ioOperations),
      gib(row.receivedBytes),
      gib(row.sentBytes),
      row.energyKWh === null ? '-' : row.energyKWh.toFixed(3),
      two(row.gpuHours),
      String(row.jobs),
    ]),
  );
}
