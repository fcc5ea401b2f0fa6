'use client';
import { Checkbox } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { DepartmentFieldsFragment } from '@/gen/graphql';
import { AllowDvosMutation } from '@/graphql/departments';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import { useDvosKinds } from '@/parts/use-dvos-kinds';

/** Which kinds of DVOS with native programs a department's own users may create. */
export default function AllowedDvosDialog({
  department,
  ...ends
}: DialogEnds & { department: DepartmentFieldsFragment }) {
  const t = useTranslations('departments.dvos');
  const kinds = useDvosKinds().filter(({ nativePrograms }) => nativePrograms);
  const [allowedDvos, setAllowed] = useState<string[]>(department.allowedDvos);
  const [, allow] = useMutation(AllowDvosMutation);
  return (
    <FormDialog
      title={t('title', { name: department.name })}
      what={t('what')}
      does={t('save')}
      isNarrow
      act={() => allow({ tenant: department.id, allowedDvos, generation: department.generation })}
      {...ends}
    >
      <Checkbox.Group value={allowedDvos} onChange={setAllowed}>
        {kinds.map(({ name }) => (
          <Checkbox key={name} value={name} label={t('allow', { dvos: name })} />
        ))}
      </Checkbox.Group>
    </FormDialog>
  );
}
