import { Button, Group, Modal, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import type { CombinedError } from 'urql';
import { Refusal } from './refusal';

/** Confirms an irreversible action, and shows the error if it is rejected. */
export function ConfirmDialog({
  title,
  what,
  does,
  declines,
  size,
  isDisabled,
  act = async () => ({}),
  onClose,
  onDone,
  children,
}: {
  title: string;
  /** What comes of it. */
  what: string;
  /** On the button that does it. */
  does: string;
  /** On the button that closes it, in place of Cancel. */
  declines?: string;
  size?: string;
  /** While what it affects is not known. */
  isDisabled?: boolean;
  act?: () => Promise<{ error?: CombinedError | undefined }>;
  onClose: () => void;
  /** Follows `onClose` if the action succeeded. */
  onDone?: () => void;
  /** What the action affects. */
  children?: ReactNode;
}) {
  const t = useTranslations('confirm');
  const tOperation = useTranslations('operation');
  const [isUnderWay, setUnderWay] = useState(false);
  const [error, setError] = useState<CombinedError>();
  const confirm = async () => {
    setUnderWay(true);
    const response = await act();
    setUnderWay(false);
    setError(response.error);
    if (response.error) return;
    onClose();
    onDone?.();
  };
  return (
    <Modal
      opened
      title={title}
      size={size}
      closeButtonProps={{ 'aria-label': tOperation('close') }}
      onClose={onClose}
    >
      <Stack>
        <Text size="sm">{what}</Text>
        {children}
        <Refusal error={error} />
        <Group justify="flex-end">
          <Button variant="subtle" color="gray" onClick={onClose} data-autofocus>
            {declines ?? t('cancel')}
          </Button>
          <Button color="red" loading={isUnderWay} disabled={isDisabled} onClick={confirm}>
            {does}
          </Button>
        </Group>
      </Stack>
    </Modal>
  );
}
