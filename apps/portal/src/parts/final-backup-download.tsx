import { Button } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { BASE_PATH } from '@/graphql/addresses';

/** Downloads the files of a DRVM that was deleted after its lease. */
export function FinalBackupDownload({ id, drvm }: { id: string; drvm: string }): ReactNode {
  const t = useTranslations('shell.expiry');
  return (
    <Button
      size="compact-xs"
      component="a"
      href={`${BASE_PATH}/api/v1/final-backups/${id}/archive`}
      aria-label={t('downloadOf', { name: drvm })}
      download
    >
      {t('download')}
    </Button>
  );
}
