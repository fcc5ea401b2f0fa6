'use client';
import { Text } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import type { CombinedError } from 'urql';
import { Dialog } from './dialog';
import { Form, FormEnd } from './form';
import { type FormValues, valuesOf } from './form-values';
import { OperationLog } from './operation-log';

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
  act,
  onClose,
  children,
}: {
  title: string;
  what?: ReactNode;
  /** On the button that submits it. */
  does: string;
  act: (values: FormValues) => Promise<Outcome>;
  onClose: () => void;
  children?: ReactNode;
}): ReactNode {
  const [isSending, setSending] = useState(false);
  const [{ error, operationId, result }, setOutcome] = useState<Outcome>({});
  const submit = async (form: HTMLFormElement): Promise<void> => {
    setSending(true);
    const outcome = await act(valuesOf(form));
    setSending(false);
    setOutcome(outcome);
    if (!outcome.error && !outcome.operationId && !outcome.result) onClose();
  };
  return (
    <Dialog
      title={title}
      size="lg"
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
