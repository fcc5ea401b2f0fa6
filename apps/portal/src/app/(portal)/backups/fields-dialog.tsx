'use client';
import { Stack, Text, TextInput, type TextInputProps } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type FormEvent, useState } from 'react';
import type { CombinedError } from 'urql';
import { Dialog } from '@/parts/dialog';
import { FormEnd } from '@/parts/form-end';

/** A form of text fields, labelled by `backups.fields`. `act` gets those that are not empty. */
export function FieldsDialog({
  title,
  what,
  does,
  fields,
  act,
  onClose,
}: {
  title: string;
  what: string;
  does: string;
  fields: Record<string, TextInputProps>;
  act: (values: Record<string, string>) => Promise<{ error?: CombinedError }>;
  onClose: () => void;
}) {
  const t = useTranslations('backups');
  const [isSending, setSending] = useState(false);
  const [error, setError] = useState<CombinedError>();
  const submit = async (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    const filled = [...new FormData(event.currentTarget)].filter(([, value]) => value !== '');
    setSending(true);
    const result = await act(Object.fromEntries(filled) as Record<string, string>);
    setSending(false);
    setError(result.error);
    if (!result.error) onClose();
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <form onSubmit={submit}>
        <Stack>
          <Text size="sm">{what}</Text>
          {Object.entries(fields).map(([name, props], index) => (
            <TextInput
              key={name}
              name={name}
              label={t(`fields.${name}`)}
              data-autofocus={index === 0 || undefined}
              {...props}
            />
          ))}
          <FormEnd error={error} does={does} isSending={isSending} onClose={onClose} />
        </Stack>
      </form>
    </Dialog>
  );
}
