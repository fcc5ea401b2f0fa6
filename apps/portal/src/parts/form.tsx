import { Button, type ButtonProps, type ElementProps, Group, Stack, type StackProps } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { FormEvent } from 'react';
import type { CombinedError } from 'urql';
import { Refusal } from './refusal';

/** A form whose fields are stacked, and which is submitted by `onSubmit` instead of by the browser. */
export function Form({
  onSubmit,
  ...stack
}: Omit<StackProps, 'onSubmit'> & { onSubmit: (form: HTMLFormElement) => void }) {
  const submit = (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    onSubmit(event.currentTarget);
  };
  return (
    <form onSubmit={submit}>
      <Stack {...stack} />
    </form>
  );
}

/** The buttons of a dialog: Cancel, then the one that confirms, which takes the other properties. */
export function DialogButtons({
  onClose,
  ...confirm
}: ButtonProps & ElementProps<'button', keyof ButtonProps> & { onClose: () => void }) {
  const t = useTranslations('confirm');
  return (
    <Group justify="flex-end">
      <Button variant="default" onClick={onClose}>
        {t('cancel')}
      </Button>
      <Button {...confirm} />
    </Group>
  );
}

/** The end of a form in a dialog: why it was refused, the way out, and the button that sends it. */
export function FormEnd({
  error,
  does,
  isSending,
  onClose,
}: {
  error: CombinedError | undefined;
  /** On the button. */
  does: string;
  isSending: boolean;
  onClose: () => void;
}) {
  return (
    <>
      <Refusal error={error} />
      <DialogButtons onClose={onClose} type="submit" loading={isSending}>
        {does}
      </DialogButtons>
    </>
  );
}
