'use client';
import { Anchor, Breadcrumbs, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { WebhooksQuery } from '@/graphql/webhooks';
import { Awaited } from '@/parts/awaited';
import Link from '@/parts/link';
import { MailFailures } from '@/parts/mail-failures';
import { ScreenHead } from '@/parts/screen-head';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, seesUsage, useViewer } from '@/session/session';
import { RulesPanel } from './rules-panel';
import { WebhooksPanel } from './webhooks-panel';

const SHOWN = 200;
const REFRESH_MS = 10_000;

/** Alert rules and webhooks. */
export function RulesScreen() {
  const t = useTranslations('alertRules');
  const tAlerts = useTranslations('alerts');
  const viewer = useViewer();
  const mayChange = mayManageDrvms(viewer.role);
  const seesWebhooks = seesUsage(viewer.role);
  const { data, error, refresh } = usePolledQuery(
    { query: WebhooksQuery, variables: { first: SHOWN }, pause: !seesWebhooks },
    REFRESH_MS,
  );
  const webhooks = data?.webhooks.nodes ?? null;
  return (
    <Stack gap="lg">
      <Breadcrumbs>
        <Anchor component={Link} href="/alerts">
          {tAlerts('title')}
        </Anchor>
        <Text>{t('title')}</Text>
      </Breadcrumbs>
      <ScreenHead title={t('title')} what={t('what')} />
      <MailFailures isShown={({ origin }) => origin === 'alert'} />
      <RulesPanel webhooks={webhooks ?? []} mayChange={mayChange} />
      {seesWebhooks &&
        (webhooks ? (
          <WebhooksPanel webhooks={webhooks} mayChange={mayChange} onChanged={refresh} />
        ) : (
          <Awaited error={error} onRetry={refresh} height={120} />
        ))}
    </Stack>
  );
}
