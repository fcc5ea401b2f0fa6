'use client';
import { Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import type { CombinedError } from 'urql';
import { Dialog } from './dialog';
import { DialogButtons, Form } from './form';
import { type FormValues, valuesOf } from './form-values';
import { OperationLog } from './operation-log';
import { Refusal } from './refusal';

/** The callbacks that a dialog passes on to its `FormDialog`. */
export interface DialogEnds {
  onClose: () => void;
  onDone: () => void;
}

interface Outcome {
  error?: CombinedError | null;
  /** Its progress and log take the place of the form. */
  operationId?: string;
  /** It takes the place of the form. */
  result?: ReactNode;
}

/** A form whose fields, the children, are read by their names when it is submitted. */
export function FormDialog({
  title,
  what,
  does,
  isNarrow = false,
  isDanger = false,
  isDisabled,
  act,
  onClose,
  onDone,
  children,
}: {
  title: string;
  what?: ReactNode;
  /** On the button that submits it, in place of Save. */
  does?: string;
  isNarrow?: boolean;
  isDanger?: boolean;
  /** While the fields are not complete. */
  isDisabled?: boolean;
  act: (values: FormValues) => Promise<Outcome>;
  onClose: () => void;
  /** Called if the action succeeded, even if its result keeps the dialog open. */
  onDone?: () => void;
  children?: ReactNode;
}): ReactNode {
  const t = useTranslations('confirm');
  const [isSending, setSending] = useState(false);
  const [{ error, operationId, result }, setOutcome] = useState<Outcome>({});
  const submit = async (form: HTMLFormElement): Promise<void> => {
    setSending(true);
    setOutcome({});
    const outcome = await act(valuesOf(form));
    setSending(false);
    setOutcome(outcome);
    if (outcome.error) return;
    if (!outcome.operationId && !outcome.result) onClose();
    onDone?.();
  };
  return (
    <Dialog
      title={title}
      size={isNarrow ? undefined : 'lg'}
      onClose={onClose}
      operation={operationId}
      afterwards={operationId && <OperationLog id={operationId} />}
    >
      {result || (
        <Form onSubmit={submit}>
          {what && <Text size="sm">{what}</Text>}
          {children}
          <Refusal error={error ?? undefined} />
          <DialogButtons
            onClose={onClose}
            type="submit"
            color={isDanger ? 'red' : undefined}
            loading={isSending}
            disabled={isDisabled}
          >
            {does ?? t('save')}
          </DialogButtons>
        </Form>
      )}
    </Dialog>
  );
}
