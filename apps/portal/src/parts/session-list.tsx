'use client';
import { Button, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { EndSessionMutation, EndSessionsMutation, SessionsQuery } from '@/graphql/account';
import { Awaited } from './awaited';
import { DangerButton } from './buttons';
import { Refusal } from './refusal';
import { Table } from './table';
import { Tag } from './tag';
import { useMoment } from './use-moment';
import { usePolledQuery } from './use-polled-query';

/** In this order, since each browser also names those after it. */
const BROWSERS = { Edge: /Edg/, Firefox: /Firefox|FxiOS/, Chrome: /Chrome|CriOS/, Safari: /Safari/ };
const SYSTEMS = {
  Android: /Android/,
  iOS: /iPhone|iPad/,
  Windows: /Windows/,
  macOS: /Mac OS/,
  Linux: /Linux/,
};

function deviceOf(userAgent: string): string {
  const names = [BROWSERS, SYSTEMS].flatMap(
    (known) => Object.entries(known).find(([, pattern]) => pattern.test(userAgent))?.[0] ?? [],
  );
  return names.join(' · ') || userAgent.slice(0, 40);
}

/** Where a user is signed in. */
export function SessionList({ user }: { user: string }) {
  const t = useTranslations('sessions');
  const moment = useMoment();
  const { data, error, refresh } = usePolledQuery({
    query: SessionsQuery,
    variables: { user },
    requestPolicy: 'network-only',
  });
  const [ending, end] = useMutation(EndSessionMutation);
  const [endingAll, endAll] = useMutation(EndSessionsMutation);
  if (!data) return <Awaited error={error} onRetry={refresh} height={80} />;
  const { sessions } = data;
  if (sessions.length === 0) return <Text size="sm">{t('none')}</Text>;
  return (
    <Stack gap="sm">
      <Table heads={[t('device'), t('address'), t('started'), t('lastUsed'), t('actions')]}>
        {sessions.map(({ id, isCurrent, userAgent, address, createdAt, lastUsedAt }) => (
          <tr key={id}>
            <th scope="row">{deviceOf(userAgent ?? '') || t('unknown')}</th>
            <td>{address ?? t('unknown')}</td>
            <td className="numeric">{moment(createdAt)}</td>
            <td className="numeric">{moment(lastUsedAt)}</td>
            <td>
              {isCurrent ? (
                <Tag color="teal">{t('current')}</Tag>
              ) : (
                <DangerButton
                  onClick={() => end({ user, id }).then(refresh)}
                  label={t('endThis', { started: moment(createdAt) })}
                >
                  {t('end')}
                </DangerButton>
              )}
            </td>
          </tr>
        ))}
      </Table>
      <Refusal error={ending.error ?? endingAll.error} />
      {sessions.some(({ isCurrent }) => !isCurrent) && (
        <Button
          size="xs"
          variant="default"
          style={{ alignSelf: 'start' }}
          loading={endingAll.fetching}
          onClick={() => endAll({ user }).then(refresh)}
        >
          {t(sessions.some(({ isCurrent }) => isCurrent) ? 'endOthers' : 'endAll')}
        </Button>
      )}
    </Stack>
  );
}
