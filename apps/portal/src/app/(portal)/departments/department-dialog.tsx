'use client';
import { Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { DepartmentFieldsFragment } from '@/gen/graphql';
import { CreateDepartmentMutation, SetQuotaMutation } from '@/graphql/departments';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { NameInput } from '@/parts/name-input';
import { notifyDone } from '@/parts/notify';
import { AmountFields, type TypedAmounts } from './amount-fields';

const orNull = (value: number | string): number | null => (typeof value === 'number' ? value : null);

/** A department and its quota; an empty field is no limit. @param department whose quota is changed; null: a new one */
export function DepartmentDialog({
  department,
  onClose,
  onDone,
}: {
  department: DepartmentFieldsFragment | null;
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('departments');
  const [name, setName] = useState(department?.name ?? '');
  const [typed, setTyped] = useState<TypedAmounts>({
    cpu: department?.quota.cpu ?? '',
    memoryMiB: department?.quota.memoryMiB ?? '',
    diskGiB: department?.quota.diskGiB ?? '',
  });
  const [creating, create] = useMutation(CreateDepartmentMutation);
  const [changing, change] = useMutation(SetQuotaMutation);
  const submit = async () => {
    const quota = {
      cpu: orNull(typed.cpu),
      memoryMiB: orNull(typed.memoryMiB),
      diskGiB: orNull(typed.diskGiB),
    };
    const { error } = department
      ? await change({ tenant: department.name, quota })
      : await create({ name: name.trim(), quota });
    if (error) return;
    notifyDone(t(department ? 'quotaChanged' : 'created', { name: name.trim() }));
    onDone();
  };
  return (
    <Dialog onClose={onClose} title={department ? t('quotaOf', { name }) : t('create')}>
      <Form onSubmit={submit}>
        {!department && <NameInput description={t('nameHint')} value={name} onChange={setName} />}
        <Text size="sm">{t('quotaHint')}</Text>
        <AmountFields typed={typed} onType={setTyped} />
        <FormEnd
          error={creating.error ?? changing.error}
          does={t(department ? 'changeQuota' : 'create')}
          isSending={creating.fetching || changing.fetching}
          onClose={onClose}
        />
      </Form>
    </Dialog>
  );
}
