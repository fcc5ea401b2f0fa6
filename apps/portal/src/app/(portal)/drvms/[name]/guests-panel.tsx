'use client';
import { Alert, Group, Paper, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import { ControlGuestMutation, GuestsQuery } from '@/graphql/guests';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ScrollBox } from '@/parts/scroll-box';
import { Detail, Heading, SmallButton } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 3_000;
const COLUMNS = ['name', 'state', 'node', 'address', 'accelerator', 'local', 'remote', 'paging'] as const;
const ACTIONS = ['restart', 'force', 'reset'] as const;
const ACTIONS_WHILE_OFF = ['start', 'reset'] as const;

export default function GuestsPanel({
  drvm,
  mayUse,
  children,
}: {
  drvm: string;
  mayUse: boolean;
  children?: ReactNode;
}): ReactNode {
  const t = useTranslations('guests');
  const translate = useErrorText();
  const { amount } = useAmounts();
  const { data, error, refresh } = usePolledQuery({ query: GuestsQuery, variables: { drvm } }, REFRESH_MS);
  const [, control] = useMutation(ControlGuestMutation);
  const [asked, setAsked] = useState<{ guest: string; action: (typeof ACTIONS)[number] | 'start' } | null>(
    null,
  );
  if (data === undefined) return <Awaited error={error} onRetry={refresh} height={120} />;
  return (
    <Paper className="card" p="md" radius="md" component="section">
      <Heading mb="xs">{t('title')}</Heading>
      <ScrollBox label={t('title')}>
        <Table heads={[...COLUMNS, ...(mayUse ? ['actions'] : [])].map((column) => t(`columns.${column}`))}>
          {data.guests.map((guest) => (
            <tr key={guest.name}>
              <td>{guest.name}</td>
              <td>
                {t(`states.${guest.state}`)}
                {guest.hasAgent === false && <Detail>{t('noAgent')}</Detail>}
              </td>
              <td>{guest.node ?? '–'}</td>
              <td className="figure">{guest.address}</td>
              <td>{guest.accelerator ? t(`accelerators.${guest.accelerator}`) : '–'}</td>
              <td className="figure">{amount('memoryMiB', guest.localMemoryMiB)}</td>
              <td className="figure">{amount('memoryMiB', guest.remoteMemoryMiB)}</td>
              <td className="figure">{Math.round(guest.pagingBytesPerSecond / 2 ** 20)} MiB/s</td>
              {mayUse && (
                <td>
                  <Group gap="xs">
                    {(guest.state === 'off' ? ACTIONS_WHILE_OFF : ACTIONS).map((action) => (
                      <SmallButton key={action} onClick={() => setAsked({ guest: guest.name, action })}>
                        {t(`${action}.does`)}
                      </SmallButton>
                    ))}
                  </Group>
                </td>
              )}
            </tr>
          ))}
        </Table>
      </ScrollBox>
      {data.guests.map(
        ({ name, warning, warningText }) =>
          warning && (
            <Alert key={name} color="yellow" mt="xs">
              {translate(warningText ?? warning)}
            </Alert>
          ),
      )}
      {data.guests.some(({ remoteMemoryMiB }) => remoteMemoryMiB > 0) && (
        <Text size="sm" c="dimmed" mt="xs">
          {t('remoteUse')}
        </Text>
      )}
      {children}
      {asked && (
        <ConfirmDialog
          title={t(`${asked.action}.title`, asked)}
          what={t(`${asked.action}.what`)}
          does={t(`${asked.action}.does`)}
          act={() =>
            control({
              drvm,
              guest: asked.guest,
              action: asked.action === 'reset' ? 'reset' : 'restart',
              force: asked.action === 'force',
            })
          }
          onClose={() => setAsked(null)}
          onDone={refresh}
        />
      )}
    </Paper>
  );
}
