import { Alert, Input } from '@mantine/core';
import { useId, useLayoutEffect, useRef, useState } from 'react';
import { createPortal } from 'react-dom';
import type { CombinedError } from 'urql';
import { type ApiError, toApiError } from './errors';
import { useErrorWords } from './use-error-words';

type Failure = CombinedError | ApiError;

/**
 * Why a request was refused; what was typed stays. If the error names a field, and the enclosing form has a visible
 * input of that `name`, the error stands under that input until it is edited. That of a preview never takes the focus.
 */
export function Refusal({ error, isPreview = false }: { error: Failure | undefined; isPreview?: boolean }) {
  return error ? <Shown error={error} isPreview={isPreview} /> : null;
}

function Shown({ error, isPreview }: { error: Failure; isPreview: boolean }) {
  const { code, title, more, atField } = useErrorWords()(error);
  const id = useId();
  const anchor = useRef<HTMLSpanElement>(null);
  const [wrapper, setWrapper] = useState<Element | null>(null);
  const [edited, setEdited] = useState<Failure>();
  const isEdited = edited === error;
  useLayoutEffect(() => {
    const input = isPreview ? undefined : inputOf(anchor.current?.closest('form'), toApiError(error).field);
    const found = input?.closest('.mantine-InputWrapper-root') ?? null;
    setWrapper(found);
    if (!input || !found || isEdited) return;
    const onEdit = () => setEdited(error);
    input.setAttribute('aria-invalid', 'true');
    input.setAttribute('aria-errormessage', id);
    input.addEventListener('input', onEdit);
    input.focus();
    return () => {
      input.removeAttribute('aria-invalid');
      input.removeAttribute('aria-errormessage');
      input.removeEventListener('input', onEdit);
    };
  }, [error, id, isEdited, isPreview]);
  // Over the page one is asked to sign in again: that is all there is to do.
  if (code === 'NotAuthenticated') return null;
  return (
    <>
      <span ref={anchor} hidden />
      {wrapper === null ? (
        <Alert color={isPreview ? 'orange' : 'red'} role="alert" title={title}>
          {more.map((line) => (
            <div key={line}>{line}</div>
          ))}
        </Alert>
      ) : (
        !isEdited &&
        createPortal(
          <Input.Error id={id} role="alert" mt={5}>
            {atField}
          </Input.Error>,
          wrapper,
        )
      )}
    </>
  );
}

function inputOf(
  form: HTMLFormElement | null | undefined,
  field: string | undefined,
): HTMLElement | undefined {
  const named = form?.querySelectorAll<HTMLInputElement>('input[name], textarea[name], select[name]') ?? [];
  return [...named].find(
    (input) => input.offsetParent !== null && (field === input.name || field?.startsWith(`${input.name}.`)),
  );
}
