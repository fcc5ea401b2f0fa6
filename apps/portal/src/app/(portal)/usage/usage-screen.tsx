'use client';
import { Button, Group, NativeSelect, Stack, TextInput } from '@mantine/core';
import { IconDownload, IconX } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { BASE_PATH } from '@/graphql/addresses';
import { UsageQuery } from '@/graphql/usage';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { Empty } from '@/parts/empty';
import { ScreenHead } from '@/parts/screen-head';
import { Trouble } from '@/parts/trouble';
import { useAddress } from '@/parts/use-address';
import { usePolledQuery } from '@/parts/use-polled-query';
import { seesUsage, useViewer } from '@/session/session';
import { BY, FILTERS, rangeOf, SPANS } from './usage-choice';
import { UsageTable } from './usage-table';

const UsageChart = dynamic(() => import('./usage-chart'), { ssr: false });

/** What departments, DRVMs, people, courses and projects held and used. The choice is part of the address. */
export function UsageScreen(): ReactNode {
  const t = useTranslations('usage');
  const viewer = useViewer();
  const { chosen, choose, written } = useAddress();
  const by = chosen('by', BY);
  const span = chosen('span', SPANS);
  const filters = FILTERS.filter((name) => written(name));
  const selection = {
    ...rangeOf(span, written('from'), written('to')),
    ...Object.fromEntries(filters.map((name) => [name, written(name)!])),
  };
  const maySee = seesUsage(viewer.role);
  const { data, error, refresh } = usePolledQuery({
    query: UsageQuery,
    variables: { by, ...selection },
    pause: !maySee,
  });
  // After a change of the grouping, the earlier report stays in `data` until the new one arrives.
  const usage = data?.usage.by === by ? data.usage : undefined;
  if (!maySee)
    return (
      <Stack gap="lg">
        <ScreenHead title={t('title')} what={t('what')} />
        <Empty title={t('notYours')} hint={t('notYoursHint')} />
      </Stack>
    );
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')}>
        <ActionButton
          icon={IconDownload}
          iconSize={18}
          component="a"
          href={`${BASE_PATH}/api/v1/usage?${new URLSearchParams({ by, format: 'csv', ...selection })}`}
          download={`usage-${by}-${span}.csv`}
          variant="default"
        >
          {t('export')}
        </ActionButton>
      </ScreenHead>
      <Group align="flex-end">
        <NativeSelect
          label={t('by')}
          data={BY.map((value) => ({ value, label: t(`bys.${value}`) }))}
          value={by}
          onChange={(event) => choose({ by: event.currentTarget.value })}
        />
        <NativeSelect
          label={t('span')}
          data={SPANS.map((value) => ({ value, label: t(`spans.${value}`) }))}
          value={span}
          onChange={(event) => choose({ span: event.currentTarget.value })}
        />
        {span === 'dates' &&
          (['from', 'to'] as const).map((end) => (
            <TextInput
              key={end}
              type="date"
              label={t(end)}
              defaultValue={written(end) ?? ''}
              onChange={(event) => choose({ [end]: event.currentTarget.value })}
            />
          ))}
        {filters.map((name) => (
          <Button
            key={name}
            variant="light"
            rightSection={<IconX size={16} aria-hidden />}
            aria-label={t('unfilter', { name: written(name)! })}
            onClick={() => choose({ [name]: null })}
          >
            {t(`bys.${name}`)}: {written(name)}
          </Button>
        ))}
      </Group>
      {error && usage && <Trouble error={error} onRetry={refresh} />}
      {!usage ? (
        <Awaited error={error} onRetry={refresh} height={200} />
      ) : usage.items.length === 0 ? (
        <Empty title={t('none')} hint={t('noneHint')} />
      ) : (
        <>
          <UsageChart selection={selection} />
          <UsageTable by={by} usage={usage} onChoose={choose} />
        </>
      )}
    </Stack>
  );
}
