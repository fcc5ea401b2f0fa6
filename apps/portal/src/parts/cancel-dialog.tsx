'use client';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation } from 'urql';
import { CancelOperationMutation } from '@/graphql/operations';
import { ConfirmDialog } from './confirm-dialog';
import type { OperationDialogProps } from './retry-dialog';

export function CancelDialog({
  operation: { id, kind, subject },
  ...dialog
}: OperationDialogProps): ReactNode {
  const t = useTranslations('operations');
  const tKinds = useTranslations('operation.kinds');
  const [, cancel] = useMutation(CancelOperationMutation);
  return (
    <ConfirmDialog
      title={`${tKinds.has(kind) ? tKinds(kind) : kind}: ${subject}`}
      what={t('cancelWhat')}
      does={t('cancelIt')}
      declines={t('letRun')}
      act={() => cancel({ id })}
      {...dialog}
    />
  );
}
