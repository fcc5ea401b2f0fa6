'use client';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation } from 'urql';
import { CancelOperationMutation } from '@/graphql/operations';
import { ConfirmDialog } from './confirm-dialog';
import { type OperationDialogProps, useOperationTitle } from './retry-dialog';

export function CancelDialog({ operation, ...dialog }: OperationDialogProps): ReactNode {
  const t = useTranslations('operations');
  const title = useOperationTitle(operation);
  const [, cancel] = useMutation(CancelOperationMutation);
  return (
    <ConfirmDialog
      title={title}
      what={t('cancelWhat')}
      does={t('cancelIt')}
      declines={t('letRun')}
      act={() => cancel({ id: operation.id })}
      {...dialog}
    />
  );
}
