import { Input } from '@mantine/core';
import { type ComponentProps, type ReactNode, useId } from 'react';

/** The browser's own file input, with a label. */
export function FileField({
  label,
  description,
  ...input
}: ComponentProps<'input'> & { label: string; description?: string }): ReactNode {
  const id = useId();
  return (
    <Input.Wrapper id={id} label={label} description={description} required={input.required}>
      <input id={id} type="file" style={{ display: 'block', marginTop: 6, maxWidth: '100%' }} {...input} />
    </Input.Wrapper>
  );
}
