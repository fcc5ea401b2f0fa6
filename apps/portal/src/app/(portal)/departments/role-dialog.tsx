'use client';
import { Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ChangeUserMutation } from '@/graphql/departments';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import { type Rights, RoleFields } from '@/parts/role-fields';
import { editsOf, useBase } from '@/parts/use-edits';

/** Other rights for a person. Sessions and tokens of the old ones end. */
export function RoleDialog({
  person,
  departments,
  ...ends
}: DialogEnds & { person: Rights & { name: string }; departments: readonly string[] }) {
  const t = useTranslations('departments');
  const [rights, setRights] = useState<Rights>({ tenant: person.tenant, role: person.role });
  const base = useBase(person);
  const [, change] = useMutation(ChangeUserMutation);
  return (
    <FormDialog
      title={t('changeRoleOf', { name: person.name })}
      does={t('changeRole')}
      isNarrow
      act={() => change({ name: person.name, input: editsOf(base, rights) })}
      {...ends}
    >
      <RoleFields departments={departments} rights={rights} onChange={setRights} />
      <Text size="sm">{t('changeRoleWhat')}</Text>
    </FormDialog>
  );
}
