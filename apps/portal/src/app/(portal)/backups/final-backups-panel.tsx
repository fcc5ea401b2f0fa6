'use client';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { FinalBackupsQuery } from '@/graphql/backups';
import { useAmounts } from '@/parts/amounts';
import { FinalBackupDownload } from '@/parts/final-backup-download';
import { ListTable } from '@/parts/list-table';
import { Section } from '@/parts/section';
import { Detail } from '@/parts/small';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 30_000;

/** The DRVMs that were deleted after their leases, whose files the viewer may download. */
export function FinalBackupsPanel(): ReactNode {
  const t = useTranslations('backups');
  const moment = useMoment();
  const { bytes } = useAmounts();
  const backups = usePolledQuery({ query: FinalBackupsQuery }, REFRESH_MS).data?.finalBackups ?? [];
  if (backups.length === 0) return null;
  return (
    <Section title={t('final.title')}>
      <ListTable
        label={t('final.title')}
        heads={[t('of'), t('final.deleted'), t('final.until'), t('size'), t('actions')]}
      >
        {backups.map((backup) => (
          <tr key={backup.id}>
            <th scope="row">
              {backup.drvm}
              <Detail>{backup.tenant}</Detail>
            </th>
            <td>{moment(backup.deletedAt)}</td>
            <td>{moment(backup.keptUntil)}</td>
            <td className="numeric">{backup.isWhole ? bytes(backup.bytes) : t('final.own')}</td>
            <td>
              <FinalBackupDownload id={backup.id} drvm={backup.drvm} />
            </td>
          </tr>
        ))}
      </ListTable>
    </Section>
  );
}
