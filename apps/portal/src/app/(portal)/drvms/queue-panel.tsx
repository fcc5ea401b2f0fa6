'use client';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import { CancelQueuedMutation, QueueQuery } from '@/graphql/drvm';
import { useErrorText } from '@/i18n/use-error-text';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { Section } from '@/parts/section';
import { Note, SmallButton } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 5_000;

/** The DRVMs that will be created when they fit. */
export default function QueuePanel(): ReactNode {
  const t = useTranslations('drvms.queue');
  const translate = useErrorText();
  const { data, refresh } = usePolledQuery({ query: QueueQuery }, REFRESH_MS);
  const [withdrawn, setWithdrawn] = useState<{ id: string; name: string }>();
  const [, cancel] = useMutation(CancelQueuedMutation);
  const waiting = data?.queue.filter(({ position }) => position) ?? [];
  if (waiting.length === 0) return null;
  return (
    <Section title={t('title')}>
      <Table heads={['#', 'DRVM', t('reason'), '']}>
        {waiting.map(({ id, position, name, tenant, requestedBy, reason, reasonText }) => (
          <tr key={id}>
            <td>{position}</td>
            <th scope="row">
              {name}
              <Note>
                {tenant} · {requestedBy}
              </Note>
            </th>
            <td>{translate(reasonText ?? reason)}</td>
            <td>
              <SmallButton onClick={() => setWithdrawn({ id, name })}>{t('withdraw')}</SmallButton>
            </td>
          </tr>
        ))}
      </Table>
      {withdrawn && (
        <ConfirmDialog
          title={withdrawn.name}
          what={t('withdrawWhat')}
          does={t('withdraw')}
          act={() => cancel({ id: withdrawn.id })}
          onClose={() => setWithdrawn(undefined)}
          onDone={refresh}
        />
      )}
    </Section>
  );
}
