'use client';
import { Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ChangeUserMutation } from '@/graphql/departments';
import { Dialog } from '@/parts/dialog';
import { DialogButtons } from '@/parts/form';
import { Refusal } from '@/parts/refusal';
import { ShownOnce } from '@/parts/shown-once';

const PASSWORD_BYTES = 15;

/** For who has forgotten the password: another one, made here and shown once. */
export function PasswordDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const t = useTranslations('departments');
  const [made, setMade] = useState<string | null>(null);
  const [{ error, fetching }, change] = useMutation(ChangeUserMutation);
  const make = async () => {
    const random = crypto.getRandomValues(new Uint8Array(PASSWORD_BYTES));
    const password = Array.from(random, (byte) => byte.toString(36).padStart(2, '0')).join('');
    const response = await change({ name, input: { password } });
    if (!response.error) setMade(password);
  };
  return (
    <Dialog onClose={onClose} title={t('newPasswordOf', { name })}>
      {made !== null ? (
        <ShownOnce
          title={t('passwordMade', { name })}
          what={t('passwordOnce')}
          secret={made}
          onDone={onClose}
        />
      ) : (
        <Stack>
          <Text size="sm">{t('newPasswordWhat')}</Text>
          <Refusal error={error} />
          <DialogButtons onClose={onClose} onClick={make} loading={fetching} data-autofocus>
            {t('newPassword')}
          </DialogButtons>
        </Stack>
      )}
    </Dialog>
  );
}
