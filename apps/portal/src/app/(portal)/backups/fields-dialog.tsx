'use client';
import { Text, TextInput, type TextInputProps } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import type { CombinedError } from 'urql';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';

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
  const submit = async (form: HTMLFormElement) => {
    const filled = [...new FormData(form)].filter(([, value]) => value !== '');
    setSending(true);
    const result = await act(Object.fromEntries(filled) as Record<string, string>);
    setSending(false);
    setError(result.error);
    if (!result.error) onClose();
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <Form onSubmit={submit}>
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
      </Form>
    </Dialog>
  );
}
