import { Text } from '@mantine/core';
import { IconPlayerPause, IconPlayerPlay, IconRefresh, IconSend, IconTrash } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { type CombinedError, useMutation } from 'urql';
import {
  ChangeWebhookMutation,
  DeleteWebhookMutation,
  RedeliverWebhookMutation,
  TestWebhookMutation,
} from '@/graphql/webhooks';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from '@/parts/amounts';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListHead } from '@/parts/list-head';
import { ListTable } from '@/parts/list-table';
import { MenuItem } from '@/parts/menu';
import { notifyDone, notifyFailure, notifyOutcome } from '@/parts/notify';
import { MenuCell } from '@/parts/row-menu';
import { Detail, Note, Strong } from '@/parts/small';
import { useMoment } from '@/parts/use-moment';
import type { Webhook } from './rules-panel';

const WebhookDialog = dynamic(() => import('./webhook-dialog'), { ssr: false });

/** The webhooks that receive events. */
export function WebhooksPanel({
  webhooks,
  mayChange,
  onChanged,
}: {
  webhooks: readonly Webhook[];
  mayChange: boolean;
  onChanged: () => void;
}) {
  const t = useTranslations('webhooks');
  const moment = useMoment();
  const { duration } = useAmounts();
  const [isMaking, setMaking] = useState(false);
  const [removed, setRemoved] = useState<Webhook | null>(null);
  const [, test] = useMutation(TestWebhookMutation);
  const [, change] = useMutation(ChangeWebhookMutation);
  const [, redeliver] = useMutation(RedeliverWebhookMutation);
  const [, remove] = useMutation(DeleteWebhookMutation);
  const translate = useErrorText();

  const tryIt = async ({ id }: Webhook) => {
    const { data, error } = await test({ id });
    const response = data?.testWebhook;
    if (error) notifyFailure(t('failed'), error);
    else if (response?.delivered) notifyDone(t('delivered', { time: duration(response.milliseconds) }));
    else notifyFailure(t('notDelivered'), translate(response?.errorText ?? response?.error ?? ''));
  };
  const done = (asked: Promise<{ error?: CombinedError }>) =>
    notifyOutcome(asked, t('failed')).then(onChanged);
  const stateOf = ({ enabled, dead, pending, lastSuccessAt }: Webhook) => {
    if (!enabled) return t('isOff');
    if (dead + pending > 0) return t('behind', { dead, pending });
    return t(lastSuccessAt ? 'isWell' : 'isUnused');
  };
  return (
    <>
      <ListHead title={t('title')} create={t('create')} onCreate={mayChange && (() => setMaking(true))} />
      {webhooks.length === 0 ? (
        <Note>{t('none')}</Note>
      ) : (
        <ListTable
          label={t('title')}
          minWidth={760}
          heads={[t('url'), t('events'), t('state'), t('last'), mayChange ? t('actions') : null]}
        >
          {webhooks.map((webhook) => (
            <tr key={webhook.id}>
              <th scope="row">
                <Strong style={{ overflowWrap: 'anywhere' }}>{webhook.url}</Strong>
                <Detail>{[webhook.description, webhook.tenant].filter(Boolean).join(' · ')}</Detail>
              </th>
              <td>
                <Text size="sm" ff="monospace">
                  {webhook.events.join(', ')}
                </Text>
              </td>
              <td>
                {stateOf(webhook)}
                {webhook.enabled && webhook.lastError && (
                  <Detail>{translate(webhook.lastErrorText ?? webhook.lastError)}</Detail>
                )}
              </td>
              <td className="numeric">
                {webhook.lastSuccessAt ? moment(webhook.lastSuccessAt) : t('never')}
              </td>
              {mayChange && (
                <MenuCell label={t('actionsOf', { url: webhook.url })}>
                  <MenuItem icon={IconSend} onClick={() => tryIt(webhook)}>
                    {t('test')}
                  </MenuItem>
                  {webhook.dead > 0 && (
                    <MenuItem icon={IconRefresh} onClick={() => done(redeliver({ id: webhook.id }))}>
                      {t('redeliver')}
                    </MenuItem>
                  )}
                  <MenuItem
                    icon={webhook.enabled ? IconPlayerPause : IconPlayerPlay}
                    onClick={() => done(change({ id: webhook.id, input: { enabled: !webhook.enabled } }))}
                  >
                    {t(webhook.enabled ? 'turnOff' : 'turnOn')}
                  </MenuItem>
                  <MenuItem isDanger icon={IconTrash} onClick={() => setRemoved(webhook)}>
                    {t('remove')}
                  </MenuItem>
                </MenuCell>
              )}
            </tr>
          ))}
        </ListTable>
      )}
      {isMaking && <WebhookDialog onClose={() => setMaking(false)} onDone={onChanged} />}
      {removed && (
        <ConfirmDialog
          title={t('removeTitle')}
          what={t('removeWhat', { url: removed.url })}
          does={t('remove')}
          act={() => remove({ id: removed.id })}
          onClose={() => setRemoved(null)}
          onDone={onChanged}
        />
      )}
    </>
  );
}
