'use client';
import { CloseButton, Group, Paper, Text } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { ExpiryNoticesQuery } from '@/graphql/expiry';
import { FinalBackupDownload } from '@/parts/final-backup-download';
import { useKept } from '@/parts/use-kept';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 60_000;
const MAX_SHOWN = 3;
const MAX_DISMISSED = 200;

/** Leases that end soon, and DRVMs that will be or have been deleted. This browser remembers what was dismissed. */
export default function ExpiryNotices(): ReactNode {
  const t = useTranslations('shell.expiry');
  const format = useFormatter();
  const [kept, keep] = useKept('drvs-dismissed-notices');
  const dismissed = kept?.split(' ') ?? [];
  const notices = (usePolledQuery({ query: ExpiryNoticesQuery }, REFRESH_MS).data?.expiryNotices ?? [])
    .map((notice) => ({ ...notice, key: [notice.kind, notice.drvm, notice.course, notice.at].join('/') }))
    .filter(({ key }) => !dismissed.includes(key));
  if (notices.length === 0) return null;
  return (
    <Paper
      component="aside"
      aria-label={t('title')}
      bg="var(--mantine-color-yellow-light)"
      p="sm"
      mb="md"
      radius="md"
    >
      {notices.slice(0, MAX_SHOWN).map(({ key, kind, drvm, course, at, backup }) => (
        <Group key={key} gap="xs">
          <Text size="sm" flex="1 1 16rem" style={{ overflowWrap: 'anywhere' }}>
            {t(drvm ? 'drvm' : 'course', {
              kind,
              name: drvm ?? course ?? '',
              at: format.dateTime(new Date(at), { dateStyle: 'long', timeStyle: 'short' }),
            })}
          </Text>
          {backup && drvm && <FinalBackupDownload id={backup} drvm={drvm} />}
          <CloseButton
            aria-label={t('dismiss')}
            onClick={() => keep([...dismissed, key].slice(-MAX_DISMISSED).join(' '))}
          />
        </Group>
      ))}
      {notices.length > MAX_SHOWN && (
        <Text size="sm">{t('more', { count: notices.length - MAX_SHOWN })}</Text>
      )}
    </Paper>
  );
}
