'use client';
import { TextInput, type TextInputProps } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { CombinedError } from 'urql';
import { FormDialog } from '@/parts/lazy-form-dialog';

/** A form of text fields, labelled by `backups.fields`. `act` gets those that are not empty. */
export function FieldsDialog({
  fields,
  act,
  ...dialog
}: {
  title: string;
  what: string;
  does: string;
  fields: Record<string, TextInputProps>;
  act: (values: Record<string, string>) => Promise<{ error?: CombinedError }>;
  onClose: () => void;
}) {
  const t = useTranslations('backups');
  return (
    <FormDialog
      {...dialog}
      act={({ raw }) => {
        const filled = Object.keys(fields).filter((name) => raw(name) !== '');
        return act(Object.fromEntries(filled.map((name) => [name, raw(name)])));
      }}
    >
      {Object.entries(fields).map(([name, props], index) => (
        <TextInput
          key={name}
          name={name}
          label={t(`fields.${name}`)}
          data-autofocus={index === 0 || undefined}
          {...props}
        />
      ))}
    </FormDialog>
  );
}
