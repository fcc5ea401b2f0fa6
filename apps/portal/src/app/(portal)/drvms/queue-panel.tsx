'use client';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation } from 'urql';
import { CancelQueuedMutation, QueueQuery } from '@/graphql/drvm';
import { useErrorText } from '@/i18n/use-error-text';
import { Refusal } from '@/parts/refusal';
import { Section } from '@/parts/section';
import { Note, SmallButton } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 5_000;

/** The DRVMs that will be created when they fit. */
export function QueuePanel(): ReactNode {
  const t = useTranslations('drvms.queue');
  const translate = useErrorText();
  const { data, refresh } = usePolledQuery({ query: QueueQuery }, REFRESH_MS);
  const [{ error }, cancel] = useMutation(CancelQueuedMutation);
  const waiting = data?.queue.filter(({ position }) => position) ?? [];
  if (waiting.length === 0) return null;
  return (
    <Section title={t('title')}>
      <Refusal error={error} />
      <Table heads={['#', 'DRVM', t('reason'), '']}>
        <tbody>
          {waiting.map(({ id, position, name, tenant, requestedBy, reason }) => (
            <tr key={id}>
              <td>{position}</td>
              <th scope="row">
                {name}
                <Note>
                  {tenant} · {requestedBy}
                </Note>
              </th>
              <td>{translate(reason)}</td>
              <td>
                <SmallButton onClick={() => cancel({ id }).then(refresh)}>{t('withdraw')}</SmallButton>
              </td>
            </tr>
          ))}
        </tbody>
      </Table>
    </Section>
  );
}
