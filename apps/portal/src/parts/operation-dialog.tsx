import dynamic from 'next/dynamic';
import type { ReactNode } from 'react';
import type { OperationDialogProps } from './retry-dialog';

const DIALOGS = {
  cancel: dynamic(() => import('./cancel-dialog').then((loaded) => loaded.CancelDialog), { ssr: false }),
  retry: dynamic(() => import('./retry-dialog').then((loaded) => loaded.RetryDialog), { ssr: false }),
};

export interface OperationRequest extends Pick<OperationDialogProps, 'operation'> {
  action: keyof typeof DIALOGS;
}

/** Asks before an operation is cancelled or retried. Each dialog is loaded when it is needed. */
export function OperationDialog({ action, ...props }: OperationRequest & OperationDialogProps): ReactNode {
  const Dialog = DIALOGS[action];
  return <Dialog {...props} />;
}
