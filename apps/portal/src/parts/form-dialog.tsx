'use client';
import { Text } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import type { CombinedError } from 'urql';
import { Dialog } from './dialog';
import { Form, FormEnd } from './form';
import { type FormValues, valuesOf } from './form-values';
import { OperationLog } from './operation-log';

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
  act,
  onClose,
  onDone,
  children,
}: {
  title: string;
  what?: ReactNode;
  /** On the button that submits it. */
  does: string;
  isNarrow?: boolean;
  act: (values: FormValues) => Promise<Outcome>;
  onClose: () => void;
  /** Called if the action succeeded, even if its result keeps the dialog open. */
  onDone?: () => void;
  children?: ReactNode;
}): ReactNode {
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
          <FormEnd error={error ?? undefined} does={does} isSending={isSending} onClose={onClose} />
        </Form>
      )}
    </Dialog>
  );
}
