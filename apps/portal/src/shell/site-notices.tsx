'use client';
import { NavLink, Paper, Text } from '@mantine/core';
import { IconLifebuoy } from '@tabler/icons-react';
import { useFormatter, useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useQuery } from 'urql';
import { SiteQuery } from '@/graphql/session';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 60_000;

/** The site's announcement and its next planned maintenance. */
export function SiteNotices(): ReactNode {
  const t = useTranslations('shell');
  const format = useFormatter();
  const { announcement, maintenanceAt } = usePolledQuery({ query: SiteQuery }, REFRESH_MS).data?.site ?? {};
  if (!announcement && !maintenanceAt) return null;
  return (
    <Paper
      component="aside"
      aria-label={t('notices')}
      bg="var(--mantine-color-yellow-light)"
      p="sm"
      mb="md"
      radius="md"
    >
      {announcement && (
        <Text size="sm" style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}>
          {announcement}
        </Text>
      )}
      {maintenanceAt && (
        <Text size="sm">
          {t('maintenance', {
            at: format.dateTime(new Date(maintenanceAt), { dateStyle: 'full', timeStyle: 'short' }),
          })}
        </Text>
      )}
    </Paper>
  );
}

export function SupportLink(): ReactNode {
  const t = useTranslations('shell');
  const url = useQuery({ query: SiteQuery })[0].data?.site.supportUrl;
  if (!url) return null;
  return (
    <NavLink
      py={4}
      mt="auto"
      href={url}
      target="_blank"
      rel="noopener"
      label={t('support')}
      leftSection={<IconLifebuoy size={18} stroke={1.6} aria-hidden />}
      style={{ borderRadius: 'var(--mantine-radius-md)', flex: 'none' }}
    />
  );
}
