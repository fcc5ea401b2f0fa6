'use client';
import { Alert, NativeSelect, SimpleGrid, Stack, Text } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import { useMemo, useState } from 'react';
import type { HistoryQuery as History } from '@/gen/graphql';
import { HistoryQuery } from '@/graphql/history';
import { useAmounts } from './amounts';
import { Awaited } from './awaited';
import { errorCode } from './errors';
import { ChartLegend, HistoryChart, type Mark } from './history-chart';
import { Section } from './section';
import { Detail, Strong } from './small';
import { Table } from './table';
import { usePolledQuery } from './use-polled-query';

type Series = History['telemetryHistory']['series'];
const METRICS = ['cpu', 'memoryMiB'] as const;
/** What little is used does not fill the chart. */
const MIN_SCALE = { cpu: 0.1, memoryMiB: 64 };
/** The API gives 240 steps. */
const STEP_SECONDS = { hour: 15, day: 360, week: 2_700, month: 10_800, year: 133_200 };
type Period = keyof typeof STEP_SECONDS;
const TIMES = {
  hour: { timeStyle: 'short' },
  day: { timeStyle: 'short' },
  week: { weekday: 'short', hour: 'numeric' },
  month: { month: 'short', day: 'numeric' },
  year: { month: 'short', day: 'numeric' },
} as const;
const MAX_REFRESH_MS = 600_000;
/** The table for who cannot see the chart has a row of every so many steps. */
const ROW_STEPS = 10;
/** What changes how a DRVM runs, and so how its curves go. */
const MARKED = /^(process\.migrate|drvm\.|plan\.apply|node\.)/;

/** CPU and memory of a DRVM on each of its nodes, or of a node, over a period of up to a year, with marks for what was done meanwhile. */
export default function HistoryPanel({
  subject,
  operations,
}: {
  subject: { drvm: string } | { node: string };
  operations: readonly { kind: string; createdAt: string }[];
}) {
  const t = useTranslations('history');
  const tOperation = useTranslations('operation');
  const format = useFormatter();
  const [period, setPeriod] = useState<Period>('hour');
  const step = STEP_SECONDS[period];
  const { data, error, refresh } = usePolledQuery(
    { query: HistoryQuery, variables: { ...subject, metric: METRICS.join(','), step } },
    Math.min(MAX_REFRESH_MS, step * 1_000),
  );
  const history = data?.telemetryHistory;
  // A value of its own, so that the chart is drawn anew only for another mark.
  const marked = JSON.stringify(
    operations
      .filter(({ kind }) => MARKED.test(kind))
      .map(({ kind, createdAt }) => ({
        at: new Date(createdAt).getTime() / 1_000,
        label: tOperation.has(`kinds.${kind}`) ? tOperation(`kinds.${kind}`) : kind,
      })),
  );
  const from = history ? new Date(history.from).getTime() / 1_000 : 0;
  const marks = useMemo(
    () => (JSON.parse(marked) as Mark[]).filter(({ at }) => at >= from).reverse(),
    [marked, from],
  );
  const time = (seconds: number) =>
    format.dateTime(
      new Date(seconds * 1_000),
      period === 'hour' ? { timeStyle: 'medium' } : { dateStyle: 'short', timeStyle: 'short' },
    );

  return (
    <Section
      title={t('title')}
      aside={
        <NativeSelect
          size="xs"
          aria-label={t('period')}
          data={Object.keys(STEP_SECONDS).map((value) => ({ value, label: t(`periods.${value}`) }))}
          value={period}
          onChange={(event) => setPeriod(event.currentTarget.value as Period)}
        />
      }
    >
      {!history ? (
        error && errorCode(error) === 'NotFound' ? (
          <Alert color="gray">{t('none')}</Alert>
        ) : (
          <Awaited error={error} onRetry={refresh} height={240} />
        )
      ) : (
        <Stack gap="sm">
          <SimpleGrid cols={{ base: 1, md: 2 }}>
            {METRICS.map((metric) => (
              <OneMetric
                key={metric}
                metric={metric}
                period={period}
                series={history.series.filter((each) => each.metric === metric)}
                marks={marks}
                span={[from, new Date(history.to).getTime() / 1_000]}
              />
            ))}
          </SimpleGrid>
          {marks.length > 0 && (
            <Detail>
              {t('marks')} {marks.map(({ at, label }) => `${time(at)} ${label}`).join(' · ')}
            </Detail>
          )}
        </Stack>
      )}
    </Section>
  );
}

function OneMetric({
  metric,
  period,
  series,
  marks,
  span,
}: {
  metric: (typeof METRICS)[number];
  period: Period;
  series: Series;
  marks: Mark[];
  span: readonly [number, number];
}) {
  const t = useTranslations('history');
  const format = useFormatter();
  const { amount } = useAmounts();
  const { times, rows } = useMemo(() => aligned(series), [series]);
  const last = (points: Series[number]['points']) => points.at(-1)?.mean ?? 0;
  const words = series.map(({ node, points }) => `${node}: ${amount(metric, last(points))}`).join(', ');
  const inTable = times.map((_, position) => position).filter((position) => position % ROW_STEPS === 0);
  return (
    <div>
      <Strong>{t(`metrics.${metric}`)}</Strong>
      <ChartLegend labels={series.map(({ node, points }) => `${node} ${amount(metric, last(points))}`)} />
      <HistoryChart
        label={t('chart', { metric: t(`metrics.${metric}`), period, words })}
        times={times}
        rows={rows}
        marks={marks}
        span={span}
        least={MIN_SCALE[metric]}
        words={(value) => format.number(value, { maximumFractionDigits: 2 })}
        time={(seconds) => format.dateTime(new Date(seconds * 1_000), TIMES[period])}
      />
      <details>
        <summary>
          <Text span size="xs">
            {t('table')}
          </Text>
        </summary>
        <Table heads={[t('at'), ...series.map(({ node }) => node)]}>
          {inTable.map((position) => (
            <tr key={times[position]}>
              <th scope="row" className="numeric">
                {format.dateTime(new Date((times[position] ?? 0) * 1_000), TIMES[period])}
              </th>
              {series.map(({ node }, column) => {
                const value = rows[column]?.[position];
                return (
                  <td key={node} className="numeric">
                    {typeof value === 'number' ? amount(metric, value) : '–'}
                  </td>
                );
              })}
            </tr>
          ))}
        </Table>
      </details>
    </div>
  );
}

/** All series on the times of all of them; null where one has nothing. */
function aligned(series: Series): { times: number[]; rows: (number | null)[][] } {
  const seconds = (at: string) => new Date(at).getTime() / 1_000;
  const times = [...new Set(series.flatMap(({ points }) => points.map(({ at }) => seconds(at))))].sort(
    (a, b) => a - b,
  );
  const rows = series.map(({ points }) => {
    const known = new Map(points.map(({ at, mean }) => [seconds(at), mean]));
    return times.map((time) => known.get(time) ?? null);
  });
  return { times, rows };
}
