'use client';
import { Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { DepartmentFieldsFragment } from '@/gen/graphql';
import { CreateDepartmentMutation, SetQuotaMutation } from '@/graphql/departments';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import { NameInput } from '@/parts/name-input';
import { notifyDone } from '@/parts/notify';
import { editsOf } from '@/parts/use-edits';
import { AmountFields, limitsOf, typedOf } from './amount-fields';

/** A department and its quota; an empty field is no limit. @param department whose quota is changed; null: a new one */
export default function DepartmentDialog({
  department,
  ...ends
}: DialogEnds & { department: DepartmentFieldsFragment | null }) {
  const t = useTranslations('departments');
  const [name, setName] = useState(department?.name ?? '');
  const [typed, setTyped] = useState(typedOf(department?.quota));
  const [, create] = useMutation(CreateDepartmentMutation);
  const [, change] = useMutation(SetQuotaMutation);
  const act = async () => {
    const quota = limitsOf(typed);
    const { error } = department
      ? await change({ tenant: department.name, quota: editsOf(department.quota, quota) })
      : await create({ name: name.trim(), quota });
    if (!error) notifyDone(t(department ? 'quotaChanged' : 'created', { name: name.trim() }));
    return { error };
  };
  return (
    <FormDialog
      title={department ? t('quotaOf', { name }) : t('create')}
      does={t(department ? 'changeQuota' : 'create')}
      isNarrow
      act={act}
      {...ends}
    >
      {!department && <NameInput description={t('nameHint')} value={name} onChange={setName} />}
      <Text size="sm">{t('quotaHint')}</Text>
      <AmountFields typed={typed} onType={setTyped} />
    </FormDialog>
  );
}
