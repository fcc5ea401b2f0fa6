'use client';
import { Button, Group, Modal, type ModalProps, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { ConfirmDialog } from './confirm-dialog';
import { OperationProgress } from './operation-progress';
import { useUnsavedText } from './use-unsaved-text';

/**
 * Asks about something that is to be done; once it is being done, `operation` shows how it goes in its place.
 * With unsaved text in it, Escape, a click outside, the cross and Back ask before they close it.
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
  const tUnsaved = useTranslations('confirm.unsaved');
  const [isLeaving, setLeaving] = useState(false);
  const { hasUnsaved, fieldEvents } = useUnsavedText(() => setLeaving(true), isUnsaved);
  return (
    <>
      <Modal
        opened
        closeButtonProps={{ 'aria-label': t('close') }}
        {...rest}
        onClose={() => (hasUnsaved() ? setLeaving(true) : onClose())}
        {...(isLeaving && { closeOnEscape: false, trapFocus: false })}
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
      {isLeaving && (
        <ConfirmDialog
          title={tUnsaved('title')}
          what={tUnsaved('what')}
          does={tUnsaved('discard')}
          declines={tUnsaved('keep')}
          onClose={() => setLeaving(false)}
          onDone={onClose}
        />
      )}
    </>
  );
}
