import type { RouteQuery } from '@drvs/client';
import { TELEMETRY_METRICS, type TelemetryView } from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import { type Command, Option } from 'commander';

import { renderTable } from '../output/table.js';
import { noteRange, parseTime } from '../quantities.js';
import type { Shell } from '../shell.js';

export function registerTelemetry(program: Command, shell: Shell): void {
  program
    .command('telemetry')
    .description('show metrics over time for nodes, or for a DRVM on each of its nodes')
    .option('--node <node>', 'only this node')
    .option('--drvm <drvm>', 'this DRVM, on each of its nodes')
    .addOption(
      new Option('--metric <metrics>', `comma-separated list of ${TELEMETRY_METRICS.join(', ')}`).default(
        'cpu',
      ),
    )
    .option('--last <duration>', 'time range up to now, such as 6h', parseDurationSeconds)
    .option('--from <time>', 'start time', parseTime)
    .option('--to <time>', 'end time', parseTime)
    .option('--step <duration>', 'interval between data points', parseDurationSeconds)
    .action(async ({ last, from, ...query }: { last?: number } & RouteQuery<'get', '/telemetry'>) => {
      noteRange(shell, { from, to: query.to });
      const since =
        from ?? (last === undefined ? undefined : new Date(Date.now() - last * 1_000).toISOString());
      const view = await shell.api.get('/telemetry', { query: { ...query, from: since } });
      shell.result(view, render);
    });
}

/** A line for each point in time, a column for each series. */
function render({ series }: TelemetryView): string {
  const times = [...new Set(series.flatMap(({ points }) => points.map(({ at }) => at)))].sort();
  const values = series.map(({ points }) => new Map(points.map((point) => [point.at, point])));
  const names = series.map(({ node, drvm, metric }) => `${drvm === null ? '' : `${drvm}@`}${node} ${metric}`);
  return renderTable(
    ['AT', ...names],
    times.map((at) => [
      at,
      ...values.map((points) => {
        const point = points.get(at);
        return point ? `${point.mean.toFixed(2)} (max ${point.max.toFixed(2)})` : '-';
      }),
    ]),
  );
}
