'use client';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import type * as Gql from '@/gen/graphql';
import { Meter } from '@/parts/meter';

export function PoolMeter({ pool }: { pool: Gql.PoolsQuery['pools'][number] }): ReactNode {
  const t = useTranslations('cluster');
  return (
    <Meter
      metric="diskGiB"
      label={t('usedAllocatedTotal')}
      capacity={pool.capacityGiB ?? 0}
      allocated={pool.allocatedGiB}
      used={(pool.usedBytes ?? 0) / 1024 ** 3}
    />
  );
}
