'use client';
import { Skeleton, Stack } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { ScreenHead } from '@/parts/screen-head';

/** Its fields that search through long lists are a third of what a screen loads. */
const WhatIfForm = dynamic(() => import('./what-if-form'), {
  ssr: false,
  loading: () => <Skeleton h={320} />,
});

export function WhatIfScreen() {
  const t = useTranslations('whatIf');
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')} />
      <WhatIfForm />
    </Stack>
  );
}
