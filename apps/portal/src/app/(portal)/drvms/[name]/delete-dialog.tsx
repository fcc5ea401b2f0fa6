'use client';
import { Button, Group, Stack, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { Dialog } from '@/parts/dialog';

/** Deleting a DRVM loses its files: the user types its name first. */
export default function DeleteDialog({
  name,
  onClose,
  onConfirm,
}: {
  name: string;
  onClose: () => void;
  onConfirm: () => void;
}) {
  const t = useTranslations('deleteDrvm');
  const [typed, setTyped] = useInputState('');
  return (
    <Dialog title={t('title', { name })} onClose={onClose}>
      <Stack>
        <Text size="sm">{t('what')}</Text>
        <TextInput label={t('typeName', { name })} value={typed} onChange={setTyped} data-autofocus />
        <Group justify="flex-end">
          <Button variant="subtle" color="gray" onClick={onClose}>
            {t('cancel')}
          </Button>
          <Button color="red" disabled={typed !== name} onClick={onConfirm}>
            {t('delete')}
          </Button>
        </Group>
      </Stack>
    </Dialog>
  );
}
