'use client';
import { Group } from '@mantine/core';
import { IconArrowBackUp, IconDoorExit, IconPower } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { ActionButton } from '@/parts/buttons';
import type { Action } from './action-dialog';
import { NodeMenu } from './node-menu';
import type { NodeSetting } from './node-settings';

const ActionDialog = dynamic(() => import('./action-dialog'), { ssr: false });
const NodeSettingDialog = dynamic(() => import('./node-settings'), { ssr: false });
/** In between the power is on its way; what is quarantined is released first. */
const SWITCHABLE = ['on', 'off', 'failed', 'joining'];

const RefreshDialog = dynamic(() => import('./refresh-dialog'), { ssr: false });

/** What may be done with the node as it is now; each is asked about once more, with what it means. */
export function NodeActions({
  name,
  state,
  power,
  hasDriver,
  probation,
  onChanged,
}: {
  name: string;
  state: string;
  /** Null while it is not known. */
  power: string | null;
  hasDriver: boolean;
  probation: string | null;
  onChanged: () => void;
}) {
  const t = useTranslations('nodeActions');
  const [action, setAction] = useState<Action | null>(null);
  const [isRefreshing, setRefreshing] = useState(false);
  const [setting, setSetting] = useState<NodeSetting>();
  const isClosed = state === 'drained' || state === 'draining' || state === 'off';
  const isOff = power === 'off' || power === 'failed';
  const settings: NodeSetting[] = [
    isClosed ? 'uncordon' : 'cordon',
    'labels',
    'taints',
    'traits',
    'inventory',
    'power',
  ];
  if (hasDriver) settings.push('testPower');
  if (state === 'down' || state === 'off') settings.push('lost');
  return (
    <>
      <Group gap="xs">
        {(!isClosed || state === 'draining') && (
          <ActionButton icon={IconDoorExit} variant="default" onClick={() => setAction('drain')}>
            {t('drain.do')}
          </ActionButton>
        )}
        {isClosed && (
          <ActionButton icon={IconArrowBackUp} variant="default" onClick={() => setAction('restore')}>
            {t('restore.do')}
          </ActionButton>
        )}
        {power !== null && hasDriver && (
          <ActionButton
            icon={IconPower}
            variant="default"
            onClick={() => setAction(isOff ? 'on' : 'off')}
            disabled={!SWITCHABLE.includes(power)}
          >
            {t(isOff ? 'on.do' : 'off.do')}
          </ActionButton>
        )}
        <NodeMenu
          name={name}
          probation={probation}
          power={power}
          settings={settings}
          onSetting={setSetting}
          onRefresh={() => setRefreshing(true)}
          onRemove={() => setAction('remove')}
        />
      </Group>
      {setting && (
        <NodeSettingDialog
          setting={setting}
          node={name}
          onClose={() => {
            setSetting(undefined);
            onChanged();
          }}
        />
      )}
      {isRefreshing && <RefreshDialog name={name} onClose={() => setRefreshing(false)} />}
      {action && (
        <ActionDialog
          action={action}
          name={name}
          needsForce={action === 'off' && state !== 'drained'}
          onClose={() => setAction(null)}
        />
      )}
    </>
  );
}
