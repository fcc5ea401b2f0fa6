'use client';
import { Skeleton, Stack, Tabs } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { ScreenHead } from '@/parts/screen-head';
import { useAddress } from '@/parts/use-address';
import { seesAudit, useViewer } from '@/session/session';
import { EventLog } from './event-log';

const VIEWS = ['events', 'audit'] as const;
const AuditUpkeep = dynamic(() => import('./audit-upkeep'), { ssr: false });
const AuditLog = dynamic(() => import('./audit-log'), { ssr: false, loading: () => <Skeleton h={240} /> });

/** What happened by itself or was done, and who did it. */
export function ActivityScreen() {
  const t = useTranslations('activity');
  const { role, tenant } = useViewer();
  const { chosen, choose } = useAddress();
  const view = chosen('view', VIEWS);
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} />
      {seesAudit(role) ? (
        <Tabs value={view} onChange={(to) => choose({ view: to === VIEWS[0] ? null : to, q: null })}>
          <Tabs.List aria-label={t('view')}>
            {VIEWS.map((each) => (
              <Tabs.Tab key={each} value={each}>
                {t(`views.${each}`)}
              </Tabs.Tab>
            ))}
          </Tabs.List>
          {VIEWS.map((each) => (
            <Tabs.Panel key={each} value={each} pt="md">
              {each === view && each === 'audit' && !tenant && <AuditUpkeep />}
              {each === view && (each === 'audit' ? <AuditLog /> : <EventLog />)}
            </Tabs.Panel>
          ))}
        </Tabs>
      ) : (
        <EventLog />
      )}
    </Stack>
  );
}
