'use client';
import { Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { ScreenHead } from '@/parts/screen-head';
import { useViewer } from '@/session/session';
import { TenantGrants } from '../network/tenant-grants';
import { BackupUpkeep } from './backup-upkeep';
import { PoolPanels } from './pool-panels';
import { QuarantinePanel } from './quarantine-panel';

export function StorageScreen(): ReactNode {
  const t = useTranslations('storage');
  const isSupra = useViewer().role === 'supra-admin';
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')} />
      <PoolPanels />
      <TenantGrants of="folders" />
      {isSupra && <QuarantinePanel />}
      {isSupra && <BackupUpkeep />}
    </Stack>
  );
}
