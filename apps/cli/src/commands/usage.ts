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
    .option('--tenant <department>', 'only this department')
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
  // A list, since two columns have one heading.
  const columns: [heading: string, cell: (row: (typeof rows)[number]) => string][] = [
    ['WHO', ({ name }) => name],
    ['DAY', ({ day }) => day ?? '-'],
    ['CORE-H', ({ coreHours }) => two(coreHours)],
    ['USED', ({ usedCoreHours }) => two(usedCoreHours)],
    ['MEM GiB-H', ({ memoryGiBHours }) => two(memoryGiBHours)],
    ['USED', ({ usedMemoryGiBHours }) => two(usedMemoryGiBHours)],
    ['DISK GiB-H', ({ diskGiBHours }) => two(diskGiBHours)],
    ['READ GiB', ({ readBytes }) => gib(readBytes)],
    ['WRITTEN GiB', ({ writtenBytes }) => gib(writtenBytes)],
    ['DISK OPS', ({ ioOperations }) => String(ioOperations)],
    ['RECEIVED GiB', ({ receivedBytes }) => gib(receivedBytes)],
    ['SENT GiB', ({ sentBytes }) => gib(sentBytes)],
    ['kWh', ({ energyKWh }) => energyKWh?.toFixed(3) ?? '-'],
    ['GPU-H', ({ gpuHours }) => two(gpuHours)],
    ['JOBS', ({ jobs }) => String(jobs)],
  ];
  return renderTable(
    columns.map(([heading]) => heading),
    rows.map((row) => columns.map(([, cell]) => cell(row))),
  );
}
