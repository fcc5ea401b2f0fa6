import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { ConfirmDialog } from './confirm-dialog';

/** Asks before unsaved text is lost. */
export function DiscardDialog(ends: { onClose: () => void; onDone: () => void }): ReactNode {
  const t = useTranslations('confirm.unsaved');
  return (
    <ConfirmDialog title={t('title')} what={t('what')} does={t('discard')} declines={t('keep')} {...ends} />
  );
}
