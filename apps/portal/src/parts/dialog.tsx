'use client';
import { Button, Group, Modal, type ModalProps, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { DiscardDialog } from './discard-dialog';
import { OperationProgress } from './operation-progress';
import { useUnsavedText } from './use-unsaved-text';

/**
 * Asks about something that is to be done; once it is being done, `operation` shows how it goes in its place.
 * With unsaved text in it, Escape, a click outside, the cross and any navigation ask before they close it.
 */
export function Dialog({
  operation = null,
  afterwards,
  children,
  isUnsaved,
  onClose,
  ...rest
}: Omit<ModalProps, 'opened'> & {
  opened?: boolean;
  operation?: string | readonly string[] | null;
  /** What stands below an operation that goes on. */
  afterwards?: ReactNode;
  /** For text that is not in an input or a text area. */
  isUnsaved?: boolean;
}) {
  const t = useTranslations('operation');
  const operations = operation === null ? [] : [operation].flat();
  const [leaving, setLeaving] = useState<{ go?: () => void }>();
  const { hasUnsaved, fieldEvents } = useUnsavedText((go) => setLeaving({ go }), isUnsaved);
  return (
    <>
      <Modal
        opened
        closeButtonProps={{ 'aria-label': t('close') }}
        {...rest}
        onClose={() => (hasUnsaved() ? setLeaving({}) : onClose())}
        {...(leaving && { closeOnEscape: false, trapFocus: false })}
      >
        {operations.length === 0 ? (
          <div {...fieldEvents}>{children}</div>
        ) : (
          <Stack>
            {operations.map((id) => (
              <OperationProgress key={id} id={id} />
            ))}
            {afterwards}
            <Group justify="flex-end">
              <Button onClick={onClose}>{t('close')}</Button>
            </Group>
          </Stack>
        )}
      </Modal>
      {leaving && (
        <DiscardDialog
          onClose={() => setLeaving(undefined)}
          onDone={() => {
            onClose();
            leaving.go?.();
          }}
        />
      )}
    </>
  );
}
