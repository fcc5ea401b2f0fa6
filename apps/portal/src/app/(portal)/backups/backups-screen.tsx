'use client';
import { Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { ScreenHead } from '@/parts/screen-head';
import { useViewer } from '@/session/session';
import { BackupsPanel } from './backups-panel';
import { FinalBackupsPanel } from './final-backups-panel';
import { RepositoryPanel } from './repository-panel';

/** All backups that the viewer may see, also of deleted DRVMs. */
export function BackupsScreen() {
  const t = useTranslations('backups');
  const viewer = useViewer();
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')} />
      {!viewer.tenant && <RepositoryPanel />}
      <FinalBackupsPanel />
      <BackupsPanel />
    </Stack>
  );
}
