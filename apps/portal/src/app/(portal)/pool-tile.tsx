'use client';
import { Anchor } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { PoolsQuery } from '@/graphql/storage';
import Link from '@/parts/link';
import { usePolledQuery } from '@/parts/use-polled-query';
import { PoolMeter } from './storage/pool-meter';

const REFRESH_MS = 30_000;

/** The storage pools, which the nodes' own disks do not include. */
export default function PoolTile(): ReactNode {
  const t = useTranslations('storage');
  const { data } = usePolledQuery({ query: PoolsQuery }, REFRESH_MS);
  return data?.pools.map((pool) => (
    <div key={pool.id}>
      <Anchor component={Link} href="/storage" display="block" fw={600} size="sm" mt="xs" mb={6}>
        {t('pool')}
      </Anchor>
      <PoolMeter pool={pool} />
    </div>
  ));
}
