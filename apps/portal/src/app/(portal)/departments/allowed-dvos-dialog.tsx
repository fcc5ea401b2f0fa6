'use client';
import { Checkbox, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { DepartmentFieldsFragment } from '@/gen/graphql';
import { AllowDvosMutation } from '@/graphql/departments';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { useDvosKinds } from '@/parts/use-dvos-kinds';

/** Which kinds of DVOS with native programs a department's own users may create. */
export function AllowedDvosDialog({
  department,
  onClose,
  onDone,
}: {
  department: DepartmentFieldsFragment;
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('departments.dvos');
  const kinds = useDvosKinds().filter(({ nativePrograms }) => nativePrograms);
  const [allowedDvos, setAllowed] = useState<string[]>(department.allowedDvos);
  const [{ error, fetching }, allow] = useMutation(AllowDvosMutation);
  const submit = async () => {
    if (!(await allow({ tenant: department.id, allowedDvos })).error) onDone();
  };
  return (
    <Dialog onClose={onClose} title={t('title', { name: department.name })}>
      <Form onSubmit={submit}>
        <Text size="sm">{t('what')}</Text>
        <Checkbox.Group value={allowedDvos} onChange={setAllowed}>
          {kinds.map(({ name }) => (
            <Checkbox key={name} value={name} label={t('allow', { dvos: name })} />
          ))}
        </Checkbox.Group>
        <FormEnd error={error} does={t('save')} isSending={fetching} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
