'use client';
import { Paper, SimpleGrid } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { METRICS, type Metric } from './amounts';
import { Meter } from './meter';
import { Strong } from './small';

type Sums = Record<Metric, number>;

/** What there is, what of it is allocated and what used: a card for each class. */
export function MetricMeters({
  belowDisk,
  ...sums
}: {
  capacity: Sums;
  allocated: Sums;
  used: Sums;
  belowDisk?: ReactNode;
}) {
  const t = useTranslations('cluster');
  return (
    <SimpleGrid cols={{ base: 1, sm: 3 }}>
      {METRICS.map((metric) => (
        <Paper key={metric} className="card" p="md" radius="md">
          <Strong mb={6}>{t(`metrics.${metric}`)}</Strong>
          <Meter
            metric={metric}
            label={t('usedAllocatedTotal')}
            capacity={sums.capacity[metric]}
            allocated={sums.allocated[metric]}
            used={sums.used[metric]}
          />
          {metric === 'diskGiB' && belowDisk}
        </Paper>
      ))}
    </SimpleGrid>
  );
}
