'use client';
import { Alert, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import type { MailFailuresQuery as QueryData } from '@/gen/graphql';
import { MailFailuresQuery } from '@/graphql/mail';
import { Detail, SmallButton } from './small';
import { useMoment } from './use-moment';
import { usePolledQuery } from './use-polled-query';

const REFRESH_MS = 10_000;
const FIRST_SHOWN = 5;

type MailFailure = QueryData['mailFailures'][number];

/** The undelivered mail that belongs to a screen. It renders nothing while there is none. */
export function MailFailures({ isShown = () => true }: { isShown?: (failure: MailFailure) => boolean }) {
  const t = useTranslations('mail');
  const moment = useMoment();
  const [showsAll, setShowsAll] = useState(false);
  const { data } = usePolledQuery({ query: MailFailuresQuery }, REFRESH_MS);
  const failures = data?.mailFailures.filter(isShown) ?? [];
  if (failures.length === 0) return null;
  const shown = showsAll ? failures : failures.slice(0, FIRST_SHOWN);
  return (
    <Alert color="orange" title={t('undelivered', { count: failures.length })}>
      <Stack gap="xs" align="flex-start" style={{ overflowWrap: 'anywhere' }}>
        {shown.map(({ id, origin, name, recipient, isRetried, error, queuedAt }) => (
          <div key={id}>
            <Text size="sm">
              {t(t.has(`origins.${origin}`) ? `origins.${origin}` : 'origins.other', {
                name: name ?? '',
                recipient,
              })}
            </Text>
            <Detail>
              {moment(queuedAt)} · {t(isRetried ? 'retried' : 'givenUp')} · {error}
            </Detail>
          </div>
        ))}
        {shown.length < failures.length && (
          <SmallButton onClick={() => setShowsAll(true)}>{t('showAll')}</SmallButton>
        )}
      </Stack>
    </Alert>
  );
}
