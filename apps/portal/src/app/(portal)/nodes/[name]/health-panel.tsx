import { List, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { NodeHealthQuery } from '@/graphql/node';
import { useErrorText } from '@/i18n/use-error-text';
import { Section } from '@/parts/section';
import { Detail } from '@/parts/small';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 3_000;

/** Why a node is cordoned, and the result of its last health check. */
export function HealthPanel({ node }: { node: string }): ReactNode {
  const t = useTranslations('nodeHealth');
  const translate = useErrorText();
  const moment = useMoment();
  const { data } = usePolledQuery({ query: NodeHealthQuery, variables: { node } }, REFRESH_MS);
  const [cordon, health] = [data?.node?.cordon, data?.nodeRules.health];
  if (!cordon && !health?.items.length) return null;
  return (
    <Section title={t('title')}>
      <Stack gap="xs" align="flex-start">
        {cordon && (
          <Text size="sm">
            <b>{t('reason', { reason: translate(cordon.reasonText ?? cordon.reason) })}</b> ·{' '}
            {cordon.isAutomatic ? t('automatic') : cordon.by} · {moment(cordon.at)}
          </Text>
        )}
        {health?.sparedBecause && <Text size="sm">{t('spared', { cause: health.sparedBecause })}</Text>}
        {health && health.items.length > 0 && (
          <>
            <List size="sm">
              {health.items.map(({ name, passed, detail, detailText }) => (
                <List.Item key={name}>
                  <b>{t('part', { name })}</b>:{' '}
                  {passed ? t('passed') : t('failed', { detail: translate(detailText ?? detail) })}
                </List.Item>
              ))}
            </List>
            <Detail>{t('checked', { at: moment(health.at) })}</Detail>
          </>
        )}
      </Stack>
    </Section>
  );
}
