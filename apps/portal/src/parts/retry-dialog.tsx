'use client';
import { Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation } from 'urql';
import type { OperationFieldsFragment } from '@/gen/graphql';
import { OperationDrainsQuery, RetryOperationMutation } from '@/graphql/operations';
import { Awaited } from './awaited';
import { ConfirmDialog } from './confirm-dialog';
import { DrainPreview } from './drain-preview';
import { Strong } from './small';
import { useMoment } from './use-moment';
import { usePolledQuery } from './use-polled-query';

export interface OperationDialogProps {
  operation: Pick<OperationFieldsFragment, 'id' | 'kind' | 'subject' | 'createdAt'>;
  onClose: () => void;
  onDone?: () => void;
}

export function useOperationTitle({ kind, subject }: OperationDialogProps['operation']): string {
  const t = useTranslations('operation.kinds');
  return `${t.has(kind) ? t(kind) : kind}: ${subject}`;
}

/** A failed operation may be days old: this shows what it is, and of a drain what it would do now. */
export function RetryDialog({ operation, onClose, onDone }: OperationDialogProps): ReactNode {
  const { id, createdAt } = operation;
  const t = useTranslations('operations');
  const title = useOperationTitle(operation);
  const moment = useMoment();
  const { data, error, refresh } = usePolledQuery({ query: OperationDrainsQuery, variables: { id } });
  const [, retry] = useMutation(RetryOperationMutation);
  const drains = data?.operation?.drains ?? [];
  return (
    <ConfirmDialog
      title={title}
      what={t('retryWhat', { at: moment(createdAt) })}
      does={t('retry')}
      size={drains.length > 0 ? 'xl' : undefined}
      isDisabled={!data}
      act={() => retry({ id })}
      onClose={onClose}
      onDone={onDone}
    >
      {!data && <Awaited error={error} onRetry={refresh} height={80} />}
      {drains.map(({ node, saveJobs, suspend }) => (
        <Stack key={node} gap="xs">
          <Strong>{t('retryDrains', { node })}</Strong>
          <DrainPreview node={node} saveJobs={saveJobs} suspend={suspend} />
        </Stack>
      ))}
    </ConfirmDialog>
  );
}
