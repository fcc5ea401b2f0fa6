'use client';
import { Anchor, List } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { SetupQuery } from '@/graphql/storage';
import { remember, SETUP_COOKIE } from '@/parts/cookies';
import Link from '@/parts/link';
import { Section } from '@/parts/section';
import { SmallButton } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';

/** What a new cluster still lacks, until it has a DRVM or the list is dismissed. */
export default function SetupSteps({ nodes }: { nodes: number }): ReactNode {
  const t = useTranslations('setup');
  const [isDismissed, setDismissed] = useState(() => document.cookie.includes(`${SETUP_COOKIE}=`));
  const { data } = usePolledQuery({ query: SetupQuery, pause: isDismissed });
  if (!data || isDismissed) return null;
  const steps = [
    { key: 'nodes', href: '/nodes', isDone: nodes > 0 },
    { key: 'pool', href: '/storage', isDone: data.pools.length > 0 },
    { key: 'department', href: '/departments', isDone: data.tenants.nodes.length > 0 },
    {
      key: 'linux',
      href: '/departments',
      isDone: data.tenants.nodes.some(({ allowedDvos }) => allowedDvos.length > 0),
    },
    { key: 'backups', href: '/backups', isDone: !!data.backupRepository.nextRunAt },
    { key: 'drvm', href: '/drvms/new', isDone: false },
  ].filter(({ isDone }) => !isDone);
  const dismiss = (): void => {
    setDismissed(true);
    remember(SETUP_COOKIE, 'dismissed');
  };
  return (
    <Section
      title={t('title')}
      aside={
        <SmallButton variant="subtle" onClick={dismiss}>
          {t('dismiss')}
        </SmallButton>
      }
    >
      <List size="sm" spacing={6}>
        {steps.map(({ key, href }) => (
          <List.Item key={key}>
            <Anchor component={Link} href={href} inherit>
              {t(key)}
            </Anchor>
          </List.Item>
        ))}
      </List>
    </Section>
  );
}
