'use client';
import { Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { ScreenHead } from '@/parts/screen-head';
import { useDvosKinds } from '@/parts/use-dvos-kinds';
import { BackupsPanel } from '../../../backups/backups-panel';
import { FoundDrvm } from '../found-drvm';
import { SnapshotsPanel } from './snapshots-panel';

const REFRESH_MS = 5_000;

export function DrvmBackupsScreen({ name, id }: { name: string; id: string | null }) {
  const t = useTranslations('backups');
  const kinds = useDvosKinds();
  return (
    <FoundDrvm name={name} id={id} tab="backups" everyMs={REFRESH_MS}>
      {(drvm) => (
        <Stack>
          <ScreenHead isTab title={t('titleOf', { name: drvm.name })} what={t('whatOf')} />
          <BackupsPanel drvm={drvm.id} />
          {kinds.find((kind) => kind.name === drvm.dvos)?.snapshots !== false && (
            <SnapshotsPanel
              drvm={drvm.id}
              isUp={
                drvm.state === 'running' ||
                drvm.state === 'degraded' ||
                (drvm.state === 'stopped' && !!drvm.guests)
              }
            />
          )}
        </Stack>
      )}
    </FoundDrvm>
  );
}
