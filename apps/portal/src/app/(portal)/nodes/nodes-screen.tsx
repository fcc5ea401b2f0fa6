'use client';
import { Button, Group, Stack, Tabs } from '@mantine/core';
import { IconPlus } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { ActionButton } from '@/parts/buttons';
import { ScreenHead } from '@/parts/screen-head';
import { useAddress } from '@/parts/use-address';
import { useViewer } from '@/session/session';
import { NodeList } from './node-list';

const VIEWS = ['list', 'devices', 'health'] as const;
const DevicesPanel = dynamic(() => import('./devices-panel'), { ssr: false });
const HealthPanel = dynamic(() => import('./health-panel'), { ssr: false });
const UpgradeDialog = dynamic(() => import('./upgrade-dialog'), { ssr: false });
const EnrolDialog = dynamic(() => import('../enrol-dialog'), { ssr: false });

export function NodesScreen(): ReactNode {
  const t = useTranslations('nodes');
  const tCluster = useTranslations('cluster');
  const isSupra = useViewer().role === 'supra-admin';
  const { chosen, choose } = useAddress();
  const view = chosen('view', VIEWS);
  const [asked, setAsked] = useState<'enrol' | 'upgrade'>();
  const close = (): void => setAsked(undefined);
  const panels = { list: <NodeList />, devices: <DevicesPanel />, health: <HealthPanel /> };
  const views = VIEWS.filter((each) => isSupra || each !== 'health');
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')}>
        {isSupra && (
          <Group>
            <Button variant="default" onClick={() => setAsked('upgrade')}>
              {t('upgrade.does')}
            </Button>
            <ActionButton icon={IconPlus} onClick={() => setAsked('enrol')}>
              {tCluster('addNode')}
            </ActionButton>
          </Group>
        )}
      </ScreenHead>
      <Tabs value={view} onChange={(to) => choose({ view: to === VIEWS[0] ? null : to })}>
        <Tabs.List aria-label={t('title')}>
          {views.map((each) => (
            <Tabs.Tab key={each} value={each}>
              {t(`views.${each}`)}
            </Tabs.Tab>
          ))}
        </Tabs.List>
        {views.map((each) => (
          <Tabs.Panel key={each} value={each} pt="md">
            {each === view && panels[each]}
          </Tabs.Panel>
        ))}
      </Tabs>
      {asked === 'enrol' && <EnrolDialog onClose={close} />}
      {asked === 'upgrade' && <UpgradeDialog onClose={close} />}
    </Stack>
  );
}
