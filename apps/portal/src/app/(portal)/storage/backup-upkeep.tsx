'use client';
import { Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import { PruneBackupsMutation, ScanBackupsMutation } from '@/graphql/storage';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { Section } from '@/parts/section';
import { SmallButton } from '@/parts/small';

export function BackupUpkeep(): ReactNode {
  const t = useTranslations('storage.backups');
  const [asked, setAsked] = useState<'prune' | 'scan'>();
  const [, prune] = useMutation(PruneBackupsMutation);
  const [, scan] = useMutation(ScanBackupsMutation);
  const acts = {
    prune: async () => {
      const { data, error } = await prune({});
      return { error, operationId: data?.pruneBackups.id };
    },
    scan: async () => {
      const { data, error } = await scan({});
      const found = data?.scanBackupRepository;
      return {
        error,
        result:
          found && t('scanned', { backups: found.backups, unreadable: found.unreadableSnapshots.length }),
      };
    },
  };
  return (
    <Section title={t('title')}>
      <Group gap="xs">
        <SmallButton onClick={() => setAsked('prune')}>{t('prune.does')}</SmallButton>
        <SmallButton onClick={() => setAsked('scan')}>{t('scan.does')}</SmallButton>
      </Group>
      {asked && (
        <FormDialog
          title={t(`${asked}.does`)}
          what={t(`${asked}.what`)}
          does={t(`${asked}.does`)}
          act={acts[asked]}
          onClose={() => setAsked(undefined)}
        />
      )}
    </Section>
  );
}
