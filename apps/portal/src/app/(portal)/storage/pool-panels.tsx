'use client';
import { SimpleGrid, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { PoolsQuery } from '@/graphql/storage';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { Empty } from '@/parts/empty';
import { DrvmLink } from '@/parts/links';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';
import { PoolMeter } from './pool-meter';

const REFRESH_MS = 15_000;

export function PoolPanels(): ReactNode {
  const t = useTranslations('storage');
  const tNode = useTranslations('node');
  const { amount, bytes } = useAmounts();
  const { data, error, refresh } = usePolledQuery({ query: PoolsQuery }, REFRESH_MS);
  if (!data) return <Awaited error={error} onRetry={refresh} height={200} />;
  if (data.pools.length === 0) return <Empty title={t('noPool')} hint={t('noPoolHint')} />;
  const figures = (row: { usedBytes?: number | null; allocatedGiB?: number | null }): ReactNode => (
    <>
      <td className="figure">{typeof row.usedBytes === 'number' ? bytes(row.usedBytes) : '–'}</td>
      <td className="figure">
        {typeof row.allocatedGiB === 'number' ? amount('diskGiB', row.allocatedGiB) : '–'}
      </td>
    </>
  );
  return data.pools.map((pool) => (
    <Section key={pool.id} title={data.pools.length > 1 ? `${t('pool')} ${pool.id.slice(0, 8)}` : t('pool')}>
      <Stack>
        <PoolMeter pool={pool} />
        <Note>
          {typeof pool.freeBytes === 'number'
            ? t('free', { free: bytes(pool.freeBytes), nodes: pool.nodes })
            : t('unreachable')}
        </Note>
        {pool.largest.length > 0 && (
          <SimpleGrid cols={{ base: 1, lg: 2 }} spacing="xl" style={{ alignItems: 'start' }}>
            <Table heads={[t('largest'), tNode('department'), t('used'), t('allocated')]}>
              {pool.largest.map((user) => (
                <tr key={user.id}>
                  <th scope="row">
                    {user.kind === 'drvm' ? (
                      <DrvmLink name={user.name} id={user.id} />
                    ) : (
                      t(`kinds.${user.kind}`, { name: user.name })
                    )}
                  </th>
                  <td>{[user.tenant, user.owner].filter(Boolean).join(' · ')}</td>
                  {figures(user)}
                </tr>
              ))}
            </Table>
            <Table heads={[tNode('department'), t('used'), t('allocated')]}>
              {pool.tenants.map((row) => (
                <tr key={row.tenant}>
                  <th scope="row">{row.tenant}</th>
                  {figures(row)}
                </tr>
              ))}
            </Table>
          </SimpleGrid>
        )}
      </Stack>
    </Section>
  ));
}
