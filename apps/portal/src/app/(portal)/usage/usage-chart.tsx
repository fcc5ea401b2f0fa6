'use client';
import { SimpleGrid } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { UsageQuery } from '@/graphql/usage';
import { Awaited } from '@/parts/awaited';
import { ChartLegend, HistoryChart } from '@/parts/history-chart';
import { Section } from '@/parts/section';
import { Strong } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';
import { DAY_MS } from './usage-choice';

const CHARTS = {
  coreHours: ['usedCoreHours', 'coreHours'],
  memory: ['usedMemoryGiBHours', 'memoryGiBHours'],
} as const;
const DAY_SECONDS = DAY_MS / 1_000;

/** The selection by the day. Grouping by day gives the same figures as a table. */
export default function UsageChart({ selection }: { selection: Record<string, string> }): ReactNode {
  const t = useTranslations('usage');
  const format = useFormatter();
  const { data, error, refresh } = usePolledQuery({
    query: UsageQuery,
    variables: { by: 'day', ...selection },
  });
  if (!data) return <Awaited error={error} onRetry={refresh} height={280} />;
  const { from, to, items } = data.usage;
  const firstDay = Math.floor(Date.parse(from) / DAY_MS);
  const days = Math.max(1, Math.ceil(Math.min(Date.now(), Date.parse(to)) / DAY_MS) - firstDay);
  const times = Array.from({ length: days }, (_, at) => (firstDay + at) * DAY_SECONDS);
  const sumsOf = (name: (typeof CHARTS)[keyof typeof CHARTS][number]): number[] => {
    const sums = times.map(() => 0);
    for (const item of items) {
      const at = Date.parse(item.day!) / DAY_MS - firstDay;
      if (at in sums) sums[at]! += item[name];
    }
    return sums;
  };
  return (
    <Section title={t('perDay')}>
      <SimpleGrid cols={{ base: 1, md: 2 }}>
        {Object.entries(CHARTS).map(([title, names]) => (
          <div key={title}>
            <Strong>{t(title)}</Strong>
            <ChartLegend labels={[t('measured'), t('reserved')]} />
            <HistoryChart
              label={t('chart', { metric: t(title) })}
              times={times}
              rows={names.map(sumsOf)}
              marks={[]}
              span={[times[0]! - DAY_SECONDS / 2, times.at(-1)! + DAY_SECONDS / 2]}
              least={0.01}
              isDaily
              words={(value) => format.number(value, { notation: 'compact', maximumSignificantDigits: 3 })}
              time={(seconds) =>
                format.dateTime(new Date(seconds * 1_000), {
                  month: 'short',
                  day: 'numeric',
                  timeZone: 'UTC',
                })
              }
            />
          </div>
        ))}
      </SimpleGrid>
    </Section>
  );
}
