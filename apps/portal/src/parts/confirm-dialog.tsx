import { Button, Group, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import type { CombinedError } from 'urql';
import { Dialog } from './dialog';
import { Refusal } from './refusal';

/** Confirms an irreversible action, and shows the error if it is rejected. */
export function ConfirmDialog({
  title,
  what,
  does,
  act,
  onClose,
  onDone,
}: {
  title: string;
  /** What comes of it. */
  what: string;
  /** On the button that does it. */
  does: string;
  act: () => Promise<{ error?: CombinedError | undefined }>;
  onClose: () => void;
  /** Follows `onClose` if the action succeeded. */
  onDone?: () => void;
}) {
  const t = useTranslations('confirm');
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
    <Dialog title={title} onClose={onClose}>
      <Stack>
        <Text size="sm">{what}</Text>
        <Refusal error={error} />
        <Group justify="flex-end">
          <Button variant="subtle" color="gray" onClick={onClose} data-autofocus>
            {t('cancel')}
          </Button>
          <Button color="red" loading={isUnderWay} onClick={confirm}>
            {does}
          </Button>
        </Group>
      </Stack>
    </Dialog>
  );
}
